/**
 * What a replica has shown its clients of one group. A Redis connection has no session token: it relies on the state of
 * its replica never going back. While requests are forwarded, they carry this position instead.
 */
import { dotsOf } from '../../../engines/leaderless/vector.js';
import type { KvReader } from '../../../kv/types.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { Keyspace, ReadOptions, RequestOptions, Seen } from '../../router.js';
import { mergeSeen } from '../position/position.js';

export function shownByMember(member: AnyMember): Seen {
  if (!isLeaderless(member)) return { revision: member.shownRevision };
  const { core, kv } = member;
  return { dots: dotsOf(kv.vector).filter(({ origin }) => !core.retired.includes(origin)) };
}

/** `reader` holds the answer to a forwarded read. */
export function shownByRead({ can }: Keyspace, reader: KvReader, { keys, range }: ReadOptions = {}): Seen {
  if (can.order) return { revision: reader.revision };
  const shown = keys ?? (range === undefined ? [] : reader.scan(range).items.map(([key]) => key));
  return mergeSeen({}, { dots: shown.flatMap((key) => reader.version?.(key)?.dots ?? []) });
}

/** Makes a request wait for `shown`, besides its own session. */
export function after<Options extends RequestOptions>(shown: Seen, options: Options | undefined): Options {
  const { seen } = options ?? {};
  // The epoch of a session token stays, since it reveals a forced promotion.
  const epoch = seen?.epoch === undefined ? undefined : { epoch: seen.epoch };
  return { ...options, seen: { ...mergeSeen(seen, shown), ...epoch } } as Options;
}
