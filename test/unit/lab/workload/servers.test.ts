import t from 'tap';
import { awaitsFlush, infoClock, type ServerProcess } from '../../../../src/lab/workload/servers.js';
import type { Endpoint } from '../../../../src/lab/workload/settings.js';

const endpoints = (count: number): Endpoint[] =>
  Array.from({ length: count }, (_, port) => ({ host: 'host', port, name: `n${port}` }));

/** Answers for the process at each port, whose CPU time grows by a microsecond per question. */
function asking(processes: ({ pid: number; us: number; isLocal?: boolean } | null)[]) {
  return async ({ port }: Endpoint): Promise<ServerProcess | null> => {
    const found = processes[port] ?? null;
    return found && { pid: found.pid, totalUs: ++found.us, userUs: found.us / 2, isLocal: found.isLocal ?? true };
  };
}

t.test('replicas of one process count once, and containers with one process id each', async (t) => {
  const shared = { pid: 1, us: 1e6 };
  const others = [
    { pid: 1, us: 2e6 },
    { pid: 7, us: 4e6, isLocal: false },
  ];
  const time = await (await infoClock(endpoints(4), asking([shared, shared, ...others])))();
  t.equal(Math.round((time?.totalUs ?? 0) / 1e5), 70);
  t.equal(Math.round((time?.localUserUs ?? 0) / 1e5), 15);
});

t.test('a server that never answered is left out, and one that stops makes the time unknown', async (t) => {
  const processes = [{ pid: 1, us: 0 }, { pid: 2, us: 0 }, null];
  const clock = await infoClock(endpoints(3), asking(processes));
  t.not(await clock(), null);
  processes[1] = null;
  t.equal(await clock(), null);
  t.equal(await (await infoClock(endpoints(1), asking([null])))(), null);
});

t.test('only a replica that holds the keyspace without a checkpoint awaits a flush', async (t) => {
  const line = (keyspace: string, result: string, count: number): string =>
    `kvorum_checkpoints_total{keyspace="${keyspace}",result="${result}",replica="n1"} ${count}\n`;
  const page = line('a', 'ok', 10) + line('a', 'failed', 0) + line('ab', 'ok', 0);
  t.strictSame(
    ['a', 'ab', 'c'].map((keyspace) => awaitsFlush(page, keyspace)),
    [false, true, false],
  );
});
