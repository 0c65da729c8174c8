/**
 * The repair of merged keys that differ between members with equal version vectors (rule G7). The items of a scrub are then
 *
 *   byte format 3 | varint length | the piece of the dotted state | the piece of the merged state (pieces.ts)
 */
import { compareTimestamps, type Vector } from '../../base/dot.js';
import { ByteWriter } from '../byte-writer.js';
import type { DottedState } from '../dotted/state.js';
import { GENERATIONS_LEVEL } from '../feature-level.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import type { KeyDraft } from './draft.js';
import { readBytes, writeBytes } from './fields.js';
import type { Generation } from './generation.js';
import type { GenerationDraft } from './generation-draft.js';
import { generation0Of, isEmptyKey, latestWrite, valueBytesOf, type MergedKey } from './key.js';
import { levelOfPiece, MergedPieceWriter, PieceChecker, readPiece, sendKey } from './pieces.js';
import { recordsOf } from './pinned-keys.js';
import type { MergedState } from './state.js';

const FORMAT = 3;
/** The merged keys of one message. A larger key is left out, and its mismatch is reported until the copy is rebuilt. */
const BYTES_MAX = 4 * 1024 * 1024;
/** The size up to which empty keys are added. They are in no leaf, so any of them may be the one that the peer lacks. */
const EMPTY_KEYS_BYTES = 256 * 1024;

/** Adds the merged keys in the `wanted` leaves to the piece of the dotted state. It scans every key. */
export function withKeysOfLeaves(
  plain: Uint8Array,
  state: MergedState,
  { leaves }: DottedState,
  wanted: readonly number[],
): Uint8Array {
  const piece = new MergedPieceWriter(state.hasGenerations);
  for (const [key, stored] of recordsOf(state.keys, valueBytesOf)) {
    state.elements.onStep();
    const isWanted = isEmptyKey(stored)
      ? piece.bytes < EMPTY_KEYS_BYTES
      : wanted.includes(leaves.leafOf(state.hashedVersion(stored)));
    if (isWanted && writeKey(new MergedPieceWriter(state.hasGenerations), state, key, stored, BYTES_MAX - piece.bytes))
      writeKey(piece, state, key, stored, Infinity);
  }
  const [writer, merged] = [new ByteWriter(), piece.take()];
  writer.byte(FORMAT);
  writeBytes(writer, plain);
  writer.bytes(merged, 0, merged.length);
  return writer.take();
}

/** Writes a key with its elements. Returns false, and stops, when the piece exceeds `bytesMax`. */
function writeKey(
  piece: MergedPieceWriter,
  state: MergedState,
  key: KeyString,
  stored: MergedKey,
  bytesMax: number,
): boolean {
  const steps = sendKey(() => piece, state.elements, key, stored);
  while (steps.next().done !== true) if (piece.bytes > bytesMax) return false;
  return piece.bytes <= bytesMax;
}

/** Splits the items of a scrub. Throws `checkpoint_corrupt`. */
export function piecesOfLeaves(items: Uint8Array): { readonly plain: Uint8Array; readonly merged: Uint8Array | null } {
  if (items[0] !== FORMAT) return { plain: items, merged: null };
  return decodeRecord('keys of another member', items, (reader) => {
    reader.byte();
    return { plain: readBytes(reader), merged: items.subarray(reader.at) };
  });
}

/**
 * Replaces the keys of which the peer has a later write, and returns their number. A join would not do: both vectors cover
 * the missing write, so it would count as removed. An absent key stays so if its tombstone may have been dropped.
 */
export function repairKeys(
  state: MergedState,
  piece: Uint8Array,
  { collectedTo, vector }: { readonly collectedTo: number; readonly vector: Vector },
): number {
  readPiece(piece, new PieceChecker());
  const droppedTo = Math.min(collectedTo, state.settled.counter);
  const repaired = new Set<KeyString>();
  const sides = { mine: new Map(), theirs: vector };
  let draft: KeyDraft | null = null;
  let generation: GenerationDraft | undefined;
  const onGeneration = (theirs: Generation): void => {
    generation = draft?.generation(theirs.id);
    generation?.join(theirs, sides);
  };
  readPiece(piece, {
    onSettled: () => undefined,
    onCuts: () => undefined,
    onKey(key, theirs) {
      const [mine, latest] = [state.keys.peek(key), latestWrite(theirs)];
      const isBehind = mine === null ? latest.counter > droppedTo : compareTimestamps(latest, latestWrite(mine)) > 0;
      draft = isBehind ? state.draft(key) : null;
      if (isBehind) repaired.add(key);
      draft?.erase();
      draft?.join(theirs, sides);
      onGeneration(generation0Of(theirs));
    },
    onGeneration,
    onElement(type, member, register) {
      const collection = generation?.collection(type);
      collection?.replace(member, collection.registerOf(member), register);
    },
  });
  if (repaired.size === 0) return 0;
  state.hasGenerations ||= levelOfPiece(piece) >= GENERATIONS_LEVEL;
  state.commit();
  state.onCommand?.(repaired, null);
  return repaired.size;
}
