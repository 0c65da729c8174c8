import t from 'tap';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { useHashOf, useHashOfBytes, UseSketch } from '../../../../src/kv/eviction/use-sketch.js';

t.test('a key is idle since its last use, or since the start', async (t) => {
  for (const key of ['a', '', 'k\0\xff', 'long'.repeat(50)]) {
    const time = { seconds: 5 };
    const uses = UseSketch.ofRecency(time);
    uses.use(useHashOf(key));
    time.seconds = 8;
    t.strictSame([uses.idleSeconds(useHashOf(key)), uses.idleSeconds(useHashOf('other'))], [3, 8]);
    uses.use(useHashOfBytes(latin1ToBytes(`..${key}..`), 2, 2 + key.length));
    t.equal(uses.idleSeconds(useHashOf(key)), 0, 'given as bytes, it is the same key');
  }
});

t.test('after days of use and a growth, an idle time is at most 1 % too low', async (t) => {
  const time = { seconds: 0 };
  const uses = UseSketch.ofRecency(time);
  const moments = [1, 1000, 150_000, 290_000, 299_950];
  for (; time.seconds < 300_000; time.seconds++) {
    if (moments.includes(time.seconds)) uses.use(useHashOf(String(time.seconds)));
    for (let count = 0; count < 30; count++) uses.use(count);
  }
  uses.reserve(100_000);
  const shares = moments.map((at) => uses.idleSeconds(useHashOf(String(at))) / (time.seconds - at));
  t.strictSame(
    shares.filter((share) => share > 1 || share < 0.99),
    [],
  );
});
