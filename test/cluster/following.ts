/** Fixtures for the tests of `kvorum import --follow`. */
import { Redis } from 'ioredis';
import type { Test } from 'tap';
import type { KvorumClient } from '../../src/client/client.js';
import type { Cluster } from '../../src/host/cluster.js';
import { run, Server } from '../cli/program.js';
import type { startValkeyServer } from '../fixtures/redis-server.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { startCalmCluster } from './calm-cluster.js';

export const AT_ONCE = ['--repl-diskless-sync-delay', '0'];

export interface Move {
  readonly cluster: Cluster;
  readonly client: KvorumClient;
  readonly follow: (...flags: string[]) => Server;
  readonly followAt: (source: string, ...flags: string[]) => Server;
  /** Runs a command of the CLI against the cluster. */
  readonly cli: (...words: string[]) => ReturnType<typeof run>;
  /** Presses Ctrl-C, and compares both sides. */
  readonly finish: (importer: Server) => Promise<void>;
}

export async function moveFrom(t: Test, url: string, replicas = 1, partitions = 1): Promise<Move> {
  const cluster = await startCalmCluster({ default: { engine: 'raft', partitions } }, undefined, replicas);
  t.teardown(() => cluster.close());
  const client = cluster.client();
  await client.command(['HDEL', 'absent', 'field']);
  const args = [url, '--node', cluster.nodes.map(({ endpoints }) => endpoints.http).join()];
  const followAt = (source: string, ...flags: string[]): Server => {
    const importer = new Server([source, ...args.slice(1), '--follow', ...flags], {}, undefined, 'import');
    t.teardown(() => importer.kill());
    return importer;
  };
  const finish = async (importer: Server): Promise<void> => {
    importer.signal('SIGINT');
    t.equal(await importer.ended(), 0, 'the importer catches up', { stderr: importer.stderr });
    t.matchStrict(await run(['import', ...args, '--verify']), { exit: 0, stdout: /equal, 0 differ/ });
    t.equal(await client.count({ prefix: 'kvorum:' }), 0, 'no marker is left');
  };
  return {
    cluster,
    client,
    followAt,
    finish,
    follow: (...flags) => followAt(url, ...flags),
    cli: (...words) => run([...words, ...args.slice(1)]),
  };
}

export function connectTo(t: Test, url: string): Redis {
  const redis = new Redis(url);
  redis.on('error', () => undefined);
  t.teardown(() => redis.disconnect());
  return redis;
}

export async function sourceOf(
  t: Test,
  start: typeof startValkeyServer,
  options: readonly string[],
): Promise<[Redis, string]> {
  const server = await start([
    ...options,
    '--dir',
    testDirectory(t),
    '--requirepass',
    'p@ss',
    '--shutdown-timeout',
    '0',
  ]);
  if (server === null) throw new Error('the server is not installed');
  t.teardown(() => server.stop());
  const url = `redis://:p%40ss@127.0.0.1:${server.port}`;
  return [connectTo(t, url), url];
}

export async function say(redis: Redis, script: string): Promise<void> {
  for (const [name = '', ...args] of script.split(';').map((line) => line.trim().split(' ')))
    await redis.call(name, ...args);
}

export async function inSync(importer: Server): Promise<Server> {
  await importer.until('stderr', /in sync/);
  return importer;
}

export async function failure(importer: Server): Promise<string> {
  return `${await importer.ended()} ${importer.stderr}`;
}

/** Like `failure`, for an importer that must not begin. One that does is killed, since it would follow for ever. */
export async function refusal(importer: Server): Promise<string> {
  await inSync(importer).then(
    () => importer.kill(),
    () => undefined,
  );
  return await failure(importer);
}

export async function arrived(client: KvorumClient, key: string): Promise<void> {
  await retryUntil(`${key} arrives`, async () => (await client.get(key)) ?? undefined);
}

export function library(name: string): string {
  return `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`;
}
