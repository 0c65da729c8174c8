/** Judges whether a group of an undo can be written, and writes it: as one unit, or with a MOVE as one in each keyspace. */
import type { Addition, Patch } from '../../commands/undo-calls.js';
import type { KeyString } from '../../kv/types.js';
import type { BackupItem } from '../backup/format/items.js';
import type { Outcome, RevertTarget, Unit } from './target.js';
import type { Obstacle } from './undo-ledger.js';
import { bytesOfElement, type Difference, type Group } from './undo-plan.js';
import { UnitSender, unitOf } from './unit-sender.js';
import { bytesOf, itemsOf } from './values.js';

/** One unit is one request, which holds 16 MiB. The leader keeps about a kilobyte for each key or element while it runs the unit. */
const UNIT = { bytes: 12 * 1024 * 1024, parts: 100_000 } as const;

export function* differencesOf(group: Group): Generator<Difference, void, undefined> {
  for (const part of group.parts()) if ('entry' in part) yield part;
}

/** True if the undo deletes the key, as a whole or with all its elements. */
export function isDeletion({ counter, entry, former, name }: Difference): boolean {
  return counter === null && former === null && (name === null || (entry.isCreated && entry.obstacle === null));
}

function bytesOfDifference(difference: Difference): number {
  const { entry, former, name } = difference;
  if (name !== null) return bytesOfElement(difference);
  return former !== null && 'values' in former ? bytesOf(former) : entry.key.length;
}

/** The obstacle is that of the differences which have none of their own. */
export function verdictOn(
  group: Group,
): { readonly differences: readonly Difference[] } | { readonly obstacle: Obstacle } {
  const [differences, partitions] = [[] as Difference[], new Map<string, Difference['partition']>()];
  let [bytes, bar] = [0, null as Obstacle | null];
  for (const part of group.parts()) {
    if (!('entry' in part)) bar ??= part;
    else {
      const [{ keyspace }, { partition }] = [part.entry, part];
      if (bar !== null || part.obstacle !== null) return { obstacle: bar ?? { reason: 'transaction' } };
      if ((partitions.get(keyspace) ?? partition) !== partition) return { obstacle: { reason: 'apart' } };
      partitions.set(keyspace, partition);
      bytes += bytesOfDifference(part);
      if (differences.push(part) > UNIT.parts || bytes > UNIT.bytes) return { obstacle: { reason: 'too_large' } };
    }
  }
  return { differences };
}

export class UndoWriter {
  readonly #cluster: Pick<RevertTarget, 'write'>;
  readonly #load: number;
  readonly #replayedMs: number;
  readonly #senders = new Map<string, UnitSender>();

  /** `load` is a random number, and the plan has every write up to `replayedMs`. */
  constructor(cluster: Pick<RevertTarget, 'write'>, load: number, replayedMs: number) {
    this.#cluster = cluster;
    this.#load = load;
    this.#replayedMs = replayedMs;
  }

  /** Resolves when further groups may be written. `onOutcome` gets each unit's outcome by the end of `finish`. */
  async write(
    differences: readonly Difference[],
    onOutcome: (outcome: Outcome, written: readonly Difference[]) => void,
  ): Promise<void> {
    const keyspaces = new Set(differences.map(({ entry }) => entry.keyspace));
    const parts = [...keyspaces].map((keyspace) => differences.filter(({ entry }) => entry.keyspace === keyspace));
    // A moved key returns to its source before it leaves its destination, so that an interruption cannot lose it.
    const isSource = (part: readonly Difference[]): number =>
      Number(part.some(({ entry }) => entry.isMovedOut === true));
    await this.#writeInOrder(
      parts.length > 1 ? parts.sort((one, other) => isSource(other) - isSource(one)) : parts,
      onOutcome,
    );
  }

  async #writeInOrder(
    parts: readonly (readonly Difference[])[],
    onOutcome: Parameters<UndoWriter['write']>[1],
  ): Promise<void> {
    for (const part of parts) {
      const sender = this.#senderOf((part[0] as Difference).entry.keyspace);
      const unit = await this.#staged(part, sender);
      if (typeof unit === 'string') return onOutcome(unit, part);
      if (part === parts.at(-1)) return await sender.add(unit, (outcome) => onOutcome(outcome, part));
      let isDone = false as boolean;
      await sender.add(unit, (outcome) => {
        isDone = outcome === 'done';
        onOutcome(outcome, part);
      });
      await sender.finish();
      if (!isDone) return;
    }
  }

  #senderOf(keyspace: string): UnitSender {
    const sender =
      this.#senders.get(keyspace) ?? new UnitSender(this.#cluster, keyspace, { rewindId: 0, load: this.#load });
    this.#senders.set(keyspace, sender);
    return sender;
  }

  /** Stages the large collections, and returns the unit that makes all changes. */
  async #staged(differences: readonly Difference[], sender: UnitSender): Promise<Unit | Outcome> {
    const [items, deleted, additions] = [[] as BackupItem[], [] as Unit['deleted'][number][], [] as Addition[]];
    const patches = new Map<KeyString, Patch & { readonly elements: Patch['elements'][number][] }>();
    let bytes = 0;
    for (const difference of differences) {
      const [{ counter }, { key }] = [difference, difference.entry];
      if (counter !== null) {
        const [{ amount, first, last }, type] = [
          counter,
          difference.name === null ? ('string' as const) : difference.type,
        ];
        const name = difference.name ?? '';
        additions.push({ key, type, name, amount: -(amount ?? 0n), first, last, absentAtMs: this.#replayedMs });
      } else if (difference.name !== null) {
        const { createdUntilMs, former, name, present, type } = difference;
        if (!patches.has(key)) patches.set(key, { key, type, createdUntilMs, elements: [] });
        patches.get(key)?.elements.push([name, present, former]);
      } else if (difference.former === null) deleted.push({ key, revision: difference.revision });
      else {
        const last = await sender.stage(itemsOf(difference.former, difference.revision));
        if (last === null) return 'lost';
        if ((bytes += bytesOf(last)) > UNIT.bytes) return 'too_large';
        items.push(last);
      }
    }
    return unitOf({ items, deleted, additions, patches: [...patches.values()] });
  }

  async finish(): Promise<void> {
    await Promise.all([...this.#senders.values()].map((sender) => sender.finish()));
  }
}
