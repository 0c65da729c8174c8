/** The writes of an undo and of a rewind at one replica (transfer/revert/DESIGN.md). */
import { hash } from 'node:crypto';
import type { Author } from '../base/author.js';
import { isKvorumError, KvorumError } from '../base/errors/error.js';
import { slotTagOf } from '../base/hash-slot.js';
import { LIMITS } from '../base/limits.js';
import { valueOf } from '../commands/arguments.js';
import { budgetRefusal } from '../commands/budget.js';
import { loadCall } from '../commands/chunks.js';
import { isUnmet } from '../commands/private-calls.js';
import { isError } from '../commands/replies.js';
import { withStringsJoined } from '../commands/restored-strings.js';
import { CHUNKS_LOST, REVISION_CHECK, REWIND_HOLD } from '../commands/revert-calls.js';
import { ADD, additionArguments, PATCH, patchArguments, type Addition } from '../commands/undo-calls.js';
import { isWhole } from '../kv/collections/chunk.js';
import { ELEMENT_UNDO_LEVEL, REWIND_LEVEL } from '../kv/feature-level.js';
import { PRIVATE } from '../kv/private-records.js';
import type { CallRequest, Command, KeyString } from '../kv/types.js';
import type { Keyspace, Router, WriteOptions } from '../replica/router.js';
import { CollectionLoad, collectionsRefusal, loadOutcomeOf, stagingKey } from '../replica/routing/collection-load.js';
import type { BackupItem } from '../transfer/backup/format/items.js';
import type { Outcome, Unit, WriteMode } from '../transfer/revert/target.js';
import { requestOf } from './resp/across/move-side.js';
import { submitted } from './resp/keyspace-promises.js';

/** The errors of a unit that no repetition would get past. */
const REFUSED: Readonly<Record<string, Outcome>> = {
  crosses_partitions: 'apart',
  request_too_large: 'too_large',
  too_many_operations: 'too_large',
};

/** Each collection of a run has a load id of its own, the same in every request. */
function loadIdOf(load: number, key: KeyString): number {
  return hash('sha1', `${load} ${key}`, 'buffer').readUIntBE(0, 6) || 1;
}

function hasElements({ additions, patches }: Unit): boolean {
  return additions.length + patches.length > 0;
}

function keyOf({ additions, deleted, items, moves, patches }: Unit): KeyString {
  return (items[0] ?? deleted[0] ?? patches[0] ?? additions[0])?.key ?? moves[0] ?? '';
}

function supersededError(): KvorumError {
  return new KvorumError('rewind_superseded', 'Another command has taken over this rewind, or has ended it');
}

/** Rejects with the first error once every write has ended, so that a repetition overtakes none of them. */
async function allEnded<Result>(writes: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(writes);
  return await Promise.all(writes);
}

export class RevertWrites {
  readonly #router: Router;
  readonly #keyspace: Keyspace;
  readonly #mode: WriteMode;
  readonly #author: Author | undefined;

  constructor(router: Router, keyspace: Keyspace, mode: WriteMode, author: Author | undefined) {
    this.#router = router;
    this.#keyspace = keyspace;
    this.#mode = mode;
    this.#author = author;
  }

  /** The units of a rewind have one key each, and those of one partition share a command. */
  async run(units: readonly Unit[]): Promise<readonly Outcome[]> {
    const { can, name, partitions } = this.#keyspace;
    const { rewindId } = this.#mode;
    const isMove = (record: string): boolean => record.startsWith(PRIVATE.move) || record.startsWith(PRIVATE.value);
    if (
      units.some(
        (unit) =>
          keyOf(unit) === '' ||
          !unit.moves.every(isMove) ||
          (rewindId === 0 ? unit.moves.length > 0 : hasElements(unit)),
      )
    )
      throw new KvorumError('bad_request', 'A unit is empty, or has a part that its command may not write');
    // The command has seen the level at another replica.
    if ((this.#router.featureLevel?.current ?? Infinity) < ELEMENT_UNDO_LEVEL && units.some(hasElements))
      throw new KvorumError('busy', `An undo of elements needs feature level ${ELEMENT_UNDO_LEVEL}`);
    if (rewindId === 0 && !can.order)
      throw new KvorumError('unsupported_by_engine', `Keyspace ${name} has no leader, and so no conditional write`);
    if (rewindId === 0) return await allEnded(units.map((unit) => this.#submit(this.#checksOf(unit), [unit])));
    const { id = 0, endedMs = null } = this.#router.system?.rewind ?? {};
    if (id > rewindId || (id === rewindId && endedMs !== null)) throw supersededError();
    if (!can.order) return await allEnded(units.map((unit) => this.#writeLeaderless(unit)));
    const partitionOf = (unit: Unit): number => partitions?.of(keyOf(unit)) ?? 0;
    const numbers = units.map(partitionOf);
    const held = [...new Set(numbers)].map(async (partition) => {
      const own = units.filter((_, at) => numbers[at] === partition);
      const hold = requestOf([REWIND_HOLD, keyOf(own[0] as Unit), String(rewindId)]);
      const outcome = await this.#submit([hold], own);
      // A new leader may have yet to close the partition again, and a split may have divided the units.
      if (outcome === 'changed' || outcome === 'apart') throw new KvorumError('busy', `${name} is not closed yet`);
      return [partition, outcome] as const;
    });
    const outcomes = new Map(await allEnded(held));
    return numbers.map((partition) => outcomes.get(partition) as Outcome);
  }

  #checksOf({ deleted, items }: Unit): readonly CallRequest[] {
    const replaced = [...items.filter(({ chunk }) => chunk?.isLast !== false), ...deleted];
    return replaced.map(({ key, revision }) => requestOf([REVISION_CHECK, key, String(revision)]));
  }

  #callOf({ chunk, key, values: [value] }: BackupItem): CallRequest {
    if (chunk === undefined)
      return requestOf([
        'revert.put',
        key,
        valueOf(value as NonNullable<typeof value>),
        String(value?.expiresAtMs ?? 0),
      ]);
    const id = loadIdOf(this.#mode.load, key);
    const staging = isWhole(chunk) ? key : stagingKey(key, id, this.#router.configOf(this.#keyspace.name)?.hashSeed);
    return { ...loadCall({ key, staging, id, replaces: true }, chunk), name: 'revert.load' };
  }

  /** All undos give a counter the same mark. */
  #addCall(addition: Addition): CallRequest {
    const { key, name } = addition;
    const id = hash('sha1', JSON.stringify([key, name]), 'base64url');
    const tag = slotTagOf(key, this.#router.configOf(this.#keyspace.name)?.hashSeed);
    return requestOf([ADD, ...additionArguments(addition), id + tag]);
  }

  async #submit(checks: readonly CallRequest[], units: readonly Unit[]): Promise<Outcome> {
    const writes = units.flatMap(({ additions, deleted, items, moves, patches }) => [
      ...patches.map((patch) => ({ name: PATCH, args: patchArguments(patch) })),
      ...additions.map((addition) => this.#addCall(addition)),
      ...deleted.map(({ key }) => requestOf(['del', key])),
      ...items.map((item) => this.#callOf(item)),
      ...moves.map((record) => requestOf(['private.del', record])),
    ]);
    // The keyspace has taken these keys and values before, whatever its limits are now.
    const limits = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
    const level = units.some(hasElements) ? ELEMENT_UNDO_LEVEL : REWIND_LEVEL;
    const command = { operations: [], calls: { list: [...checks, ...writes], ...limits, level } };
    try {
      const joined = { ...command, calls: withStringsJoined(command.calls, this.#router.featureLevel?.current) };
      const { replies = [] } = await submitted(this.#keyspace, joined, { ignoresBound: true }, this.#author);
      const failure = replies.find(isError);
      if (failure === undefined) return 'done';
      if (isUnmet(failure)) return 'changed';
      if (failure.error === CHUNKS_LOST.error) return 'lost';
      if (budgetRefusal(replies) !== null) return 'too_large';
      throw new KvorumError('command_failed', failure.error);
    } catch (error) {
      const outcome = isKvorumError(error) ? REFUSED[error.code] : undefined;
      if (outcome === undefined) throw error;
      return outcome;
    }
  }

  /** Every member gets each write before the next, so that a repetition at another replica replaces what the first attempt has written. */
  async #writeLeaderless({ deleted, items }: Unit): Promise<Outcome> {
    const keyspace = this.#keyspace;
    const base: WriteOptions = { level: 'all', rewindId: this.#mode.rewindId };
    const hasSiblings = keyspace.leaderless?.conflicts === 'siblings';
    const write = (command: Command, replaces: boolean): ReturnType<typeof submitted> =>
      submitted(keyspace, command, replaces && hasSiblings ? { ...base, replacesAll: true } : base, this.#author);
    for (const { key } of deleted) await write({ operations: [{ op: 'delete', key }] }, true);
    for (const { chunk, key, values } of items) {
      for (const [at, value] of (hasSiblings ? values.toReversed() : values.slice(0, 1)).entries()) {
        const { expiresAtMs } = value;
        const put = { op: 'put', key, value: valueOf(value), ...(expiresAtMs !== null && { expiresAtMs }) } as const;
        await write({ operations: [put] }, at === 0);
      }
      if (chunk === undefined) continue;
      const refusal = collectionsRefusal(keyspace, [chunk]);
      if (refusal !== null) throw refusal;
      const load = new CollectionLoad(this.#router, keyspace, {
        key,
        id: loadIdOf(this.#mode.load, key),
        replaces: true,
      });
      const result = await write(load.commandOf(chunk), false);
      if (budgetRefusal(result.replies ?? []) !== null) return 'too_large';
      const outcome = loadOutcomeOf(result, 'a collection');
      if (outcome === 'expired') await write({ operations: [{ op: 'delete', key }] }, true);
      if (!(outcome instanceof KvorumError)) continue;
      if (outcome.code === 'collection_incomplete') return 'lost';
      throw outcome;
    }
    return 'done';
  }
}
