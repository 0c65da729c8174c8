import type { OriginId } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import { HEAP } from '../../kv/collections/meter.js';
import { CutWriter } from '../../kv/merged/cuts.js';
import { scopeOf, type Effect } from '../../kv/merged/effects.js';
import { NO_BYTES } from '../../kv/merged/fields.js';
import type { Generation, RegisterPart } from '../../kv/merged/generation.js';
import type { GenerationId } from '../../kv/merged/generation-id.js';
import type { Share } from '../../kv/merged/register.js';
import type { MergedState } from '../../kv/merged/state.js';
import type { KeyString } from '../../kv/types.js';
import { Budget, UNLIMITED } from '../budget.js';

/** The size at which the cuts of a clear continue in another effect, since each becomes one checkpoint record. */
const CUTS_BYTES = 64 * 1024;
/** Upper estimates for an effect besides its key, member and value. */
const EFFECT = { bytes: 20, heapBytes: 120 } as const;
/** The heap of the arrays for an effect's member and value, which hold up to 64 bytes on the heap. */
const ARRAYS_HEAP_BYTES = 2 * (HEAP.bytes + 64);

const cuts = new CutWriter();

/** The generations that a batch has open for a key (kv/merged/EXPIRY.md), the target first. */
interface Opened {
  readonly ids: readonly GenerationId[];
  /** The position of the next effect at the time, by which a rollback restores `before`. */
  readonly at: number;
  readonly key: KeyString;
  readonly before: Opened | undefined;
}

/** The effects of one batch, with their limits and savepoints. */
export class EffectList {
  /** The budget of the running command. */
  budget = new Budget(UNLIMITED);
  /** The size of the running command's effects. */
  bytes = 0;
  readonly all: Effect[] = [];
  readonly #state: MergedState;
  readonly #origin: OriginId;
  readonly #opened = new Map<KeyString, Opened | undefined>();
  readonly #openings: Opened[] = [];
  /** The position of the running command's first effect. */
  #first = 0;
  #key = '';

  constructor(state: MergedState, origin: OriginId) {
    this.#state = state;
    this.#origin = origin;
  }

  get savepoint(): number {
    return this.all.length;
  }

  /** Drops the effects since a savepoint, by default all of the running command. */
  rollBack(savepoint = this.#first): void {
    this.all.length = savepoint;
    if (cuts.bytes > 0) cuts.take();
    const undone = this.#openings.splice(this.#openings.findLastIndex(({ at }) => at < savepoint) + 1);
    for (const { before, key } of undone.reverse()) this.#opened.set(key, before);
  }

  /** Ends a command, and returns its effects. */
  take(): readonly Effect[] {
    const effects = this.all.slice(this.#first);
    this.#first = this.all.length;
    this.bytes = 0;
    return effects;
  }

  add(effect: Exclude<Effect, { kind: 'settle' }>, bytes = 0): void {
    const { key } = effect;
    this.all.push(effect);
    this.bytes += EFFECT.bytes + bytes + (key === this.#key ? 0 : (this.#key = key).length);
    this.budget.retain(EFFECT.heapBytes + (bytes > 0 ? ARRAYS_HEAP_BYTES : 0));
    if (this.bytes <= LIMITS.commandBytes) return;
    const advice =
      effect.kind === 'cut' ? 'Remove the incremented elements in several requests, or let the key expire' : undefined;
    this.budget.refuse(`its changes have more than the ${LIMITS.commandBytes / 2 ** 20} MiB of one log entry`, advice);
  }

  /** Undefined until the batch has opened the key. */
  openedOf(key: KeyString): readonly GenerationId[] | undefined {
    return this.#opened.get(key)?.ids;
  }

  /** Must precede an effect of the same call, with which a rollback then undoes it. */
  setOpened(key: KeyString, ids: readonly GenerationId[]): void {
    const opened = { ids, at: this.savepoint, key, before: this.#opened.get(key) };
    this.#opened.set(key, opened);
    this.#openings.push(opened);
    this.budget.retain(EFFECT.heapBytes);
  }

  /** Adds the cuts of a clear. */
  cutAll(key: KeyString, generation: Generation, scope: number): void {
    const { collections, id } = generation;
    if ((scope & scopeOf('string')) !== 0) this.cut(key, id, 'string', NO_BYTES, generation.shares);
    for (const each of collections) {
      if (!each.hasCounters || (scope & scopeOf(each.type)) === 0) continue;
      for (const [member, { shares }] of this.#state.open(key, each).entries())
        this.cut(key, id, each.type, member, shares);
    }
    this.endCuts(key);
  }

  /** Only a share that may grow concurrently needs a cut. */
  cut(key: KeyString, id: GenerationId, part: RegisterPart, member: Uint8Array, shares: readonly Share[]): void {
    if (shares.length === 0) return;
    const { settledOrigins } = this.#state;
    const open = shares.filter(({ stamp: { origin } }) => origin !== this.#origin && !settledOrigins.has(origin));
    if (open.length > 0) cuts.add(id, part, member, open);
    if (cuts.bytes >= CUTS_BYTES) this.endCuts(key);
  }

  endCuts(key: KeyString): void {
    const { bytes } = cuts;
    if (bytes > 0) this.add({ kind: 'cut', key, cuts: cuts.take() }, bytes);
  }
}
