/**
 * The internal calls of `kvorum undo` and `restore --rewind` (transfer/revert/DESIGN.md). A rewind closes a group by a private
 * record, which keeps the rewind's id after the group has reopened, so that a delayed call closes nothing.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { REWIND_LEVEL } from '../kv/feature-level.js';
import { areRenewals } from '../kv/locks.js';
import { encodeRewind, privateKey, REWIND, rewindStateOf, type RewindState } from '../kv/private-records.js';
import type { Command } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { runLoad } from './chunks.js';
import { defineCommands, type Definition, type Run } from './definition.js';
import { UNMET } from './private-calls.js';
import { OK } from './replies.js';
import { RESTORE_STRINGS, restoreStrings } from './restored-strings.js';
import type { Transaction } from './types.js';
import { remove } from './values.js';

/** A request that begins with one of these calls is all or nothing, like one that begins with PRIVATE_CHECK. */
export const REWIND_HOLD = 'rewind.hold';
export const REVISION_CHECK = 'revert.check';

export const CHUNKS_LOST = { error: 'LOST The earlier chunks of a collection are gone' } as const;

const PASSING: ReadonlySet<string> = new Set([REWIND_HOLD, 'rewind.close', 'rewind.open']);
const RECORD = privateKey(REWIND);
const KEPT_PREFIX_BYTES = 64;

/**
 * Whether a group that a rewind has closed applies the command. The leader has judged effects, its evictions among them,
 * before it logged them. Renewals pass because a rewind leaves locks as they are.
 */
export function passesRewind({ calls, closes, operations }: Pick<Command, 'calls' | 'closes' | 'operations'>): boolean {
  if (calls === undefined) return closes !== undefined || areRenewals(operations);
  return calls.isEffects === true || PASSING.has(calls.list[0]?.name ?? '');
}

/**
 * The command with which a leader closes its group for the rewind `id`, or reopens it. From REWOUND_SESSIONS_LEVEL on, a closing
 * may name the start of the rewind's prefix, which every client session then keeps.
 */
export function rewindCommand({ id, isClosed }: RewindState, prefix = ''): Command {
  const words = [REWIND, String(id), ...(isClosed && prefix !== '' ? [prefix.slice(0, KEPT_PREFIX_BYTES)] : [])];
  const call = { name: isClosed ? 'rewind.close' : 'rewind.open', args: words.map(latin1ToBytes) };
  return { operations: [], calls: { list: [call], keyBytes: REWIND.length, valueBytes: 64, level: REWIND_LEVEL } };
}

function store(tx: Transaction, state: RewindState): void {
  tx.put(RECORD, encodeRewind(state), null);
}

const close: Run = (tx, [, given]) => {
  const id = Number(stringOf(given));
  // Reading the time makes the group log timestamps, without which an archiver could not begin with it.
  void tx.nowMs;
  if (id > rewindStateOf(tx.get(RECORD)).id) store(tx, { id, isClosed: true });
  return OK;
};

const open: Run = (tx, [, given]) => {
  const id = Number(stringOf(given));
  if (id >= rewindStateOf(tx.get(RECORD)).id) store(tx, { id, isClosed: false });
  return OK;
};

/** Writes the record again, so that the request has effects, which a closed group applies, even if it changes no key. */
const hold: Run = (tx, [, given]) => {
  const state = rewindStateOf(tx.get(RECORD));
  if (!state.isClosed || state.id !== Number(stringOf(given))) return UNMET;
  store(tx, state);
  return OK;
};

/** A key that the leader has yet to apply a write to has no true revision, and so fails the check, as it must. */
const check: Run = (tx, [key, revision]) =>
  (tx.get(stringOf(key))?.modRevision ?? 0) === Number(stringOf(revision)) ? OK : UNMET;

/** Unlike `chunk.load`, it fails without the earlier chunks, and deletes the key if the collection has expired. */
const load: Run = (tx, args) => {
  const outcome = runLoad(tx, args);
  if (outcome === 'expired') remove(tx, stringOf(args[0]));
  return outcome === 'lost' ? CHUNKS_LOST : OK;
};

function internal(name: string, arity: number, summary: string, run: Run, more: Partial<Definition> = {}): Definition {
  const common = { level: REWIND_LEVEL, since: '7.4.0', arguments: [], creates: false } as const;
  return { ...common, name, arity, summary, run, flags: ['write'], keys: [1, 1, 1], ...more };
}

/** A full disk must not keep a group closed. */
const SMALL = { removes: 'only' } as const;

export const REVERT_COMMANDS = defineCommands('generic', [
  internal('rewind.close', -3, 'Refuse the requests of clients', close, SMALL),
  internal('rewind.open', 3, 'Serve the requests of clients again', open, SMALL),
  internal(REWIND_HOLD, 3, 'Require the group to be closed by this rewind; the key only routes', hold, SMALL),
  internal(REVISION_CHECK, 3, 'Require a key to have a revision, or for 0 to be absent', check, {
    flags: ['readonly'],
  }),
  internal(RESTORE_STRINGS, -4, 'Write strings', restoreStrings, { flags: ['write', 'denyoom'], keys: [1, -1, 3] }),
  internal('revert.load', 10, 'Add a chunk to a collection', load, { keys: [1, 2, 1], creates: true, work: 'value' }),
]);
