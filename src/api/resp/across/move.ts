/**
 * MOVE between two keyspaces, whose logs are independent. The key is never in both, so no element is delivered twice:
 *
 *     1  source        stores a record of the move, as `open`
 *     2  destination   stores the copy under a private name
 *     3  source        deletes the key if it is unchanged, and sets the record to `taken`, in one write
 *     4  destination   renames the copy to the key
 *     5  source        deletes the record
 *
 * Step 3 decides. Any replica can settle a record that an interrupted move has left, also while that move still runs:
 * it sets an open one to `cancelled`, which step 3 then fails on, and repeats steps 4 and 5 for a taken one. Step 4
 * takes effect once, since it consumes the copy.
 */
import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { Revision } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { partlyDone } from '../../../base/errors/partial.js';
import { LIMITS } from '../../../base/limits.js';
import { MOVE_PREFIX } from '../../../base/reserved-keys.js';
import { isError } from '../../../commands/replies.js';
import type { CommandResult, Guard, KeyString } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { stagingKey } from '../../../replica/routing/collection-load.js';
import { submitted } from '../keyspace-promises.js';
import { copyOnce, loadIdOf, TRIES, type Route } from './copy.js';

export const RECORD_PREFIX = `${MOVE_PREFIX}record:`;
const COPY_PREFIX = `${MOVE_PREFIX}copy:`;

const STATES = ['open', 'taken', 'cancelled'] as const;
type State = (typeof STATES)[number];

/** One attempt to move a key. Its record is the JSON array `[state, to, copy, target, isReturn]`. */
interface Move {
  readonly router: Router;
  readonly from: Keyspace;
  readonly to: Keyspace;
  /** The name of the record, in the hash slot of the source key. */
  readonly record: KeyString;
  /** The private name of the copy, in the hash slot of the target. */
  readonly copy: KeyString;
  readonly target: KeyString;
  /** True if it takes a copy back to its source, because the target was created meanwhile. */
  readonly isReturn: boolean;
}

/** `stayed`: the source has the key. `stranded`: both keyspaces have got another one, and the copy remains. */
type Outcome = 'moved' | 'stayed' | { readonly stranded: Move };

function recordOf({ copy, isReturn, target, to }: Move, state: State): Uint8Array {
  return Buffer.from(JSON.stringify([state, to.name, copy, target, isReturn]));
}

function isIn(move: Move, state: State): Guard {
  return { key: move.record, condition: { kind: 'value', value: recordOf(move, state) } };
}

/** Runs commands atomically. The options of the topology do not bound the private keys. */
async function run(
  keyspace: Keyspace,
  guards: readonly Guard[],
  ...commands: readonly (readonly [string, ...(KeyString | Uint8Array)[]])[]
): Promise<CommandResult> {
  const list = commands.map(([name, ...args]) => ({
    name,
    args: args.map((arg) => (typeof arg === 'string' ? latin1ToBytes(arg) : arg)),
  }));
  const calls = { list, keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
  const result = await submitted(keyspace, { operations: [], calls, ...(guards.length > 0 && { guards }) });
  const failure = result.replies?.find(isError);
  if (failure !== undefined) throw new KvorumError('internal', failure.error);
  return result;
}

/** Changes the record's state. Returns false if it is not in the state `from`. */
async function advance(move: Move, from: State, to: State): Promise<boolean> {
  return (await run(move.from, [isIn(move, from)], ['set', move.record, recordOf(move, to)])).held !== false;
}

/** Step 3. */
async function take(move: Move, key: KeyString, revision: Revision): Promise<boolean> {
  const guards = [isIn(move, 'open'), { key, condition: { kind: 'revision', revision } } as const];
  return (await run(move.from, guards, ['del', key], ['set', move.record, recordOf(move, 'taken')])).held !== false;
}

/** Step 4. */
async function deliver(move: Move): Promise<Outcome> {
  const { copy, from, isReturn, router, target, to } = move;
  const hasCopy: Guard = { key: copy, condition: { kind: 'present' } };
  const { held, replies } = await run(to, [hasCopy], ['renamenx', copy, target]);
  // Without the copy, another replica has delivered it, or it has expired.
  if (held === false || replies?.[0] === 1) return 'moved';
  if (isReturn) return { stranded: move };
  const consistency = to.engine === 'raft' ? 'linearizable' : 'leader';
  const back = {
    router,
    from: to,
    to: from,
    key: copy,
    target,
    replaces: false,
    consistency,
    checkRights: () => undefined,
  } as const;
  const outcome = await moveOnce(back, true);
  if (outcome === 'changed') throw new KvorumError('busy', 'Another replica is taking the key back to its source');
  if (outcome !== 'stayed') return outcome === 'moved' ? 'stayed' : outcome;
  // Another replica may have taken the copy back.
  return (await run(to, [hasCopy], ['exists', copy])).held !== false ? { stranded: move } : 'stayed';
}

/** Steps 4 and 5 for a taken key, or else the removal of the copy and the record. */
async function finish(move: Move, isTaken: boolean): Promise<Outcome> {
  const outcome = isTaken
    ? await deliver(move)
    : await run(move.to, [], ['del', move.copy]).then(() => 'stayed' as const);
  // A record that remains is settled again, without effect.
  await run(move.from, [], ['del', move.record]).catch(() => undefined);
  return outcome;
}

/** Ends a move whose record was last known to be open. Returns null if another replica has decided it. */
async function cancel(move: Move): Promise<Outcome | null> {
  if (await advance(move, 'open', 'cancelled')) return await finish(move, false);
  return (await advance(move, 'taken', 'taken')) ? await finish(move, true) : null;
}

async function moveOnce(route: Route, isReturn: boolean): Promise<Outcome | 'changed'> {
  const { from, key, router, target, to } = route;
  const id = loadIdOf(router);
  const record = stagingKey(key, id, router.configOf(from.name)?.hashSeed, RECORD_PREFIX);
  const copy = stagingKey(target, id, router.configOf(to.name)?.hashSeed, COPY_PREFIX);
  const move: Move = { router, from, to, record, copy, target, isReturn };
  let opening: Promise<unknown> | undefined;
  let copied: Awaited<ReturnType<typeof copyOnce>>;
  let isTaken: boolean;
  try {
    copied = await copyOnce({ ...route, target: copy }, async (command, isLast) => {
      // Earlier chunks expire by themselves, and may take longer than a record stays open.
      if (isLast) await (opening = run(from, [], ['set', record, recordOf(move, 'open')]));
      return await submitted(to, { ...command, guards: [{ key: target, condition: { kind: 'absent' } }] });
    });
    isTaken = typeof copied === 'number' && (await take(move, key, copied));
  } catch (error) {
    const outcome = opening === undefined ? null : await cancel(move).catch(() => null);
    if (outcome === null || outcome === 'stayed') throw error;
    return outcome;
  }
  if (isTaken) {
    return await finish(move, true).catch((error: unknown) => {
      throw partlyDone('The key has left its database, and the cluster will complete the move', toKvorumError(error));
    });
  }
  // Only this attempt could have taken the key. If the removal fails, the record is settled later.
  if (opening !== undefined) await finish(move, false).catch(() => undefined);
  return copied === null ? 'stayed' : 'changed';
}

function strandedText({ copy, to }: Move): string {
  return `Both databases got a new key of this name during the move. The old value is in keyspace ${to.name} as ${copy}`;
}

export async function move(route: Route): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const outcome = await moveOnce(route, false);
    if (typeof outcome === 'object') throw new KvorumError('outcome_unknown', strandedText(outcome.stranded));
    if (outcome !== 'changed') return outcome === 'moved' ? 1 : 0;
  }
  throw new KvorumError('busy', 'The key was changed each time before it could be moved');
}

/** Completes or cancels the move of a record. Returns a warning if its value could be given to neither keyspace. */
export async function settle(router: Router, from: Keyspace, record: KeyString, value: string): Promise<string | null> {
  const [stored, name, copy, target, isReturn] = JSON.parse(value) as readonly unknown[];
  const state = STATES.find((each) => each === stored);
  const to = typeof name === 'string' ? router.keyspace(name) : undefined;
  // Whoever may write the source can store a record, which must then reach nothing but a copy of a move.
  if (state === undefined || to?.can.order !== true || typeof target !== 'string' || typeof copy !== 'string')
    return null;
  const id = Number.parseInt(copy.slice(COPY_PREFIX.length), 36);
  if (copy !== stagingKey(target, id, router.configOf(to.name)?.hashSeed, COPY_PREFIX)) return null;
  const move: Move = { router, from, to, record, copy, target, isReturn: isReturn === true };
  const outcome = state === 'open' ? await cancel(move) : await finish(move, state === 'taken');
  return outcome !== null && typeof outcome === 'object' ? strandedText(outcome.stranded) : null;
}
