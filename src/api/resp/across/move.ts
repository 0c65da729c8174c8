/**
 * MOVE between two keyspaces, whose logs are independent. The key is never in both, so no element is delivered twice:
 *
 *     1  source        stores a record, as `open`, once no backup pauses moves
 *     2  destination   stores a record, as `open`
 *     3  destination   stores the copy under a private name
 *     4  source        renames the key to a private name if it is unchanged; the record becomes `taken`
 *     5  destination   renames the copy to the key, and deletes the record
 *     6  source        deletes the original and the record
 *
 * If a client has created the key in the destination before step 5, both records become `refused`, the destination's
 * first, and the source renames the original back as soon as the name is free there.
 *
 * Invariant: a private value exists only beside its record. Any replica can settle a record, also while the move still
 * runs: it deletes an `open` one of the source, which fences step 4, continues from any other state, and deletes that
 * of the destination once the source has none. A key in transit shares the fate of a keyspace that is flushed or dropped.
 */
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { partlyDone } from '../../../base/errors/partial.js';
import { parseRecord, type KeyMove } from '../../../kv/move-record.js';
import type { Guard, KeyString } from '../../../kv/types.js';
import { revisionOfRecord } from '../../../replica/control/metadata/records.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { localConsistency } from '../../../replica/routing/supply.js';
import { readOf } from '../keyspace-promises.js';
import { copyOnce, loadIdOf, TRIES, type Route } from './copy.js';
import { PAUSE_MS_MAX } from './move-pause.js';
import { absent, type KeyMoveSide } from './move-side.js';
import { PrivateSide } from './private-side.js';

/** `waiting`: both keyspaces have a new key of the name. `unknown`: another replica has ended the move, either way. */
type Outcome = 'moved' | 'stayed' | 'waiting' | 'unknown';

const SHOWN_KEY_BYTES = 200;
const PAUSE_POLL_MS = 100;

export type SideClass = new (router: Router, keyspace: Keyspace, move: KeyMove) => KeyMoveSide;

/** For a failed cleanup, which a sweep repeats. */
function leaveToSweep(): void {}

/** Ends a move before step 4. Returns false unless both records were still open. */
async function cancel(source: KeyMoveSide, destination: KeyMoveSide): Promise<boolean> {
  return (await source.discard('open')) && (await destination.discard('open'));
}

/** Ends a move whose key is taken. */
async function deliver(source: KeyMoveSide, destination: KeyMoveSide): Promise<Outcome> {
  if (await destination.publish('open')) {
    await source.discard('taken').catch(leaveToSweep);
    return 'moved';
  }
  if ((await destination.refuse()) || (await destination.isIn('refused'))) {
    await source.swap('taken', 'refused');
    await destination.discard('refused').catch(leaveToSweep);
    return await restore(source);
  }
  // A refusal is deleted only after the source has left `taken`. In that state, the copy was thus delivered or has expired.
  return (await source.discard('taken')) ? 'moved' : 'unknown';
}

/** Gives a refused key its name back, unless it has expired. */
async function restore(source: KeyMoveSide): Promise<Outcome> {
  if ((await source.publish('refused')) || (await source.discardExpired())) return 'stayed';
  return (await source.isIn('refused')) ? 'waiting' : 'unknown';
}

/** Step 1. */
async function begin({ checkRights, scheduler }: Route, source: PrivateSide): Promise<void> {
  for (let waitedMs = 0; !(await source.begin()); waitedMs += PAUSE_POLL_MS) {
    if (waitedMs > PAUSE_MS_MAX) throw new KvorumError('busy', 'A backup has paused MOVE');
    await new Promise<void>((resolve) => void scheduler.after(PAUSE_POLL_MS, resolve));
    checkRights();
  }
}

/** Steps 1 to 4. */
async function take(
  route: Route,
  source: PrivateSide,
  destination: PrivateSide,
): Promise<'taken' | 'stayed' | 'changed'> {
  const { key } = route;
  const { value: target } = destination;
  let isOpened = false;
  try {
    const copied = await copyOnce({ ...route, target, isPrivate: true }, async (command, isLast) => {
      // Earlier chunks are reclaimed like any load, and may take longer than a record stays open.
      if (!isLast) return await destination.submit({ ...command, guards: [absent(key)] });
      isOpened = true;
      await begin(route, source);
      await destination.swap(null, 'open');
      return await destination.store(command);
    });
    if (typeof copied === 'number') {
      const isUnchanged: Guard = { key, condition: { kind: 'revision', revision: copied } };
      if (await source.take(isUnchanged)) return 'taken';
    }
    // If a sweep has cancelled the attempt, a refused copy does not show that the destination has the key.
    const isUndisturbed = !isOpened || (await cancel(source, destination));
    return copied === null && isUndisturbed ? 'stayed' : 'changed';
  } catch (error) {
    if (!isOpened) throw error;
    const isTaken = await cancel(source, destination)
      .then(async (isCancelled) => !isCancelled && (await source.isIn('taken')))
      .catch(leaveToSweep);
    if (isTaken === true) return 'taken';
    throw error;
  }
}

function waitingText({ keyspace, move: { key } }: KeyMoveSide): string {
  const remedy = `rename or delete the new ${JSON.stringify(key.slice(0, SHOWN_KEY_BYTES))} to get it back`;
  return `Both databases got a new key of this name during the move. Until the name is free in keyspace ${keyspace.name}, the old value waits: ${remedy}`;
}

export async function move(route: Route): Promise<number> {
  const { from, key, router, to } = route;
  const droppable = [from.name, to.name].filter((name) => router.system?.isCreated(name) === true);
  for (let tries = 0; tries < TRIES; tries++) {
    const attempt: KeyMove = { id: loadIdOf(router), key, from: from.name, to: to.name, droppable };
    const [source, destination] = [new PrivateSide(router, from, attempt), new PrivateSide(router, to, attempt)];
    source.author = destination.author = route.author;
    const taken = await take(route, source, destination);
    if (taken === 'changed') continue;
    if (taken === 'stayed') return 0;
    const outcome = await route
      .outlast(() => deliver(source, destination))
      .catch((error: unknown) => {
        throw partlyDone('The key has left its database, and the cluster will complete the move', toKvorumError(error));
      });
    if (outcome === 'waiting') throw new KvorumError('outcome_unknown', waitingText(source));
    if (outcome === 'unknown')
      throw new KvorumError('outcome_unknown', 'The move stalled, and the cluster has completed or undone it');
    return outcome === 'moved' ? 1 : 0;
  }
  throw new KvorumError('busy', 'The key was changed each time before it could be moved');
}

/** The side of a move in the keyspace `name`; null if that was dropped. Rejects if this replica cannot tell. */
async function sideIn(router: Router, name: string, move: KeyMove, Side: SideClass): Promise<KeyMoveSide | null> {
  if (router.system !== undefined && move.droppable.includes(name)) {
    const revision = await readOf(router.system.group, 'linearizable', {}, (reader) => revisionOfRecord(reader, name));
    if (revision === undefined) return null;
  }
  const keyspace = router.keyspace(name);
  if (keyspace === undefined) throw new KvorumError('unknown_keyspace');
  // A leaderless keyspace takes part in no move, so it has the name of a dropped one.
  return keyspace.can.order ? new Side(router, keyspace, move) : null;
}

/** Continues the move of a record in `keyspace`. Returns a warning while its value waits for the key's name. */
export async function settle(
  router: Router,
  keyspace: Keyspace,
  record: KeyString,
  text: string,
  Side: SideClass,
): Promise<string | null> {
  const parsed = parseRecord(text);
  if (parsed === null) return null;
  const { move, state } = parsed;
  const side = new Side(router, keyspace, move);
  if (side.record !== record || ![move.from, move.to].includes(keyspace.name)) return null;
  if (keyspace.name === move.to) {
    const source = await sideIn(router, move.from, move, Side);
    if (source === null || (await source.isIn(null))) await side.discard(state);
    return null;
  }
  if (state === 'refused') {
    // The wait may be long, and must not append to the log at every sweep.
    const keys = [move.key, side.value];
    const isBlocked = await readOf(
      keyspace,
      localConsistency(keyspace),
      { keys },
      (reader) => reader.has(move.key) && side.hasValue(reader),
    );
    return isBlocked || (await restore(side)) === 'waiting' ? waitingText(side) : null;
  }
  // A dropped destination may have delivered the copy, so the original must not return.
  const destination = state === 'taken' ? await sideIn(router, move.to, move, Side) : null;
  await (destination === null ? side.discard(state) : deliver(side, destination));
  return null;
}
