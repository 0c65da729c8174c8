import t from 'tap';
import type { CheckpointStore } from '../../../../src/storage/storage.js';
import { planAt } from '../../../../src/transfer/archive/coverage.js';
import { replayChains } from '../../../../src/transfer/archive/replay.js';
import { LogFollower } from '../../../../src/transfer/revert/log-follower.js';
import { IS_LONG } from '../../../fixtures/effort.js';
import { Archived } from './archived-redis.js';

t.setTimeout(300_000);

const MIB = 1024 * 1024;
const [RESULTS, RESULT_BYTES] = [16, 4 * MIB];
const COMMANDS = ['BITOP NOT key source', ...(IS_LONG ? [`SETRANGE key ${RESULT_BYTES} x`, 'COPY source key'] : [])];

for (const command of COMMANDS) {
  t.test(`a replay flushes the results of a pipeline of ${command}`, async (t) => {
    const archived = await Archived.start(t, { engine: 'raft' });
    const pipeline = Array.from({ length: RESULTS }, (_, n) => command.replace('key', `key${n}`));
    const replies = await archived.ask('n1', 'app', `SETRANGE source ${RESULT_BYTES} x`, ...pipeline);
    t.strictSame(
      replies.filter((reply) => !reply.startsWith(':')),
      [],
    );
    const tail = await archived.tail();
    const options = archived.optionsFor(tail.contents);
    let flushes = 0;
    const newStore = (): CheckpointStore => {
      const store = options.newStore();
      const write = store.write.bind(store);
      return Object.assign(store, { write: (...args: Parameters<typeof write>) => (flushes++, write(...args)) });
    };

    const chains = planAt(tail.contents, Infinity, ['likes']).choices.flatMap((each) =>
      'chains' in each ? each.chains : [],
    );
    await replayChains(chains, Infinity, { ...options, newStore });
    t.equal(flushes, 1, 'restore, export and verify, after 48 MiB');

    const scratch = { newStore, discard: () => Promise.resolve() };
    const follower = new LogFollower({
      tail,
      scratch,
      keyspaces: ['likes'],
      fromMs: 0,
      toMs: Infinity,
      needsTwin: () => true,
    });
    let mostBytes = 0;
    for await (const { payload, track } of follower.batches()) {
      for (const partition of [track.partition, track.twin!]) partition.apply(payload);
      mostBytes = Math.max(mostBytes, track.partition.memtableBytes + track.twin!.memtableBytes);
    }
    t.ok(
      flushes >= 4 && mostBytes < 48 * MIB + 3 * RESULT_BYTES,
      `undo, rewind and changes: ${flushes - 1} flushes, ${mostBytes} bytes`,
    );
  });
}
