/** Sends the units of an undo or a rewind in requests of bounded size. */
import type { BackupItem } from '../backup/format/items.js';
import type { Outcome, RevertTarget, Unit, WriteMode } from './target.js';
import { bytesOf } from './values.js';

/** A request is about one log entry, which a leader runs in a few milliseconds. */
const REQUEST = { bytes: 256 * 1024, units: 500 } as const;
const REQUESTS_AT_ONCE = 4;

export function unitOf(parts: Partial<Unit>): Unit {
  return { items: [], deleted: [], moves: [], ...parts };
}

function bytesOfUnit({ deleted, items }: Unit): number {
  return items.reduce((sum, item) => sum + bytesOf(item), 0) + deleted.reduce((sum, { key }) => sum + key.length, 0);
}

/** Units may take effect in any order, so no two of them may have the same key. */
export class UnitSender {
  readonly #cluster: Pick<RevertTarget, 'write'>;
  readonly #keyspace: string;
  readonly #mode: WriteMode;
  readonly #sending: Promise<void>[] = [];
  #queued: (readonly [Unit, (outcome: Outcome) => void])[] = [];
  #bytes = 0;

  constructor(cluster: Pick<RevertTarget, 'write'>, keyspace: string, mode: WriteMode) {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
    this.#mode = mode;
  }

  /** Resolves when further units may be added. Rejects with the error of an earlier request. */
  async add(unit: Unit, onOutcome: (outcome: Outcome) => void): Promise<void> {
    const bytes = bytesOfUnit(unit);
    if (this.#bytes + bytes > REQUEST.bytes || this.#queued.length >= REQUEST.units) this.#send();
    this.#queued.push([unit, onOutcome]);
    this.#bytes += bytes;
    if (this.#sending.length >= REQUESTS_AT_ONCE) await this.#sending.shift();
  }

  #send(): void {
    const queued = this.#queued;
    if (queued.length === 0) return;
    [this.#queued, this.#bytes] = [[], 0];
    const sent = this.#cluster
      .write(
        this.#keyspace,
        queued.map(([unit]) => unit),
        this.#mode,
      )
      .then((outcomes) => queued.forEach(([, onOutcome], at) => onOutcome(outcomes[at] as Outcome)));
    sent.catch(() => undefined); // `add` or `finish` reports it.
    this.#sending.push(sent);
  }

  /** Sends one item at once, as the chunks of a collection need, since they must arrive in order. */
  async sendNow(item: BackupItem): Promise<Outcome> {
    const [outcome] = await this.#cluster.write(this.#keyspace, [unitOf({ items: [item] })], this.#mode);
    return outcome as Outcome;
  }

  /** Sends all but the last item of a key, which leaves the key as it is. Resolves to the last one; null if the staging was lost. */
  async stage(items: Iterable<BackupItem>): Promise<BackupItem | null> {
    for (const item of items) {
      if (item.chunk?.isLast !== false) return item;
      if ((await this.sendNow(item)) !== 'done') break;
    }
    return null;
  }

  async finish(): Promise<void> {
    this.#send();
    await Promise.all(this.#sending.splice(0));
  }
}
