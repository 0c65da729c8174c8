import { assertDefined } from '../../../../base/assert.js';
import type { Generation } from './generation.js';
import { isExpired, isLive, merge, valueOf, type KeyState, type Value } from './specification.js';
import { NEVER, TYPES, WHOLE, ZERO, type Change } from './updates.js';

export interface BatchKeyOptions {
  readonly nowMs: number;
  readonly isLegacy: boolean;
  /** The deadline of the key's expired item, if the member has that and no merged state. */
  readonly uncollectedMs: number | undefined;
  /** The key with the batch's updates so far. */
  readonly state: () => KeyState;
  readonly append: (generation: string | null, change: Change, deadlineSeen?: number) => void;
  readonly newId: () => string;
}

const CLEAR: Change = { kind: 'clear' };

/** A key during one batch. Directs each change to its generations, by rules 8 to 17 of kv/merged/EXPIRY.md. */
export class BatchKey {
  readonly #options: BatchKeyOptions;
  readonly #before: KeyState;
  /** The open generations, beginning with the target. Null before the first write. */
  open: readonly string[] | null = null;

  constructor(options: BatchKeyOptions) {
    this.#options = options;
    this.#before = options.state();
  }

  /** The value that the batch's next command sees; null if the key is absent or has expired. */
  get value(): Value | null {
    if (this.open === null) return valueOf(this.#before, this.#options.nowMs);
    const open = this.#opened();
    const value = merge(open);
    return value && { ...value, deadline: Math.max(...open.map(({ deadline }) => deadline)) };
  }

  /** Rule 9: clears and closes the open generations. */
  clear(): void {
    const open = this.open ?? this.#begin();
    for (const id of this.#options.isLegacy ? [ZERO] : open) this.#options.append(id, CLEAR);
    this.open = [];
  }

  /** Makes the DEL of a string the last SET. */
  unset(): void {
    this.#options.append(null, { kind: 'set', type: 'string', value: null });
  }

  /** Rule 9: replaces the open generations with a new one. */
  create(changes: readonly Change[] = [], deadline = NEVER): void {
    this.clear();
    this.open = [this.#options.isLegacy ? ZERO : this.#options.newId()];
    for (const change of changes) this.#direct(change, deadline);
  }

  /** Rule 10: makes a change that builds on the value. */
  write(change: Change): void {
    this.#direct(change, this.#prepare());
  }

  /** Rule 10: replaces the value, and keeps the target with its deadline. */
  overwrite(change: Change): void {
    const deadline = this.#prepare();
    const [target = ZERO, ...others] = this.open ?? [];
    for (const id of others) this.#options.append(id, CLEAR);
    this.open = [target];
    this.#direct({ kind: 'clear', types: TYPES }, deadline);
    this.#direct(change, deadline);
  }

  /** Rule 10: adds elements to the target's sketches. */
  raise(elements: readonly string[]): void {
    const deadline = this.#prepare();
    const { sketches } = assertDefined(
      this.#opened().find(({ id }) => id === this.open?.[0]),
      'the target is shown',
    );
    this.#direct({ kind: 'count', type: 'hyperloglog', elements, sketches }, deadline);
  }

  /** Rule 13. Returns false if no generation has expired in the range. */
  settle(fromMs: number, toMs: number): boolean {
    const untilMs = Math.min(toMs, this.#options.nowMs);
    const expired = this.#before.generations.filter((each) => isExpired(each, untilMs) && each.deadline > fromMs);
    for (const { id } of expired) if (this.open?.includes(id) !== true) this.#options.append(id, CLEAR);
    return expired.length > 0;
  }

  #opened(): readonly Generation[] {
    return this.#options.state().generations.filter(({ id }) => this.open?.includes(id));
  }

  /** Rules 8, 16 and 17: the first write. Returns the live generations. */
  #begin(): readonly string[] {
    const { append, isLegacy, nowMs, state, uncollectedMs } = this.#options;
    const { generations, items } = state();
    const uncollected = items.find(({ deadline }) => deadline === uncollectedMs);
    for (const { deadline, hasSetDeadline, id, types } of isLegacy ? [] : generations) {
      if (types.length === 0) append(id, CLEAR);
      else if (id === ZERO && deadline <= nowMs && hasSetDeadline) append(id, { kind: 'deadline', deadline });
    }
    if (items.some(({ deadline }) => deadline > nowMs)) append(null, { kind: 'item', value: null, deadline: NEVER });
    else if (uncollected !== undefined) this.#adopt(uncollected);
    return generations.filter((each) => isLive(each, nowMs)).map(({ id }) => id);
  }

  #adopt({ deadline, elements, rank = 0 }: Value): void {
    this.#options.append(ZERO, CLEAR);
    this.#options.append(ZERO, { kind: 'set', type: 'string', value: elements.get(WHOLE) ?? '', rank }, deadline);
  }

  /** Gives the key a target, and returns the key's deadline. */
  #prepare(): number {
    const { value } = this;
    if (value === null) this.create();
    else if (value.rank !== undefined) {
      this.clear();
      this.#adopt(value);
      this.open = [ZERO];
    } else if (this.open === null) this.#openShown(value);
    return value?.deadline ?? NEVER;
  }

  #openShown({ deadline, type }: Value): void {
    const { append } = this.#options;
    this.open = this.#begin();
    const live = this.#opened();
    const shown = live.filter(({ types }) => types.includes(type));
    for (const each of live) if (!shown.includes(each)) append(each.id, CLEAR);
    for (const { id, lapsed, types } of shown) {
      if (lapsed.length > 0) append(id, { kind: 'lapse', taken: lapsed });
      if (types.length > 1) append(id, { kind: 'clear', types: types.slice(1) });
    }
    const highest = shown.filter((each) => each.deadline === deadline);
    this.open = [...new Set([...highest, ...shown])].map(({ id }) => id);
  }

  #direct(change: Change, deadlineSeen: number): void {
    const { append, nowMs } = this.#options;
    const [target = ZERO, ...others] = this.open ?? [];
    append(target, change, deadlineSeen);
    for (const id of others) {
      if (change.kind === 'assign') append(id, { kind: 'remove', type: change.type, element: change.element });
      else if (change.kind === 'remove' || change.kind === 'deadline') append(id, change, deadlineSeen);
    }
    if ('deadline' in change && change.deadline <= nowMs) this.open = [];
  }
}
