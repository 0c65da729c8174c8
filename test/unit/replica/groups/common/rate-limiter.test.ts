import t from 'tap';
import { LIMITS } from '../../../../../src/base/limits.js';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { FullSyncSender } from '../../../../../src/replica/groups/leaderless/full-sync-sender.js';
import { createLeaderlessStats } from '../../../../../src/replica/groups/leaderless/stats.js';
import { SnapshotSender } from '../../../../../src/replica/groups/ordered/snapshot-sender.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { formedBy } from '../../../../fixtures/membership.js';
import { RateLimiter } from '../../../../../src/replica/groups/common/rate-limiter.js';
import { ChunkStreams, type ChunkSource } from '../../../../../src/replica/groups/common/chunk-streams.js';

const [self, to] = [replicaId('n1'), replicaId('n2')];

t.test('states are sent no faster than the rate limit, and wholly', async (t) => {
  let nowMs = 0;
  const chunkBytes = LIMITS.snapshotChunkBytes;
  const sent: number[] = [];
  const ended: boolean[] = [];
  const streams = new ChunkStreams<number, ChunkSource<number>>({
    nowMs: () => nowMs,
    rateLimiter: new RateLimiter(4 * chunkBytes, () => nowMs),
    send: (chunk) => void sent.push(chunk),
    onEnded: (_stream, ok) => void ended.push(ok),
  });
  streams.begin(to, 1, { chunk: (at) => ({ chunk: at, bytes: chunkBytes, last: at === 7 }), close: () => undefined });
  while (ended.length === 0) {
    const stream = streams.to(to);
    if (stream !== undefined && sent.length > 0) streams.onAcknowledged(stream, sent.length - 1);
    nowMs += 10;
    streams.resume();
  }
  t.strictSame(sent, [0, 1, 2, 3, 4, 5, 6, 7]);
  t.ok(nowMs >= 1400 && nowMs <= 2000, `four chunks a second: ${nowMs} ms for eight, of which two may go at once`);
});

const BYTES_PER_SECOND = 65_536;
const TICK_MS = 10;

/** A rate-limited sender's surroundings: a clock, and a receiver that acknowledges once per tick. */
class Link {
  #nowMs = 0;
  readonly options = {
    self,
    logger: silentLogger,
    nowMs: () => this.#nowMs,
    rateLimiter: new RateLimiter(BYTES_PER_SECOND, () => this.#nowMs),
  };
  #bytes = 0;
  readonly #unacked: number[] = [];

  onChunk(position: number, bytes: number): void {
    this.#unacked.push(position);
    this.#bytes += bytes;
  }

  /** Runs the transfer, and returns its bytes per second as a share of the limit. */
  run(acknowledge: (position: number) => void, check: (nowMs: number) => void, isSending: () => boolean): number {
    while (isSending()) {
      this.#nowMs += TICK_MS;
      for (const position of this.#unacked.splice(0)) acknowledge(position);
      check(this.#nowMs);
    }
    return this.#bytes / (this.#nowMs / 1000) / BYTES_PER_SECOND;
  }
}

/** Returns a function that yields 500 short pieces and then null. */
function shortPieces(): () => Uint8Array | null {
  let left = 500;
  return () => (left-- > 0 ? new Uint8Array(16_384) : null);
}

for (const compresses of [false, true]) {
  t.test(`a snapshot of ${compresses ? 'compressed' : 'short'} chunks is sent at the rate limit`, async (t) => {
    const store = new MemoryCheckpoint();
    const pairs = Array.from({ length: 256 }, (_, at) => [`dk${at}`, new Uint8Array(65_536)] as const);
    await store.write(
      { index: logIndex(9), term: term(1), membership: formedBy('n1'), meta: new Uint8Array(0) },
      pairs,
    );
    if (!compresses) {
      const source = store.openSnapshot();
      const { mark, reader } = source;
      store.openSnapshot = () => ({ mark, reader, next: shortPieces(), close: () => source.close() });
    }
    const [link, stats] = [new Link(), createMemberStats()];
    const sender = new SnapshotSender({
      ...link.options,
      store,
      stats,
      compresses,
      send: ({ data, sequence }) => link.onChunk(sequence, data.length),
      onSent: () => undefined,
    });
    const response = {
      type: 'snapshotChunkResponse',
      from: to,
      to: self,
      term: term(1),
      streamId: 1,
      ok: true,
    } as const;
    sender.start(to, term(1), {});
    const share = link.run(
      (sequence) => sender.onResponse({ ...response, sequence }),
      (nowMs) => sender.check(term(1), nowMs),
      () => sender.oldestMark !== null,
    );
    t.equal(stats.snapshotsSent, 1);
    t.ok(share > 0.9 && share < 1.1, `${share} of the limit`);
  });
}

t.test('a full sync of short chunks is sent at the rate limit', async (t) => {
  const [link, stats] = [new Link(), createLeaderlessStats()];
  const state = { vector: new Map(), boots: new Map(), counter: 0, collectedTo: 0 };
  const sender = new FullSyncSender({
    ...link.options,
    stats,
    openItems: () => ({ ...state, next: shortPieces(), close: () => undefined }),
    send(message) {
      if (message.type === 'fullSyncItems') link.onChunk(message.position, message.items.length);
      if (message.type === 'fullSyncEnd') link.onChunk(message.position, 0);
    },
  });
  const head = { from: to, to: self, id: 1 };
  sender.onRequest({ type: 'fullSyncRequest', ...head, have: [] });
  const share = link.run(
    (position) => sender.onAck({ type: 'fullSyncAck', ...head, position, aborted: false }),
    (nowMs) => sender.check(nowMs),
    () => sender.isSending,
  );
  t.equal(stats.fullSyncsSent, 1);
  t.ok(share > 0.9 && share < 1.1, `${share} of the limit`);
});
