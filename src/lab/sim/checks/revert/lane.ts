import type { Rewind } from '../../../../replica/system-control.js';
import { Violation } from '../../world/types.js';
import type { Order } from '../archive/histories.js';
import { differenceOf, type Values } from './values.js';

/** The keys of a lane after a committed entry. */
export interface LaneState {
  readonly values: Values;
  /** The revisions of the locks, which `values` leaves out. */
  readonly locks: readonly number[];
  readonly rewindId: number;
  readonly isClosed: boolean;
  /** How the entry stands to a cluster time. */
  readonly orderTo: (atMs: number) => Order;
}

/** Begins the name of a key that only a rewind may give an earlier value. */
export const SHOP = 'shop:';

/** Every committed state of the keys with one hash tag, across splits. It checks each rewind at the entry that ends it. */
export class Lane {
  readonly states: LaneState[] = [
    { values: new Map(), locks: [], rewindId: 0, isClosed: false, orderTo: () => 'before' },
  ];
  /** The rewinds that were compared with the past. */
  compared = 0;
  readonly #tag: string;
  readonly #rewinds: ReadonlyMap<number, Rewind>;
  /** The states that have only existed inside a rewind. */
  readonly #halves = new Set<LaneState>();
  /** Each key with each text that it has had. */
  readonly #known = new Set<string>();
  /** The state that the running rewind has found. */
  #abandoned = this.last;
  /** The abandoned states, by the times at which their rewinds have said that the archive has them. */
  readonly #abandonedAt = new Map<number, LaneState>();
  #highestLock = 0;

  constructor(tag: string, rewinds: ReadonlyMap<number, Rewind>) {
    this.#tag = tag;
    this.#rewinds = rewinds;
  }

  get last(): LaneState {
    return this.states.at(-1) as LaneState;
  }

  /** Throws Violation. */
  add(state: LaneState): void {
    const before = this.last;
    if (before.isClosed && (!state.isClosed || state.rewindId !== before.rewindId)) this.#end(before, state);
    const isInside = before.isClosed && state.isClosed;
    if (isInside) this.#halves.add(state);
    else this.#abandoned = state;
    for (const [key, text] of state.values) {
      if (before.values.get(key) === text) continue;
      const isOld = this.#known.has(`${key} ${text}`);
      if (isInside && !isOld)
        throw new Violation('rewind-closes', `${key} gets ${text} while rewind ${state.rewindId} has closed it`);
      if (!isInside && isOld && key.includes(SHOP))
        throw new Violation('rewind-ends', `${key} gets its earlier value ${text} outside a rewind`);
      this.#known.add(`${key} ${text}`);
    }
    for (const token of state.locks.filter((each) => !before.locks.includes(each))) {
      if (isInside || token <= this.#highestLock)
        throw new Violation('fencing-tokens-rise', `${this.#tag} gets lock ${token} after ${this.#highestLock}`);
      this.#highestLock = token;
    }
    this.states.push(state);
  }

  /** Judges the last state of a rewind, unless another command has taken over. */
  #end(last: LaneState, next: LaneState): void {
    const rewind = this.#rewinds.get(last.rewindId);
    const { abandonedMs = null, atMs = 0, endedMs = null, prefix = '' } = rewind ?? {};
    if (next.isClosed && endedMs === null) return;
    if (abandonedMs !== null) this.#abandonedAt.set(abandonedMs, this.#abandoned);
    const isRewound = abandonedMs !== null && this.#tag.startsWith(prefix);
    const allowed = isRewound ? this.#statesAt(atMs) : [this.#abandoned];
    const differences = allowed.map(({ values }) => differenceOf(last.values, values));
    if (!differences.includes(null)) {
      const what = isRewound ? `to ${atMs}` : `which must leave ${this.#tag} as it is`;
      throw new Violation(
        'rewind-exact',
        `after rewind ${last.rewindId} ${what}, ${[...new Set(differences)].join(', or ')}`,
      );
    }
    this.compared += Number(isRewound);
    this.#halves.delete(last);
    this.#abandoned = last;
  }

  /** The states that the lane may have had at a cluster time, which is as sharp as the replicas' clocks agree. */
  #statesAt(atMs: number): readonly LaneState[] {
    const abandoned = this.#abandonedAt.get(atMs);
    if (abandoned !== undefined) return [abandoned];
    const orders = this.states.map(({ orderTo }) => orderTo(atMs));
    const end = orders.includes('after') ? orders.indexOf('after') : orders.length;
    const first = Math.min(orders.lastIndexOf('before'), end - 1);
    return this.states.slice(first, end).filter((state) => !this.#halves.has(state));
  }

  /** Throws Violation if the strings that one command has read have stood together only inside a rewind. */
  checkRead(read: ReadonlyMap<string, string | null>): void {
    const matches = ({ values }: LaneState): boolean =>
      [...read].every(([key, value]) => (values.get(key)?.split(' ')[0] ?? null) === value);
    const matching = this.states.filter(matches);
    if (matching.length === 0 || matching.some((state) => !this.#halves.has(state))) return;
    throw new Violation(
      'rewind-unseen',
      `a client reads ${[...read].join(' ')} inside rewind ${matching[0]?.rewindId}`,
    );
  }
}
