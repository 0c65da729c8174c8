import t from 'tap';
import { TokenBuckets } from '../../../src/access/token-buckets.js';
import { networkOf, Quota, quotaName } from '../../../src/access/quota.js';
import { accessWith, USERS } from '../../fixtures/users.js';
import * as fc from '../../fixtures/fast-check.js';

t.test('a bucket holds what one second refills', async (t) => {
  const quota = new Quota({ requestsPerSecond: 10, bytesPerSecond: null, connections: null });
  const burst = Array.from({ length: 11 }, () => quota.request('a', 0));
  t.strictSame(burst, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], 'one more, as the last is taken while there is anything');
  t.equal(quota.request('a', 0), 100);
  t.equal(quota.request('b', 0), 0, 'another client has its own');
  t.equal(quota.request('a', 99), 1);
  t.equal(quota.request('a', 100), 0);
  t.equal(quota.request('a', 100), 100, 'a refused request costs nothing');
});

t.test('bytes are paid for afterwards', async (t) => {
  const quota = new Quota({ requestsPerSecond: null, bytesPerSecond: 1000, connections: null });
  t.equal(quota.request('a', 0), 0);
  quota.transferred('a', 5000, 0);
  t.equal(quota.request('a', 0), 4000);
  t.equal(quota.request('a', 4000), 0);
});

t.test('no client gets more than its share, however it asks', async () => {
  fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 0, max: 300 }), { maxLength: 200 }),
      fc.integer({ min: 1, max: 50 }),
      (pauses, rate) => {
        const quota = new Quota({ requestsPerSecond: rate, bytesPerSecond: null, connections: null });
        let nowMs = 0;
        let served = 0;
        for (const pauseMs of pauses) {
          nowMs += pauseMs;
          const waitMs = quota.request('a', nowMs);
          if (waitMs === 0) served++;
          else if (quota.request('a', nowMs + waitMs - 1) === 0) return false; // It would have been too long.
          if (served > rate + 1 + (nowMs * rate) / 1000) return false;
        }
        return true;
      },
    ),
    { seed: 7 },
  );
});

t.test('memory is bounded: those without a bucket of their own share one', async (t) => {
  const buckets = new TokenBuckets(1, 3);
  for (const client of ['a', 'b', 'c', 'd', 'e']) buckets.take(client, 2, 0);
  t.equal(buckets.size, 4);
  t.equal(buckets.waitMs('a', 0), 1000);
  t.equal(buckets.waitMs('e', 0), 3000, 'd and e share one');
  t.equal(buckets.waitMs('f', 0), 3000);
  buckets.take('g', 1, 10_000);
  t.equal(buckets.size, 1, 'full ones are forgotten');
});

t.test('connections are counted by address', async (t) => {
  const quota = new Quota({ requestsPerSecond: null, bytesPerSecond: null, connections: 2 });
  t.strictSame(['::1', '::2', '::3', '10.0.0.1'].map((address) => quota.connected(address)), [true, true, false, true]); // prettier-ignore
  quota.disconnected('::1');
  t.ok(quota.connected('::3'));
});

t.test('who a client is', async (t) => {
  for (const [address, network] of [
    ['10.0.0.1', '10.0.0.1'],
    ['::ffff:10.0.0.1', '10.0.0.1'],
    ['2001:DB8:0:1::9', '2001:db8:0:1::/64'],
    ['2001:db8::1', '2001:db8:0:0::/64'],
    ['fe80::1%eth0', 'fe80:0:0:0::/64'],
    ['::1', '0:0:0:0::/64'],
  ] as const) {
    t.equal(networkOf(address), network, address);
  }
  const access = accessWith({ users: USERS });
  const name = (user: string): string | null => {
    const principal = access.principalNamed(user);
    return principal === null ? '' : quotaName(principal, '10.0.0.1');
  };
  t.strictSame([name('reader'), name('root'), name('default')], ['user reader', null, '10.0.0.1']); // prettier-ignore
});
