import t from 'tap';
import { WatchStream } from '../../../src/client/watch-stream.js';
import type { WatchTransport } from '../../../src/client/watch-transport.js';
import { exactly } from '../../fixtures/patterns.js';

t.test("a holder's watch that finds no room ends at once, and turns no call from the replica", async (t) => {
  const endpoint = { base: 'http://n1', isFailing: false, succeeded: (): void => undefined };
  const body = Buffer.from(JSON.stringify({ code: 'busy', status: 503 }));
  const seen = { asked: 0, avoided: 0, sleptMs: 0 };
  const transport: WatchTransport = {
    time: { nowMs: () => seen.sleptMs, sleep: (ms) => Promise.resolve((seen.sleptMs += ms)) },
    base: endpoint.base,
    closing: new AbortController().signal,
    replicas: 1,
    readers: () => [endpoint],
    endpointAt: () => endpoint,
    avoid: () => void seen.avoided++,
    follow: () => {
      seen.asked++;
      return Promise.resolve({ status: 503, body, session: null, servedBy: null, location: null, stream: null });
    },
  };
  const stream = new WatchStream(transport, { path: '/watch', state: false, isOfLease: true, timeoutMs: 3000 });
  await t.rejects(stream.open(null, 3000), { code: exactly('busy') });
  t.strictSame(seen, { asked: 1, avoided: 0, sleptMs: 0 });
});
