import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { isError } from '../../../../src/commands/replies.js';
import { Checkpoint } from '../../../../src/transfer/import/applier/checkpoint.js';
import type { Command, Ran, TargetCluster, TargetKeyspace } from '../../../../src/transfer/import/applier/cluster.js';
import { Databases } from '../../../../src/transfer/import/applier/databases.js';
import { handOver } from '../../../../src/transfer/import/applier/finish.js';
import { readJournal, writeJournal } from '../../../../src/transfer/import/applier/journal.js';
import type { Write } from '../../../../src/transfer/import/applier/lane.js';
import { flushAll } from '../../../../src/transfer/import/applier/lanes.js';
import { shown } from '../../../../src/lab/sim/clients/mixed/redis.js';
import { FakeStore } from '../../../fixtures/fake-store.js';

/** One partition, at which every request arrives twice, and whose first response is lost. */
class Keyspace implements TargetKeyspace {
  readonly name = 'default';
  readonly requests: (readonly Command[])[] = [];
  store = new FakeStore();

  apply(...commands: readonly Command[]): Ran {
    const list = commands.map(([name, ...words]) => ({
      name: name.toLowerCase(),
      args: words.map((word) => (word instanceof Uint8Array ? word : Buffer.from(String(word)))),
    }));
    const { replies = [], revision } = this.store.apply({
      operations: [],
      calls: { list, keyBytes: 99, valueBytes: 99, level: 5 },
    });
    return {
      revision,
      replies: replies.map((reply) => {
        if (isError(reply)) return new KvorumError('command_failed', reply.error);
        return reply === null || typeof reply === 'number' ? reply : shown(reply);
      }),
    };
  }

  async run(commands: readonly Command[]): Promise<Ran> {
    this.requests.push(commands);
    this.apply(...commands);
    return this.apply(...commands);
  }

  async partitions(): Promise<number> {
    return 1;
  }

  /** Lists nothing, like a listing just before another client's write. */
  async *keys(): AsyncGenerator<readonly string[]> {
    yield [];
  }
}

class Target implements TargetCluster {
  readonly home = new Keyspace();
  readonly data = new Keyspace();
  #ids = 0;
  #nowMs = 0;
  readonly open = async (): Promise<Keyspace> => this.data;
  readonly uniqueId = (): string => String(++this.#ids);
  readonly monotonicMs = (): number => this.#nowMs;
  readonly sleep = async (delayMs: number): Promise<void> => void (this.#nowMs += delayMs);
  readonly every = () => (): void => undefined;

  get log(): unknown {
    return this.data.apply(['GET', 'log']).replies[0];
  }

  async start(overwrites = true) {
    const checkpoint = await Checkpoint.claim(this, true);
    const databases = new Databases(this, checkpoint);
    await databases.reopen();
    const database = await databases.get(0, overwrites);
    const write = (...writes: readonly Write[]): Promise<void> => {
      for (const each of writes) database.add(each);
      return flushAll([database]);
    };
    return { checkpoint, databases, write };
  }
}

function append(text: string, offset: number, master = 0): Write {
  return { key: 'log', command: ['APPEND', 'log', text], origin: { master, offset } };
}

t.test('a resumed importer applies each command of each master once, and a deposed one none', async (t) => {
  const target = new Target();
  const replayed = [append('a', 10), append('b', 20)];
  const first = await target.start();
  await first.write(...replayed);
  const second = await target.start();
  await t.rejects(first.write(append('x', 21)), { message: /Another import/ });
  await t.rejects(first.checkpoint.checkLease(), { message: /Another import/ }, 'nor has it a lease for a load');
  await second.write(...replayed, append('c', 21), append('d', 5, 1));
  t.strictSame([target.log, await second.databases.foreignChange()], ['abcd', null]);
  await second.databases.discard();
  await second.write(append('e', 5));
  t.equal(target.log, 'e', 'a start over forgets the keys and the offsets');
});

t.test('a failed command undoes its request, and stops every run although its reply is lost', async (t) => {
  const target = new Target();
  for (const run of ['first', 'second']) {
    const writing = (await target.start()).write(append('a', 1), { ...append('', 2), command: ['INCR', 'log'] });
    await t.rejects(writing, { message: /INCR on the key log.*not an integer/ }, run);
  }
  t.equal(target.log, null);
});

t.test('no request of an import has an effect after its end', async (t) => {
  const target = new Target();
  const { checkpoint, databases, write } = await target.start();
  await write(append('a', 1));
  await handOver(checkpoint, databases);
  for (const keyspace of [target.home, target.data])
    for (const commands of keyspace.requests) keyspace.apply(...commands);
  t.strictSame([target.log, target.data.apply(['import.count', '{0}']).replies], ['a', [null]]);
  t.equal((await Checkpoint.claim(target, false)).isNew, true);
  await t.rejects(target.start(false), { message: /has keys/ }, 'a key that the listing has missed stays');
  t.equal(target.log, 'a');
});

t.test('writes of others, FLUSHDB and a partition that has gone back are noticed', async (t) => {
  for (const command of [['SET', 'other', 1], ['FLUSHDB'], null] as const) {
    const target = new Target();
    const { checkpoint, databases, write } = await target.start();
    const earlier = [...target.data.requests];
    await write(append('a', 1));
    await checkpoint.save({ databases: databases.progress });
    if (command === null) target.data.store = new FakeStore();
    for (const commands of command === null ? earlier : [[command]]) target.data.apply(...commands);
    t.matchStrict(
      await (await target.start()).databases.foreignChange(),
      command === null ? /lost writes/ : /another client/,
    );
  }
});

t.test('a journal of several chunks is read whole, and leaves none behind a shorter one', async (t) => {
  const target = new Target();
  const { checkpoint } = await target.start();
  checkpoint.note({ positions: [{ replicationId: 'a', offset: 0, database: 0 }] });
  for (const length of [2_500_000, 5]) {
    const bytes = Buffer.from(`*1\r\n$${length}\r\n${'v'.repeat(length)}\r\n`);
    await writeJournal(checkpoint, { master: 0, endOffset: bytes.length, arrivalMs: 0 }, bytes);
    const spool = (await readJournal(target, checkpoint))?.spool;
    t.strictSame([spool?.next()?.words[0]?.length, spool?.next()], [length, null]);
  }
});

t.test('an importer that starts over ignores the stored offsets', async (t) => {
  for (const isKilled of [false, true]) {
    const target = new Target();
    const first = await target.start();
    await first.write(append('a', 100), append('b', 100, 1));
    const positions = [0, 1].map(() => ({ replicationId: 'old', offset: 100, database: 0 }));
    await first.checkpoint.save({ positions, databases: first.databases.progress });
    const second = await target.start();
    await second.databases.discard();
    const { checkpoint, databases, write } = isKilled ? await target.start() : second;
    await write(append('c', 5), append('d', 100, 1));
    t.strictSame([target.log, checkpoint.state.positions, await databases.foreignChange()], ['cd', null, null]);
  }
});
