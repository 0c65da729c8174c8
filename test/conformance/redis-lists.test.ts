import t from 'tap';
import { compareWithRedis, type Draw, type Family } from '../fixtures/compare-types.js';

function listShapes(element: (d: Draw) => string, pushed: number): Family['shapes'] {
  const end = (d: Draw): string => d.one('LEFT', 'RIGHT', 'left', 'Right', d.one('LEFT', 'RIGHT', 'UP'));
  const index = (d: Draw): string => d.integer(-2 * pushed, 2 * pushed);
  const option = (d: Draw): readonly string[] => [d.one('RANK', 'COUNT', 'maxlen'), d.integer(-2, 5)];
  return [
    (d) => ['LPUSH', d.key(), ...d.times(1, pushed, () => element(d))],
    (d) => ['RPUSH', d.key(), ...d.times(1, pushed, () => element(d))],
    (d) => [d.one('LPUSHX', 'RPUSHX'), d.key(), ...d.times(1, pushed, () => element(d))],
    (d) => [d.one('LPOP', 'RPOP'), d.key(), ...d.maybe(d.integer(-1, pushed))],
    (d) => {
      const keys = d.times(1, 3, () => d.key());
      const count = d.one(String(keys.length), String(keys.length), d.integer(0, 4));
      return ['LMPOP', count, ...keys, end(d), ...d.times(0, 2, () => d.maybe('COUNT', d.integer(0, pushed)))];
    },
    (d) => d.one(['LMOVE', d.key(), d.key(), end(d), end(d)], ['RPOPLPUSH', d.key(), d.key()]),
    (d) => d.one(['LLEN', d.key()], ['LINDEX', d.key(), index(d)]),
    // Redis 7.4 cuts the index of LSET to 32 bits, and so writes to an element that was not named.
    (d) => ['LSET', d.key(), index(d).replace(/\d{19}/, '2000000000'), element(d)],
    (d) => ['LRANGE', d.key(), index(d), index(d)],
    (d) => ['LTRIM', d.key(), ...d.one([d.integer(0, 3), d.integer(-4, -1)], [d.one('0', index(d)), index(d)])],
    (d) => ['LINSERT', d.key(), d.one('BEFORE', 'after', d.one('AFTER', 'AT')), element(d), element(d)],
    (d) => ['LREM', d.key(), d.integer(-3, 3), element(d)],
    (d) => ['LPOS', d.key(), element(d), ...d.times(0, 3, () => option(d))],
  ];
}

const short = (d: Draw): string => d.one('', 'x', 'y', 'xy', '1', '01', '-1', 'x\0');
const mixed = (d: Draw): string => 'e'.repeat(d.one(0, 40, 300, 300, d.one(40, 2000))) + d.one('a', 'b');

t.test('lists behave as in redis-server', (t) =>
  compareWithRedis(t, {
    'short lists': { shapes: [...listShapes(short, 4), (d) => ['OBJECT', 'ENCODING', d.key()]] },
    'lists of many leaves': { shapes: listShapes(mixed, 25), length: 120 },
  }),
);
