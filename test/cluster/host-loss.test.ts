import { randomInt } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { resolveTarget } from '../../src/lab/workload/targets.js';
import { run, Server } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil, until } from '../fixtures/until.js';

const FOLDERS = ['n1', 'n2', 'n3'];
const WRITERS = 8;
/** The writes of each phase: enough that all eight partitions get some. */
const WRITES = 120;

t.test(
  'three hosts of two replicas lose one host with its disk: no write is lost, and the cluster goes on',
  async (t) => {
    const network = `127.${randomInt(30, 250)}.${randomInt(0, 250)}`;
    const hosts = FOLDERS.map((_, at) => `${network}.${at + 1}`);
    const root = join(testDirectory(t), 'shop');
    await run(['init', '--hosts', hosts.join(), '--replicas-per-host', '2', '--cluster', 'shop', '--out', root]);
    const servers = FOLDERS.map((folder) => {
      const file = join(root, folder, 'kvorum.yaml');
      writeFileSync(file, readFileSync(file, 'utf8').replace('./data', join(root, folder, 'data')));
      appendFileSync(file, 'timing: { electionTimeoutMs: [1000, 2000] }\n');
      return new Server([file]);
    });
    t.teardown(() => Promise.all(servers.map((server) => server.kill())));
    await Promise.all(servers.map((server) => server.ready()));
    const read = (name: string): string => readFileSync(join(root, 'clients', name), 'utf8');
    const tls = { ca: read('ca.crt'), cert: read('operator.crt'), key: read('operator.key') };
    const client = connect({ nodes: hosts.flatMap((host) => [`https://${host}:8101`, `https://${host}:8102`]), tls });
    t.teardown(() => client.close());

    // `kvorum bench --leader` must find the leaders also of partitions that the first replica does not hold.
    const request = {
      nodes: [`https://${hosts[0]}:8101`],
      tls,
      topology: null,
      protocol: 'resp',
      keyspace: null,
    } as const;
    const { endpoints } = await retryUntil(
      'a leader for each partition',
      () => resolveTarget({ ...request, leaderOnly: true }),
      { timeoutMs: 2 * PATIENCE_MS },
    );
    t.equal(endpoints.flatMap(({ leads }) => leads?.partitions ?? []).length, 8);
    const partitions = (await client.placement('default'))[0]?.partitions ?? [];
    const folderOf = (id: string | undefined): string => id?.split('-')[0] ?? '';
    t.strictSame(
      partitions.map(({ replicas }) => replicas.map(folderOf).toSorted()),
      Array.from({ length: 8 }, () => FOLDERS),
      'each partition has one copy on each host',
    );
    t.equal(new Set(partitions.flatMap(({ replicas }) => replicas)).size, 6, 'every replica has a share');

    // Each writer repeats a key until it is acknowledged, so a partition that stays down stops the progress.
    const acknowledged: string[] = [];
    let [next, end] = [0, Infinity];
    const write = async (): Promise<void> => {
      while (next < end) {
        const key = `k${next++}`;
        await retryUntil(`the write of ${key}`, () => client.put(key, key), { timeoutMs: 2 * PATIENCE_MS });
        acknowledged.push(key);
      }
    };
    const writing = Promise.all(Array.from({ length: WRITERS }, write));
    t.teardown(() => void (end = 0));
    await until('the first writes', () => acknowledged.length >= WRITES, { timeoutMs: 2 * PATIENCE_MS });

    const lost = folderOf(endpoints[0]?.name);
    await servers[FOLDERS.indexOf(lost)]?.kill();
    rmSync(join(root, lost, 'data'), { recursive: true });
    end = next + WRITES;
    await writing;

    const items = await retryUntil('the reads', () => client.mget(acknowledged));
    t.strictSame(
      items.map((item) => item?.value),
      acknowledged,
      `all ${acknowledged.length} acknowledged writes are there`,
    );
    await retryUntil('a change of the cluster metadata', async () => {
      const { exit, stderr } = await run(['member', 'downtime', `${lost}-1`], { cwd: root });
      if (exit !== 0) throw new Error(stderr);
      return true;
    });
    t.pass('the system group has kept its majority');
  },
);
