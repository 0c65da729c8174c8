/** The geospatial commands. An index is a sorted set whose scores are positions (algorithms/geohash.ts). */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { HEAP } from '../kv/collections/meter.js';
import type { ScoredMember } from '../kv/collections/sorted-set.js';
import { distance } from './algorithms/geo-areas.js';
import { geohashOf, positionOf, scoreOf, type Coordinates } from './algorithms/geohash.js';
import { wordOf } from './arguments.js';
import { defineCommands, type Run } from './definition.js';
import { SEARCH_DEFINITIONS } from './geo-search.js';
import { distanceReply, parsePosition, parseUnit, POSITION_WORK, positionReply, UNIT } from './geo-values.js';
import { isError, NULL_ARRAY, SYNTAX_ERROR } from './replies.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { openSortedSet } from './sorted-set-values.js';
import { addMembers } from './sorted-sets.js';
import { anyNumber, block, double, key, multiple, oneOf, optional, stored, string, word } from './syntax.js';
import type { Reply } from './types.js';

/** Work units for formatting a position. */
const FORMAT_WORK = 500;

const geoadd: Run = (tx, args) => {
  const options = { nx: false, xx: false, gt: false, lt: false, ch: false, incr: false };
  let at = 1;
  for (let name = wordOf(args[at]); name === 'nx' || name === 'xx' || name === 'ch'; name = wordOf(args[++at])) {
    options[name] = true;
  }
  if (at === args.length || (args.length - at) % 3 !== 0 || (options.nx && options.xx)) return SYNTAX_ERROR;
  tx.budget.hold((HEAP.object * args.length) / 3);
  const entries: ScoredMember[] = [];
  for (; at < args.length; at += 3) {
    tx.budget.chargeLocal(POSITION_WORK);
    const position = parsePosition(args[at], args[at + 1]);
    if (isError(position)) return position;
    entries.push({ member: args[at + 2] as Uint8Array, score: scoreOf(position) });
  }
  return addMembers(tx, args[0], { options, entries });
};

const geodist: Run = (tx, args) => {
  if (args.length > 4) return SYNTAX_ERROR;
  const unit = args.length === 4 ? parseUnit(args[3]) : 1;
  if (isError(unit)) return unit;
  const set = openSortedSet(tx, args[0]);
  const [from = null, to = null] = args.slice(1, 3).map((member) => set?.scoreOf(member));
  return from === null || to === null ? null : distanceReply(distance(positionOf(from), positionOf(to)) / unit);
};

/** GEOPOS and GEOHASH, which reply with the position of each member. */
function positions(replyOf: (position: Coordinates) => Reply, absent: Reply): Run {
  return (tx, args) => {
    const set = openSortedSet(tx, args[0]);
    const room = new ReplyRoom(tx);
    const replies: Reply[] = [];
    for (const member of args.slice(1)) {
      tx.budget.chargeLocal(FORMAT_WORK);
      const score = set?.scoreOf(member) ?? null;
      const reply = score === null ? absent : replyOf(positionOf(score));
      if (!room.take(reply)) return REPLY_TOO_LARGE;
      replies.push(reply);
    }
    return replies;
  };
}

const SOURCE = key('RO access');

export const GEO_COMMANDS = defineCommands('geo', [
  {
    name: 'geoadd',
    level: 3,
    since: '3.2.0',
    summary: 'Add members with their positions to a geospatial index',
    flags: ['write', 'denyoom'],
    arguments: [
      key('RW update'),
      optional(oneOf('condition', [word('NX'), word('XX')])),
      optional({ ...word('CH'), name: 'change' }),
      multiple(block('longitude_latitude_member', [double('longitude'), double('latitude'), stored('member')])),
    ],
    isLight: true,
    run: geoadd,
  },
  {
    name: 'geodist',
    level: 3,
    since: '3.2.0',
    summary: 'Return the distance between two members of a geospatial index',
    flags: ['readonly'],
    arguments: [SOURCE, string('member1'), string('member2'), optional(UNIT)],
    run: geodist,
  },
  {
    name: 'geohash',
    level: 3,
    since: '3.2.0',
    summary: 'Return the standard geohashes of members of a geospatial index',
    flags: ['readonly'],
    arguments: [SOURCE, anyNumber(string('member'))],
    arity: -2,
    run: positions((position) => latin1ToBytes(geohashOf(position)), null),
  },
  {
    name: 'geopos',
    level: 3,
    since: '3.2.0',
    summary: 'Return the longitudes and latitudes of members of a geospatial index',
    flags: ['readonly'],
    arguments: [SOURCE, anyNumber(string('member'))],
    arity: -2,
    run: positions(positionReply, NULL_ARRAY),
  },
  ...SEARCH_DEFINITIONS,
]);
