import t from 'tap';
import { logIndex, replicaId, term, type LogIndex } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { RaftEvent } from '../../../../../src/engines/raft/events.js';
import type { RaftMessage, SnapshotChunk } from '../../../../../src/engines/raft/messages.js';
import { SnapshotReceiver } from '../../../../../src/replica/groups/ordered/snapshot-receiver.js';
import { SnapshotSender } from '../../../../../src/replica/groups/ordered/snapshot-sender.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { storageError } from '../../../../../src/storage/runs/errors.js';
import type { CheckpointChange } from '../../../../../src/storage/storage.js';
import { formedBy } from '../../../../fixtures/membership.js';

const N1 = replicaId('n1');
const N2 = replicaId('n2');
const membership = formedBy('n1', 'n2');

async function filled(index: number, kilobytes: number): Promise<MemoryCheckpoint> {
  const store = new MemoryCheckpoint();
  const changes = Array.from({ length: kilobytes }, (_, at): CheckpointChange => [`dk${at}`, new Uint8Array(1024)]);
  await store.write({ index: logIndex(index), term: term(1), membership, meta: new Uint8Array(0) }, changes);
  return store;
}

/** A sender and a receiver with hands on everything that passes between them. */
class Bench {
  nowMs = 0;
  applied: LogIndex = logIndex(0);
  locked = false;
  roomBytes = Infinity;
  readonly chunks: SnapshotChunk[] = [];
  readonly answers: RaftMessage[] = [];
  readonly steps: RaftEvent[] = [];
  readonly failures: string[] = [];
  installed = 0;
  aborted = 0;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;

  constructor(from: MemoryCheckpoint, to: MemoryCheckpoint = new MemoryCheckpoint()) {
    this.sender = new SnapshotSender({
      self: N1,
      store: from,
      stats: createMemberStats(),
      logger: silentLogger,
      send: (piece) => this.chunks.push(piece),
      onSent: (peer, index, ok) => this.steps.push({ type: 'snapshotSent', peer, index, ok }),
      nowMs: () => this.nowMs,
    });
    this.receiver = new SnapshotReceiver({
      self: N2,
      store: to,
      clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
      stats: createMemberStats(),
      logger: silentLogger,
      send: (message) => this.answers.push(message),
      tryLock: () => !this.locked && (this.locked = true),
      unlock: () => (this.locked = false),
      appliedIndex: () => this.applied,
      roomBytes: () => this.roomBytes,
      onInstalled: () => this.installed++,
      onAborted: () => this.aborted++,
      onFailed: (error) => this.failures.push(String(error)),
    });
  }

  /** Delivers everything, both ways, until nothing moves. */
  async deliver(): Promise<void> {
    while (this.chunks.length > 0 || this.answers.length > 0) {
      for (const chunk of this.chunks.splice(0)) this.receiver.onChunk(chunk);
      for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
      for (const answer of this.answers.splice(0)) {
        if (answer.type === 'snapshotChunkResponse') this.sender.onResponse(answer);
      }
    }
  }
}

t.test('a stream: a window of pieces, then one for each answer, then the end', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  t.equal(bench.chunks.length, 4, 'not all at once');
  t.equal(bench.sender.oldestMark?.index, 9, 'the log after it must stay');
  await bench.deliver();
  t.equal(bench.installed, 1);
  t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 9, ok: true }]);
  t.equal(bench.sender.oldestMark, null);
  t.equal(bench.locked, false);
  t.equal(bench.aborted, 0);
});

t.test('a snapshot that outgrows the room on the disk is aborted', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  bench.roomBytes = 2 * (bench.chunks[0]?.data.length ?? 0);
  await bench.deliver();
  t.strictSame([bench.installed, bench.locked], [0, false]);
  t.matchStrict(bench.receiver.trouble, /no room for the snapshot/);
});

t.test('a disk that is full at the commit of a snapshot aborts the stream and does not stop the replica', async (t) => {
  const store = new MemoryCheckpoint();
  const openInstall = store.openInstall.bind(store);
  const full = storageError('MANIFEST', Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }));
  store.openInstall = () => ({ ...openInstall(), finish: () => Promise.reject(full) });
  const bench = new Bench(await filled(9, 30), store);
  bench.sender.start(N2, term(1), {});
  await bench.deliver();
  t.strictSame([bench.installed, bench.locked, bench.failures], [0, false, []]);
  t.matchStrict(bench.receiver.trouble, /ENOSPC/);
});

/** A stream whose first window is acknowledged, and whose second one is in flight. */
async function midway(): Promise<Bench> {
  const bench = new Bench(await filled(9, 5000));
  bench.sender.start(N2, term(1), {});
  for (const chunk of bench.chunks.splice(0)) bench.receiver.onChunk(chunk);
  for (const answer of bench.answers.splice(0))
    if (answer.type === 'snapshotChunkResponse') bench.sender.onResponse(answer);
  return bench;
}

const LINK_FAULTS: Readonly<Record<string, (bench: Bench) => unknown>> = {
  'a lost chunk': ({ chunks }) => chunks.splice(1, 1),
  'a lost window': ({ chunks }) => chunks.splice(0),
  'duplicated chunks': ({ chunks }) => chunks.push(...chunks),
  'reordered chunks': ({ chunks }) => chunks.push(...chunks.splice(0, 1)),
  'lost acknowledgements': ({ answers, chunks, receiver }) => {
    for (const chunk of chunks.splice(0)) receiver.onChunk(chunk);
    answers.length = 0;
  },
};

for (const [name, strike] of Object.entries(LINK_FAULTS)) {
  t.test(`a stream continues after ${name}`, async (t) => {
    const bench = await midway();
    strike(bench);
    await bench.deliver();
    bench.sender.check(term(1), (bench.nowMs = 100));
    await bench.deliver();
    t.strictSame([bench.installed, bench.aborted], [1, 0]);
    t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 9, ok: true }]);
  });
}

/** A link can drop the first window, and so does an engine that is still adopting the previous snapshot. */
const FIRST_WINDOW_FAULTS: typeof LINK_FAULTS = {
  ...LINK_FAULTS,
  'a gap and a lost acknowledgement': ({ answers, chunks, receiver }) => {
    for (const chunk of chunks.splice(0).slice(0, 1)) receiver.onChunk(chunk);
    answers.length = 0;
  },
};

for (const [name, ends] of [
  ['a lost window', [false, true]],
  ['lost acknowledgements', [true]],
  ['a gap and a lost acknowledgement', [true]],
] as const) {
  t.test(`a stream does not stall at its start after ${name}`, async (t) => {
    const bench = new Bench(await filled(9, 3000));
    bench.sender.start(N2, term(1), {});
    FIRST_WINDOW_FAULTS[name]?.(bench);
    bench.sender.check(term(1), (bench.nowMs = 100));
    await bench.deliver();
    if (!ends[0]) bench.sender.start(N2, term(1), {}); // As the engine does after a failure.
    bench.sender.check(term(1), (bench.nowMs = 200));
    await bench.deliver();
    t.equal(bench.installed, 1);
    t.strictSame(
      bench.steps,
      ends.map((ok) => ({ type: 'snapshotSent', peer: N2, index: 9, ok })),
    );
  });
}

t.test('probes behind a slow first window do not restart the stream', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  for (; bench.nowMs < 5000; bench.nowMs += 50) bench.sender.check(term(1), bench.nowMs);
  await bench.deliver();
  t.strictSame([bench.installed, bench.aborted], [1, 0]);
});

t.test('a lost last chunk is sent again, unless the snapshot replaces a history', async (t) => {
  for (const replaces of [false, true]) {
    const bench = new Bench(await filled(9, 10));
    bench.sender.start(N2, term(1), { replaces });
    bench.chunks.pop();
    await bench.deliver();
    bench.sender.check(term(1), (bench.nowMs = 100));
    await bench.deliver();
    t.equal(bench.installed, replaces ? 0 : 1);
  }
});

t.test('a slow link carries few probes, and no chunk twice', async (t) => {
  const bench = await midway();
  for (; bench.nowMs < 5000; bench.nowMs += 50) bench.sender.check(term(1), bench.nowMs);
  t.strictSame(
    bench.chunks.slice(4).map(({ data }) => data.length),
    [0, 0, 0, 0, 0, 0],
  );
  for (const chunk of bench.chunks.splice(0)) bench.receiver.onChunk(chunk);
  t.ok(bench.answers.every((answer) => answer.type === 'snapshotChunkResponse' && answer.ok));
  await bench.deliver();
  t.equal(bench.installed, 1);
});

t.test('a stream is not continued by the chunks of a restarted sender', async (t) => {
  const { answers, chunks, receiver } = await midway();
  for (const chunk of chunks) receiver.onChunk({ ...chunk, term: term(2) });
  t.strictSame(
    answers.map((answer) => 'ok' in answer && answer.ok),
    [false, false, false, false],
  );
});

t.test('a gap before the last chunk ends the stream on both sides', async (t) => {
  const bench = new Bench(await filled(9, 400));
  bench.sender.start(N2, term(1), {});
  bench.chunks.splice(1, 1);
  await bench.deliver();
  t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 9, ok: false }]);
  t.ok(bench.aborted > 0);
  t.equal(bench.locked, false);
  bench.sender.start(N2, term(1), {});
  await bench.deliver();
  t.equal(bench.installed, 1, 'and the next one works');
});

t.test('a stream that stops midway does not hold the lock for ever', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  for (const chunk of bench.chunks.splice(0)) bench.receiver.onChunk(chunk);
  t.equal(bench.locked, true);
  bench.nowMs = 9999;
  bench.receiver.check(bench.nowMs);
  t.equal(bench.locked, true);
  bench.nowMs = 10_000;
  bench.receiver.check(bench.nowMs);
  t.equal(bench.locked, false);
  bench.sender.check(term(1), bench.nowMs);
  t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 9, ok: false }]);
});

t.test('a snapshot of less than is applied is refused (rule S5)', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.applied = logIndex(9);
  bench.sender.start(N2, term(1), {});
  await bench.deliver();
  t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 9, ok: false }]);
  t.equal(bench.installed, 0);
});

t.test('entries that overtake a stream end it', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  for (const chunk of bench.chunks.splice(0)) bench.receiver.onChunk(chunk);
  bench.applied = logIndex(9);
  bench.receiver.check(bench.nowMs);
  t.equal(bench.locked, false);
  t.equal(bench.installed, 0);
});

t.test('a last piece that cannot be taken now tells the engine that nothing will come', async (t) => {
  const bench = new Bench(await filled(9, 10));
  bench.locked = true; // A checkpoint is being written.
  bench.sender.start(N2, term(1), {});
  t.equal(bench.chunks.at(-1)?.last, true, 'all of it fits the window');
  await bench.deliver();
  t.equal(bench.aborted, 1);
  t.hasStrict(bench.steps, [{ type: 'snapshotSent', ok: false }]);
});

t.test('a leader of another term streams no more', async (t) => {
  const bench = new Bench(await filled(9, 3000));
  bench.sender.start(N2, term(1), {});
  bench.sender.check(term(1), 0);
  t.equal(bench.steps.length, 0);
  bench.sender.check(term(3), 0);
  t.hasStrict(bench.steps, [{ type: 'snapshotSent', ok: false }]);
});

/** Its disk has no room for a snapshot until there is some. */
class FullCheckpoint extends MemoryCheckpoint {
  full = true;

  override openInstall(): ReturnType<MemoryCheckpoint['openInstall']> {
    const sink = super.openInstall();
    const write = (data: Uint8Array): void => {
      if (this.full) throw new Error('the disk is full');
      sink.write(data);
    };
    return { write, finish: () => sink.finish(), abort: () => sink.abort() };
  }
}

t.test('a snapshot that cannot be stored is not sent again and again, but soon after there is room', async (t) => {
  const to = new FullCheckpoint();
  const bench = new Bench(await filled(9, 3000), to);
  let started = 0;
  /** The engine asks for the next one when the follower has answered a heartbeat. */
  const run = async (forMs: number): Promise<void> => {
    for (const endMs = bench.nowMs + forMs; bench.nowMs < endMs && bench.installed === 0; bench.nowMs += 50) {
      bench.sender.check(term(1), bench.nowMs);
      if (bench.steps.splice(0).length > 0 || bench.nowMs === 0) bench.sender.start(N2, term(1), {});
      if (bench.chunks.some(({ sequence }) => sequence === 0)) started++;
      await bench.deliver();
    }
  };
  await run(60_000);
  t.ok(started >= 8 && started <= 14, `${started} attempts in a minute`);
  t.equal(bench.receiver.trouble, 'the disk is full');
  to.full = false;
  await run(16_000);
  t.equal(bench.installed, 1);
  t.equal(bench.receiver.trouble, null);
});

t.test('whoever comes back is sent a snapshot at once', async (t) => {
  const to = new FullCheckpoint();
  const bench = new Bench(await filled(9, 10), to);
  for (let attempt = 0; attempt < 5; attempt++) {
    bench.sender.start(N2, term(1), {});
    await bench.deliver();
  }
  t.strictSame(bench.chunks, [], 'the next one waits');
  bench.steps.length = 0;
  bench.sender.onUnreachable(N2);
  t.strictSame(bench.steps, [{ type: 'snapshotSent', peer: N2, index: 0, ok: false }], 'the engine waits for none');
  bench.sender.start(N2, term(1), {});
  t.not(bench.chunks.length, 0);
});
