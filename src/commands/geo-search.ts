/** The commands that search an area of a geospatial index, and reply with its members or store them. */
import { HEAP, mapMetered, sortMetered } from '../kv/collections/meter.js';
import { sortByScore, type ScoredMember, type SortedSet } from '../kv/collections/sorted-set.js';
import { cellsOf, type Area } from './algorithms/geo-areas.js';
import { positionOf, scoresOf } from './algorithms/geohash.js';
import { wordOf } from './arguments.js';
import type { Definition, Run } from './definition.js';
import type { ArgumentList } from './facts.js';
import { parseQuery, type Query, type QueryForm } from './geo-query.js';
import { distanceReply, positionReply, UNIT } from './geo-values.js';
import { isError } from './replies.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { heldBytesOf, openSortedSet, storeSortedSet } from './sorted-set-values.js';
import { block, double, integer, key, multiple, oneOf, optional, string, word, type Argument } from './syntax.js';
import type { Reply, Transaction } from './types.js';

/** Work units for the distance of a candidate, and for a part of the reply. */
const CANDIDATE_WORK = 500;
const PART_WORK = 500;
/** The matches beyond COUNT that a search collects before it sorts them and drops the surplus. */
const SURPLUS_MIN = 1024;

interface Match extends ScoredMember {
  readonly metres: number;
}

function* matchesIn(set: SortedSet, area: Area): Generator<Match, void> {
  const visited = new Set<number>();
  for (const { end, min } of cellsOf(area).map(scoresOf)) {
    if (visited.has(min)) continue;
    visited.add(min);
    const first = set.countBelow(min, false);
    for (const { member, score } of set.range(first, set.countBelow(end, false) - first)) {
      set.collection.chargeLocal(CANDIDATE_WORK);
      const metres = area.distanceOf(positionOf(score));
      if (metres !== null) yield { member, score, metres };
    }
  }
}

/** Collects the matches; ties keep their order. With COUNT, memory does not grow with the members in the area. */
function search({ budget }: Transaction, set: SortedSet | null, { area, count, flags, order }: Query): Match[] {
  const found: Match[] = [];
  if (set === null || area === null) return found;
  const capacity = 2 * count + SURPLUS_MIN;
  const keepBest = (): void => {
    if (order !== 0) sortMetered(found, budget, (one, other) => order * (one.metres - other.metres));
    found.length = Math.min(found.length, count);
  };
  let held = 0;
  for (const match of matchesIn(set, area)) {
    if (held++ < capacity) budget.hold(heldBytesOf(match.member));
    if (found.push(match) >= count && flags.has('any')) break;
    if (found.length === capacity) keepBest();
  }
  keepBest();
  return found;
}

function matchReply({ member, metres, score }: Match, { flags, unit }: Query): Reply {
  const parts: Reply[] = [member];
  if (flags.has('withdist')) parts.push(distanceReply(metres / unit));
  if (flags.has('withhash')) parts.push(BigInt(Math.trunc(score)));
  if (flags.has('withcoord')) parts.push(positionReply(positionOf(score)));
  return parts.length === 1 ? member : parts;
}

function searchCommand(form: QueryForm): Run {
  const event = form.centre === 'option' ? 'geosearchstore' : 'georadiusstore';
  return (tx, args) => {
    const set = openSortedSet(tx, args[form.destination === 'first' ? 1 : 0]);
    const query = parseQuery(form, args, set, tx);
    if (isError(query)) return query;
    const found = search(tx, set, query);
    if (query.destination !== null) {
      const withDistance = ({ member, metres }: Match): ScoredMember => ({ member, score: metres / query.unit });
      const entries = query.flags.has('storedist') ? mapMetered(found, tx.budget, HEAP.object, withDistance) : found;
      sortByScore(entries, tx.budget);
      return storeSortedSet(tx, query.destination, entries, event);
    }
    const room = new ReplyRoom(tx);
    const replies: Reply[] = [];
    for (const match of found) {
      tx.budget.chargeLocal(PART_WORK);
      const reply = matchReply(match, query);
      if (!room.take(reply)) return REPLY_TOO_LARGE;
      replies.push(reply);
    }
    return replies;
  };
}

/** The index of the destination of a GEORADIUS command: the key after its last STORE or STOREDIST. */
function destinationOf(args: ArgumentList, optionsAt: number): readonly number[] {
  let found: readonly number[] = [];
  for (let at = optionsAt; at + 1 < args.length; at++) {
    const option = wordOf(args.at(at));
    if (option === 'store' || option === 'storedist') found = [++at];
  }
  return found;
}

const SOURCE = key('RO access');
const POSITION = [double('longitude'), double('latitude')];
const DETAILS = ['WITHCOORD', 'WITHDIST', 'WITHHASH'].map((token) => optional(word(token)));
const COUNT = optional(block('count', [integer('count', 'COUNT'), optional(word('ANY'))]));
const ORDER = optional(oneOf('order', [word('ASC'), word('DESC')]));
const STORES = [
  optional(
    oneOf(
      'store',
      ['STORE', 'STOREDIST'].map((token) => ({ ...key('OW update'), token })),
    ),
  ),
];
const SEARCH_OPTIONS: readonly Argument[] = [
  oneOf('from', [string('member', 'FROMMEMBER'), block('longitude_latitude', POSITION, 'FROMLONLAT')]),
  oneOf('by', [
    block('circle', [double('radius', 'BYRADIUS'), UNIT]),
    block('box', [double('width', 'BYBOX'), double('height'), UNIT]),
    {
      ...block('polygon', [integer('num-vertices', 'BYPOLYGON'), multiple(block('vertex', POSITION))]),
      since: '9.0.0',
    },
  ]),
  ORDER,
  COUNT,
];

/** A GEORADIUS command, and its variant that cannot store. */
function radiusCommands(name: string, centre: 'position' | 'member'): readonly Definition[] {
  const around = centre === 'position' ? POSITION : [string('member')];
  const required = [SOURCE, ...around, double('radius'), UNIT];
  const list = [...required, ...DETAILS, COUNT, ORDER];
  const summary = `Return the members of a geospatial index within a distance of a ${centre}`;
  return [
    {
      name,
      level: 3,
      since: '3.2.0',
      summary: `${summary}, or store them`,
      flags: ['write', 'denyoom', 'movablekeys'],
      arguments: [...list, ...STORES],
      movableKeys: (args) => destinationOf(args, required.length),
      work: 'unbounded',
      run: searchCommand({ name, centre, destination: 'option' }),
    },
    {
      name: `${name}_ro`,
      level: 3,
      since: '3.2.10',
      summary,
      flags: ['readonly'],
      arguments: list,
      work: 'value',
      run: searchCommand({ name: `${name}_ro`, centre }),
    },
  ];
}

export const SEARCH_DEFINITIONS: readonly Definition[] = [
  ...radiusCommands('georadius', 'position'),
  ...radiusCommands('georadiusbymember', 'member'),
  {
    name: 'geosearch',
    level: 3,
    since: '6.2.0',
    summary: 'Return the members of a geospatial index in a circle, box or polygon',
    flags: ['readonly'],
    arguments: [SOURCE, ...SEARCH_OPTIONS, ...DETAILS],
    arity: -7,
    work: 'value',
    run: searchCommand({ name: 'geosearch', centre: 'option' }),
  },
  {
    name: 'geosearchstore',
    level: 3,
    since: '6.2.0',
    summary: 'Store the members of a geospatial index that are in a circle, box or polygon',
    flags: ['write', 'denyoom'],
    arguments: [
      key('OW update', 'destination'),
      key('RO access', 'source'),
      ...SEARCH_OPTIONS,
      optional(word('STOREDIST')),
    ],
    arity: -8,
    work: 'unbounded',
    run: searchCommand({ name: 'geosearchstore', centre: 'option', destination: 'first' }),
  },
];
