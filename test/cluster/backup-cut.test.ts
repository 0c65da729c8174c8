import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { PrivateSide } from '../../src/api/resp/across/private-side.js';
import { assertDefined } from '../../src/base/assert.js';
import { itemsOf, readChain } from '../../src/transfer/backup/backup-chain.js';
import { readEarlier } from '../../src/transfer/backup/earlier-backup.js';
import { exportCluster } from '../../src/transfer/export/export-source.js';
import { takeBackup } from '../../src/transfer/backup/take-backup.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

type Hook = () => Promise<unknown>;
const ignore = (): void => undefined;
const DATABASES = ['default', 'other'];

async function benchOf(t: Test, other: object = { engine: 'raft' }) {
  const cluster = await startCalmCluster({ default: { engine: 'raft' }, other }, undefined, 1);
  t.teardown(() => cluster.close());
  const node = assertDefined(cluster.nodes[0], 'the cluster has a replica');
  const client = connect({ node: String(node.endpoints.http), timeoutMs: 30_000 });
  t.teardown(() => client.close());
  const directory = testDirectory(t);
  const files: { name: string; file: string }[] = [];

  /** Creates a key in database 0, and returns the function that moves it, by default to the other database. */
  async function mover(key: string): Promise<(to?: number) => Promise<void>> {
    const redis = await redisClientOf(t, node);
    await redis.ask('SET', key, 'v');
    let at = 0;
    return async (to = 1 - at) => {
      const reply = await redis.ask('MOVE', key, String(to));
      if (reply !== ':1\r\n') throw new Error(reply);
      await redis.ask('SELECT', String((at = to)));
    };
  }

  /** Takes a full backup, and from then on increments. Returns the keys that a restore writes. */
  async function backup(onWrite?: Hook): Promise<string[]> {
    const [pieces, last] = [[] as Uint8Array[], files.at(-1)];
    const earlier = last === undefined ? null : await readEarlier(last.file, ignore);
    const write = async (bytes: Uint8Array): Promise<void> => {
      pieces.push(Buffer.from(bytes));
      await onWrite?.();
    };
    await takeBackup(client, { directory, write }, { names: [], earlier, users: false, onProgress: ignore });
    const file = join(directory, String(files.length));
    writeFileSync(file, Buffer.concat(pieces));
    files.push({ name: file, file });
    const keys: string[] = [];
    for (const links of (await readChain(files)).links) for await (const { key } of itemsOf(links)) keys.push(key);
    return keys.sort();
  }
  return { backup, client, directory, mover };
}

async function exported(client: KvorumClient, names: string[] = [], onPage?: Hook): Promise<string[]> {
  const keys: string[] = [];
  for await (const { items } of exportCluster(client, names)) {
    keys.push(...items.map(({ key }) => key));
    await onPage?.();
  }
  return keys.sort();
}

/** Runs `hook` once, after the next snapshot of database 0 and before those of database 1. */
function betweenSnapshots(client: KvorumClient, hook: Hook): void {
  const open = client.openBackup.bind(client);
  let done: Promise<unknown> | undefined;
  client.openBackup = async (name, options) => {
    if (done !== undefined) return await done.then(() => open(name, options));
    const opened = open(name, options);
    done = opened.then(hook);
    return await opened;
  };
}

t.test('a key that moves between two snapshots is saved once', async (t) => {
  const { backup, client, directory, mover } = await benchOf(t);
  const move = await mover('k');
  betweenSnapshots(client, () => move());
  await t.rejects(backup(), { code: /^busy$/, message: /first MOVE/ });
  for (const read of [backup, () => exported(client)]) {
    for (const direction of ['into the earlier snapshot', 'into the later snapshot']) {
      betweenSnapshots(client, () => move());
      t.strictSame(await read(), ['k'], direction);
    }
  }
  t.strictSame(await backup(move), ['k'], 'moves run while the file is written');
  betweenSnapshots(client, () => move().then(() => client.splitKeyspace('other')));
  t.strictSame(await backup(), ['k'], 'with a split');
  betweenSnapshots(client, () => move(7));
  t.strictSame(await backup(), ['k'], 'into a new database');
  t.strictSame(readdirSync(directory).sort(), ['0', '1', '2', '3', '4'], 'no temporary file remains');
});

t.test('a backup waits for a key that is delivered, and not yet deleted in its source', async (t) => {
  const { backup, client, mover } = await benchOf(t);
  const move = await mover('k');
  let [onDelivered, resume] = [ignore, ignore];
  const delivered = new Promise<void>((resolve) => (onDelivered = resolve));
  const { restore } = t.capture(PrivateSide.prototype, 'discard', async function (this: PrivateSide) {
    restore();
    onDelivered();
    await new Promise<void>((resolve) => (resume = resolve));
    return await this.discard('taken');
  });
  const moved = move();
  await delivered;
  const pause = client.pauseMoves.bind(client);
  client.pauseMoves = (keyspace, ms) => pause(keyspace, ms && 30_000).then(resume);
  t.strictSame(await backup(), ['k']);
  resume();
  await moved;
  const starts = t.capture(PrivateSide.prototype, 'begin', Reflect.get(PrivateSide.prototype, 'begin'));
  await move();
  t.equal(starts().length, 1, 'the backup has ended its pause');
});

t.test('backups and exports finish under a steady stream of moves', async (t) => {
  const { backup, client, mover } = await benchOf(t, { engine: 'raft', partitions: 4 });
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
  const moves = await Promise.all(keys.map(mover));
  await Promise.all(moves.map((move) => move()));
  const stop = new AbortController();
  const streams = moves.map(async (move) => {
    while (!stop.signal.aborted) await move();
  });
  for (const read of [backup, backup, () => exported(client)]) t.strictSame(await read(), keys);
  stop.abort();
  await Promise.all(streams);

  const startMs = Date.now();
  for (const keyspace of DATABASES) await client.pauseMoves(keyspace, 400);
  const waits = await Promise.all(moves.map((move) => move().then(() => Date.now() - startMs)));
  t.ok(Math.min(...waits) >= 350, 'a pause that nobody ends holds in every partition, and expires');
  await t.rejects(client.pauseMoves('other', 30_001), { code: /^bad_request$/ });
});

t.test('an export outlasts the first split of its keyspace', async (t) => {
  const { client, mover } = await benchOf(t);
  await (
    await mover('k')
  )();
  let split: Promise<unknown> | undefined;
  t.strictSame(await exported(client, ['other'], () => (split ??= client.splitKeyspace('other'))), ['k']);
});

t.test('an export during an import has true expiries, and none of the private records', async (t) => {
  const { client } = await benchOf(t);
  const atMs = Date.now() + 3_600_000;
  await client.importCommands('default', [['import.begin', '{0}', '0']]);
  const { replies } = await client.importCommands('default', [
    ['private.set', 'group:marker{0}', '{}'],
    ['private.set', 'import:journal{0}', '{}'],
    ['SET', 'session', 'v', 'PXAT', atMs],
    ['private.copy', 'transit:1{0}', 'session'],
    ['import.count', '{0}'],
  ]);
  t.strictSame(replies, ['OK', 'OK', 'OK', 'OK', 1]);
  const found: unknown[] = [];
  for await (const { items } of exportCluster(client, []))
    found.push(...items.map(({ key, values }) => [key, values[0]?.expiresAtMs]));
  t.strictSame(found, [['session', atMs]]);
});
