/** XDELEX and XACKDEL, which delete the entries of a stream with regard to its consumer groups. */
import { HEAP, mapMetered } from '../kv/collections/meter.js';
import type { StreamId } from '../kv/collections/stream-id.js';
import { REFERENCE_POLICIES, type ReferencePolicy, type Stream } from '../kv/collections/stream.js';
import { STREAM_REFERENCES_LEVEL } from '../kv/feature-level.js';
import { integerOf, wordOf } from './arguments.js';
import type { Arguments, Definition, Run } from './definition.js';
import { isError, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { idsOf, INVALID_ID, openStream } from './stream-values.js';
import { block, integer, key, multiple, oneOf, optional, string, word } from './syntax.js';
import type { Transaction } from './types.js';

/** The replies for one id. */
const OUTCOME = { absent: -1, deleted: 1, referenced: 2 } as const;

export function isReferencePolicy(option: string): option is ReferencePolicy {
  return REFERENCE_POLICIES.some((policy) => policy === option);
}

interface Options {
  readonly policy: ReferencePolicy;
  readonly idWords: Arguments;
}

function parseOptions(args: Arguments, first: number): Options | ErrorReply {
  let policy: ReferencePolicy | null = null;
  let idWords: Arguments | null = null;
  for (let at = first; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (policy === null && isReferencePolicy(option)) policy = option;
    else if (option === 'ids' && at + 1 < args.length) {
      const count = Number(integerOf(args[++at]) ?? 0);
      if (count < 1) return { error: 'ERR Number of IDs must be a positive integer' };
      if (at + count >= args.length) return { error: 'ERR The `numids` parameter must match the number of arguments' };
      idWords = args.slice(at + 1, at + 1 + count);
      at += count;
    } else return SYNTAX_ERROR;
  }
  return idWords === null ? SYNTAX_ERROR : { policy: policy ?? 'keepref', idWords };
}

/**
 * Deletes the entries that the policy allows, stores the stream if it has changed, and returns the outcome for each id.
 * `areAcknowledged`: the call has just acknowledged these ids, which count as deleted even if their entries were gone.
 */
function deleteEntries(
  tx: Transaction,
  stream: Stream,
  ids: readonly StreamId[],
  policy: ReferencePolicy,
  areAcknowledged: boolean,
): number[] {
  const { collection, groups, length } = stream;
  const released = policy === 'delref' ? groups.removePending(ids) : 0;
  const allowed = policy === 'acked' ? groups.acknowledged(ids) : ids;
  let next = 0;
  const outcomes = ids.map((id) => {
    if (id !== allowed[next]) return OUTCOME.referenced;
    next++;
    return stream.delete(id) || areAcknowledged ? OUTCOME.deleted : OUTCOME.absent;
  });
  if (stream.length < length) tx.store(collection, 'xdel');
  else if (released > 0 || areAcknowledged) tx.store(collection);
  return outcomes;
}

const xdelex: Run = (tx, args) => {
  const stream = openStream(tx, args[0]);
  const options = parseOptions(args, 1);
  if (isError(options)) return options;
  if (stream === null) return options.idWords.map(() => OUTCOME.absent);
  const ids = idsOf(tx, options.idWords);
  return ids === null ? INVALID_ID : deleteEntries(tx, stream, ids, options.policy, false);
};

const xackdel: Run = (tx, args) => {
  const stream = openStream(tx, args[0]);
  const options = parseOptions(args, 2);
  if (isError(options)) return options;
  const group = stream?.groups.get(args[1] as Uint8Array) ?? null;
  if (stream === null || group === null) return options.idWords.map(() => OUTCOME.absent);
  const ids = idsOf(tx, options.idWords);
  if (ids === null) return INVALID_ID;
  // A repeated id is pending only the first time.
  const seen = new Set<string>();
  const isPending = mapMetered(ids, tx.budget, HEAP.object, (id) => {
    const text = `${id.ms}-${id.seq}`;
    if (group.pendingEntry(id) === null || seen.has(text)) return false;
    seen.add(text);
    return true;
  });
  const pending = ids.filter((_, at) => isPending[at]);
  const outcomes = group.removePending(pending) === 0 ? [] : deleteEntries(tx, stream, pending, options.policy, true);
  let next = 0;
  return isPending.map((was) => (was ? (outcomes[next++] as number) : OUTCOME.absent));
};

export const REFERENCE_POLICY = optional(oneOf('condition', [word('KEEPREF'), word('DELREF'), word('ACKED')]));
const IDS = block('ids', [integer('numids'), multiple(string('id'))], 'IDS');
const COMMON = {
  removes: 'only',
  level: STREAM_REFERENCES_LEVEL,
  since: '8.2.0',
  flags: ['write', 'fast'],
  work: 'value',
} as const satisfies Partial<Definition>;

export const DELETION_COMMANDS: readonly Definition[] = [
  {
    name: 'xdelex',
    ...COMMON,
    summary: 'Remove entries of a stream, with regard to its consumer groups',
    arguments: [key('RW delete'), REFERENCE_POLICY, IDS],
    run: xdelex,
  },
  {
    name: 'xackdel',
    ...COMMON,
    summary: 'Acknowledge pending entries of a consumer group, and remove them from the stream',
    arguments: [key('RW update delete'), string('group'), REFERENCE_POLICY, IDS],
    run: xackdel,
  },
];
