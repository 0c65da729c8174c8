import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { launch, leaderOf } from './supervised.js';

/**
 * Runs a program that uses a follower of three replicas, with the port of its Redis protocol and `rounds` as last arguments. It prints a line
 * for each round that it has done: at the first one the leader is killed.
 */
export async function runWhileLeaderDies(
  t: Test,
  [command, ...args]: readonly string[],
  rounds: number,
): Promise<void> {
  // The default timing, which the default timeouts of the program's client must cover.
  const { cluster, launcher } = await launch(t, {});
  await launcher.waitForLeaders();
  // It may be replaced at any time, so there is none for a moment.
  const leader = await leaderOf(launcher);
  const other = assertDefined(
    cluster.replicas.find((replica) => replica.id !== leader.id),
    'there are others',
  );
  const child = spawn(command ?? '', [...args, String(other.redisPort), String(rounds)], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  t.teardown(() => child.kill());
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
  const done: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    if (done.push(line) === 1) void leader.kill();
  });
  const [status] = (await once(child, 'close')) as [number | null];
  t.equal(status, 0, errors);
  t.equal(done.length, rounds);
  await launcher.untilServing(); // What was killed is started again.
}
