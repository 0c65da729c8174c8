import t from 'tap';
import { LIMITS } from '../../../../../src/base/limits.js';
import { connect } from '../../../../../src/client/client.js';
import type { KvReader, ScanOptions } from '../../../../../src/kv/types.js';
import { stateOf } from '../../../../../src/replica/routing/forwarding/partial-state.js';
import { MergedReader } from '../../../../../src/replica/routing/partitioned/merged-reader.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { scanLayers } from '../../../../../src/kv/scan.js';
import { startHttpServer } from '../../../../fixtures/http-socket.js';

const KEYS = 4 * LIMITS.scanKeys;
const ITEM = { source: Buffer.from('v'), start: 0, end: 1, createRevision: 1, modRevision: 1, version: 1 };
const RANGE: ScanOptions = { start: '', end: null, limit: 10, maxBytes: LIMITS.scanBytes };

function nameOf(at: number): string {
  return String(at).padStart(6, '0');
}

/** Every `step`th key from `first` on; all but those of `isLive` have expired. `passed` counts the keys that were looked at. */
function expiring(passed: { keys: number }, isLive: (at: number) => boolean, first = 0, step = 1): KvReader {
  const cursor = (start: string): object => {
    let at = first + Math.max(0, Math.ceil((Number(start) - first) / step)) * step;
    return {
      get key() {
        return at < KEYS ? nameOf(at) : null;
      },
      advance: () => void (at += step),
      close: () => undefined,
    };
  };
  const liveItem = (_value: unknown, key: string): unknown => {
    passed.keys++;
    return isLive(Number(key)) ? ITEM : null;
  };
  const scan = (options: ScanOptions): unknown => scanLayers({ cursor } as never, options, liveItem as never);
  return { scan, revision: 1, size: KEYS, nowMs: null } as unknown as KvReader;
}

t.test('a page passes a bounded number of expired keys, and the client goes on over empty ones', async (t) => {
  const { router, url } = await startHttpServer(t);
  const passed = { keys: 0 };
  const reader = expiring(passed, (at) => at === KEYS - 1);
  (router.defaultKeyspace as Keyspace).read = (_consistency, waiter, token) => waiter.onReadable(token, reader);
  t.matchStrict(await (await fetch(`${url}/kv?limit=10`)).json(), { items: { length: 0 }, complete: false });
  t.equal(passed.keys, LIMITS.scanKeys + 1);
  using client = connect(url);
  t.hasStrict(await client.scan({ limit: 10 }), { items: [{ key: nameOf(KEYS - 1) }], cursor: null });
});

t.test('so does the replica that another one asks', async (t) => {
  const passed = { keys: 0 };
  t.matchStrict(
    stateOf(
      expiring(passed, () => false),
      { range: RANGE },
    ),
    { keys: { length: 0 }, next: Buffer.from(nameOf(LIMITS.scanKeys)) },
  );
});

t.test('partitions share the bound, and the pages together have every live key', async (t) => {
  const passed = { keys: 0 };
  const isLive = (at: number): boolean => at % 4001 === 0;
  const readers = new Map([0, 1, 2, 3].map((partition) => [partition, expiring(passed, isLive, partition, 4)]));
  const merged = new MergedReader(readers, (key) => Number(key) % 4, new Map());
  const found: number[] = [];
  for (let start: string | null = ''; start !== null;) {
    passed.keys = 0;
    const { items, next }: ReturnType<KvReader['scan']> = merged.scan({ ...RANGE, start, expiredMax: LIMITS.scanKeys });
    t.ok(passed.keys <= LIMITS.scanKeys + 20, `${passed.keys} keys for a page`);
    found.push(...items.map(([key]) => Number(key)));
    start = next;
  }
  t.strictSame(found, Array.from({ length: KEYS }, (_, at) => at).filter(isLive));
});
