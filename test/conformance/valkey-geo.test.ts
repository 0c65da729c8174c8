/** The geospatial commands, compared with Redis 7.4 and, for polygons, with Valkey 9. */
import t from 'tap';
import { compareMerging } from '../fixtures/compare-merging.js';
import {
  compareWithRedis,
  compareWithValkey,
  type Draw,
  type Family,
  type Tree,
  type Words,
} from '../fixtures/compare-types.js';

/** A part of the map, and the largest length in kilometres that is worth searching in it. */
interface Region {
  readonly longitudes: readonly [number, number];
  readonly latitudes: readonly [number, number];
  readonly km: number;
}

const MALFORMED = ['x', '', '200', '-181', '1e30', 'inf', 'nan'];

function decimal(d: Draw, [min, max]: readonly [number, number]): string {
  if (d.prng.between(0, 299) === 0) return d.one(...MALFORMED);
  return String(d.prng.between(1e5 * min, 1e5 * max) / 1e5);
}

function shapesIn({ km, latitudes, longitudes }: Region): Family['shapes'] {
  const member = (d: Draw): string => `m${d.prng.between(0, 40)}`;
  const position = (d: Draw): Words => [decimal(d, longitudes).replace(/^(18\d|19\d)\./, (whole) => `${Number(whole) - 359}.`), decimal(d, latitudes)]; // prettier-ignore
  const lengths = (d: Draw, count: number): Words => {
    const [unit, perKm] = d.one(['km', 1], ['KM', 1], ['m', 1000], ['mi', 0.6], ['ft', 3000]);
    const length = (): string => String(Number(d.integer(0, 1000)) * ((km * perKm) / 1000) * d.one(1, 1, 0.1));
    return [...d.times(count, count, () => (d.prng.between(0, 39) === 0 ? d.one('-1', 'x', '0') : length().replace(/.*e\+.*/, '1'))), d.prng.between(0, 39) === 0 ? 'yd' : unit]; // prettier-ignore
  };
  const details = (d: Draw): Words => d.times(0, 3, () => d.one('WITHDIST', 'WITHCOORD', 'withhash'));
  const selection = (d: Draw): Words => [...d.maybe(d.one('ASC', 'DESC')), ...d.maybe('COUNT', d.integer(0, 9), ...d.maybe('ANY'))]; // prettier-ignore
  const area = (d: Draw): Words => {
    // Valkey finds nothing in a polygon whose centre is beyond the map, as that of one around a pole is.
    if (km < 1000 && d.prng.between(0, 3) === 0) {
      const count = d.prng.between(2, 6);
      return ['BYPOLYGON', d.one(String(count), String(count), d.integer(2, 6)), ...d.times(count, count, () => position(d))]; // prettier-ignore
    }
    const from = d.one(['FROMMEMBER', member(d)], ['FROMLONLAT', ...position(d)]);
    const by = d.one(['BYRADIUS', ...lengths(d, 1)], ['BYBOX', ...lengths(d, 2)]);
    const odd = d.one([...from, 'ASC', 'ASC'], [...by, 'ANY', 'ASC'], [...from, ...by, 'BYRADIUS', '1', 'm'], [...by, ...from, 'FROMMEMBER', 'm1']); // prettier-ignore
    return d.prng.between(0, 9) === 0 ? odd : d.one([...from, ...by], [...by, ...from]);
  };
  const around = (d: Draw, suffix: string): Words =>
    d.one([`GEORADIUS${suffix}`, d.key(), ...position(d), ...lengths(d, 1)], [`GEORADIUSBYMEMBER${suffix}`, d.key(), member(d), ...lengths(d, 1)]); // prettier-ignore
  const add = (d: Draw): Words => ['GEOADD', d.key(), ...d.times(0, 2, () => d.one('NX', 'XX', 'CH', 'CH')), ...d.times(1, 20, () => [...position(d), member(d)])]; // prettier-ignore
  return [
    add,
    add,
    (d) => [d.one('GEOPOS', 'GEOHASH'), d.key(), ...d.times(0, 4, () => member(d))],
    (d) => ['GEODIST', d.key(), member(d), member(d), ...d.maybe(d.one('m', 'km', 'MI', 'ft', 'x'))],
    (d) => [...around(d, d.one('', '_RO')), ...details(d), ...selection(d)],
    (d) => [...around(d, d.one('', '', '_RO')), ...selection(d), ...d.one(['STORE', d.key()], ['STOREDIST', 'near'], ['STORE', 'near', 'WITHDIST'])], // prettier-ignore
    (d) => ['GEOSEARCH', d.key(), ...area(d), ...selection(d), ...details(d)],
    (d) => ['GEOSEARCH', d.key(), ...details(d), ...area(d)],
    (d) => [
      'GEOSEARCHSTORE',
      ...d.one([d.key(), d.key()], ['near', d.key(), 'STOREDIST']),
      ...area(d),
      ...selection(d),
    ],
  ];
}

/** The last bit of a stored distance depends on the reference's C library. */
function withParsedScores(name: string, reply: Tree): Tree {
  if (name !== 'zrange') return reply;
  const [, score] = /^(?:,|\$\d+\r\n)([\d.e+-]+)\r\n$/.exec(reply.head) ?? [];
  if (score !== undefined) return { head: `${Number(score).toPrecision(10)} `, items: [] };
  return { ...reply, items: reply.items.map((item) => withParsedScores(name, item)) };
}

function family(region: Region): Family {
  return { shapes: shapesIn(region), keys: ['a', 'b'], length: 200, normalise: withParsedScores, inspect: () => [['ZRANGE', 'near', '0', '-1', 'WITHSCORES']] }; // prettier-ignore
}

const TOWN: Region = { longitudes: [13.3, 13.5], latitudes: [52.4, 52.6], km: 30 };

/** Rewrites the two errors that Valkey words in its own way. */
function withErrorsOfRedis(name: string, reply: Tree): Tree {
  const head = reply.head
    .replace(/^-ERR member .* does not exist/, '-ERR could not decode requested zset member')
    .replace('BYRADIUS, BYBOX and BYPOLYGON', 'BYRADIUS and BYBOX');
  return withParsedScores(name, { ...reply, head });
}

const ofValkey = (region: Region): Family => ({ ...family(region), normalise: withErrorsOfRedis });
const ofRedis = (region: Region): Family => ({ ...family(region), accepts: (words) => !words.includes('BYPOLYGON') });

t.test('geospatial indexes behave as in Valkey', (t) =>
  compareWithValkey(t, {
    'a town': ofValkey(TOWN),
    'around 0, 0': ofValkey({ longitudes: [-2, 2], latitudes: [-2, 2], km: 600 }),
    'the date line': ofValkey({ longitudes: [177, 183], latitudes: [-20, -16], km: 600 }),
    'the Arctic': ofValkey({ longitudes: [-60, 60], latitudes: [70, 85], km: 500 }),
    'the world': ofValkey({ longitudes: [-179, 179], latitudes: [-80, 80], km: 30_000 }),
  }),
);

t.test('without polygons they behave as in Redis', (t) => compareWithRedis(t, { 'a town': ofRedis(TOWN) }));

t.test('so they do in a merging keyspace', (t) => compareMerging(t, { 'a town': ofRedis(TOWN) }));
