import { KvorumError } from '../../base/errors/error.js';
import type { Bound, BoundOptions, BoundStatus } from '../../base/eviction.js';
import type { KeyspaceConfig } from '../../config/topology.js';
import type { PartitionSize, SizeQuery, SizeReport } from '../../engines/messages.js';
import { UseSketch, type UseTime } from '../../kv/eviction/use-sketch.js';
import { Confirmations, type RoundHost } from './confirmations.js';
import { Ledger, type Division } from './ledger.js';

/** About the memory of an empty Redis, which refuses all writes under a lower `maxmemory`. Test suites rely on that. */
const EMPTY_BYTES = 512 * 1024;
/** The growth of a full keyspace up to which notes pass: a share of the bound, and enough for the active jobs of a small queue. */
const NOTE_RESERVE = { share: 0.1, bytesMin: 1024 * 1024 } as const;
/** The share of the free bytes that one connection may have in flight. The minimum keeps pipelines batched. */
const WINDOW = { share: 1 / 64, bytesMin: 16 * 1024 } as const;

/** The facts about the replica that all of its accounts share. */
export interface AccountHost extends UseTime, RoundHost {
  /** False until the replica has caught up with the system group. A bound that was since raised would delete keys. */
  readonly isCurrent: boolean;
  /** The memory that the replica's thread uses. */
  readonly memoryBytes: number;
  /** The size of the checkpoints and logs of a keyspace whose engine does not count stored bytes. */
  leaderlessBytes(keyspace: string): number;
  /** Sends a query to all other replicas. */
  ask(query: Query): void;
}

export type Query = Omit<SizeQuery, 'from' | 'to' | 'type'>;
export type Report = Omit<SizeReport, 'from' | 'to' | 'type'>;

/** The local member of a partition. */
export interface Holder {
  leads(): boolean;
  wake(): void;
  /** Calls `then` after a linearizable read of the partition, and never if that fails. */
  confirm(then: () => void): void;
}

/** A member's access to the account of its keyspace. */
export interface PartitionAccount {
  readonly keyspace: Pick<KeyspaceAccount, 'admitsNote' | 'bound' | 'evicts' | 'recency' | 'refusal' | 'scriptRefusal'>;
  readonly partition: number;
  readonly partitions: number;
  /** The stored bytes that the partition may have by the last known bound and sizes, which may be outdated. */
  limitBytes(): number;
  /** Gives the limit by a bound and sizes that were read after this call; Infinity if the bound could not be read. */
  confirm(then: (limitBytes: () => number) => void): void;
  /** Enters the size of the local copy; null while that is outdated. */
  count(size: PartitionSize | null): void;
  close(): void;
}

/** The partitions of one count. During a split, the children store the same keys as their parents. */
interface Layout {
  readonly ledger: Ledger;
  readonly holders: Map<number, Holder>;
  readonly confirmations: Confirmations;
  /** The division for which the holders were last woken. */
  wokenFor?: Division;
}

/** The size, bound and policy of one keyspace. Eviction, refusals and every report to users read them here. */
export class KeyspaceAccount {
  readonly name: string;
  /** The keyspace's own options, with their changes at run time. */
  options: BoundOptions = {};
  /** The bound in force, from `options` or from `maxmemory`. */
  bound: Bound | null = null;
  /** See Definition.created. */
  created = 0;
  readonly #host: AccountHost;
  readonly #layouts = new Map<number, Layout>();
  #current: Layout;
  #config: KeyspaceConfig | undefined;
  #recency: UseSketch | null = null;
  #error: KvorumError | null = null;
  /** The stored bytes at the first note since the keyspace became full. */
  #notesFromBytes: number | null = null;

  constructor(name: string, host: AccountHost) {
    this.name = name;
    this.#host = host;
    this.#current = this.#layoutOf(1);
  }

  /** The last uses of the keys, for LRU eviction and for OBJECT IDLETIME. */
  get recency(): UseSketch {
    return (this.#recency ??= UseSketch.ofRecency(this.#host));
  }

  /** True if the keyspace's members record the uses of keys in `recency`. */
  get isLru(): boolean {
    return this.bound?.policy.endsWith('-lru') === true;
  }

  get evicts(): boolean {
    return this.bound !== null && this.bound.policy !== 'noeviction';
  }

  get isHeld(): boolean {
    return [...this.#layouts.values()].some(({ holders }) => holders.size > 0);
  }

  /** True if other replicas need the sizes of the partitions that this one leads. */
  get needsReports(): boolean {
    return this.bound !== null && this.#config?.placement !== undefined && !this.#isLeaderless;
  }

  get #isLeaderless(): boolean {
    return this.#config !== undefined && 'conflicts' in this.#config;
  }

  get #storedBytes(): number {
    return this.#isLeaderless ? this.#host.leaderlessBytes(this.name) : this.#current.ledger.totals.bytes;
  }

  /** The bound and the size of the whole keyspace; null without a bound. */
  get status(): BoundStatus | null {
    if (this.bound === null) return null;
    const { partitions, totals } = this.#current.ledger;
    const isCounted = this.#config === undefined || this.#isLeaderless || totals.counted === partitions;
    return { ...this.bound, storedBytes: this.#storedBytes, isCounted };
  }

  /** The error for writes that add data, while the keyspace exceeds its bound and no key is evictable; otherwise null. */
  get refusal(): KvorumError | null {
    const { bound } = this;
    if (bound === null || !this.#isFull(bound)) return null;
    const detail =
      bound.isSoft === true
        ? "command not allowed when used memory > 'maxmemory'."
        : `${this.name} stores more than its bound of ${bound.maxBytes} bytes, and ${bound.policy} finds no key to evict`;
    return (this.#error ??= new KvorumError('keyspace_full', detail));
  }

  /** Like `refusal`, for the commands of scripts. */
  get scriptRefusal(): KvorumError | null {
    return this.options.boundScripts === false ? null : this.refusal;
  }

  /** Judges a note (script-bound.ts). The reserve begins at the first one, so that a queue far above a lowered bound drains too. */
  admitsNote(): boolean {
    const { bytes, counted, known } = this.#current.ledger.totals;
    if (this.bound === null || (this.#notesFromBytes === null && counted < known)) return true;
    this.#notesFromBytes ??= bytes;
    return bytes - this.#notesFromBytes < Math.max(NOTE_RESERVE.bytesMin, NOTE_RESERVE.share * this.bound.maxBytes);
  }

  /** The bytes of unanswered writes at which a connection waits, because `refusal` knows only applied ones. */
  get windowBytes(): number {
    const { bound } = this;
    const { bytes, exhausted, importing, known } = this.#current.ledger.totals;
    if (bound === null || bound.isSoft === true || importing > 0 || (this.evicts && exhausted < known))
      return Number.POSITIVE_INFINITY;
    return Math.max(WINDOW.bytesMin, WINDOW.share * (bound.maxBytes - bytes));
  }

  #isFull({ isSoft, maxBytes, policy }: Bound): boolean {
    const { ledger } = this.#current;
    const { bytes, exhausted, importing, known } = ledger.totals;
    if (importing > 0) return false;
    if (isSoft === true) return this.#host.memoryBytes > maxBytes && EMPTY_BYTES + this.#storedBytes > maxBytes;
    return bytes > this.#room && (exhausted === known || policy === 'noeviction');
  }

  /** The bytes that the partitions may store. */
  get #room(): number {
    return this.bound === null || !this.#host.isCurrent ? Number.POSITIVE_INFINITY : this.bound.maxBytes;
  }

  /** Takes the keyspace's definition. `config` is absent for an unwritten database. */
  define(config: KeyspaceConfig | undefined, options: BoundOptions, bound: Bound | null): void {
    const before = this.bound;
    this.#config = config;
    this.options = options;
    this.bound = bound;
    this.#error = null;
    if (bound?.maxBytes !== before?.maxBytes) this.#notesFromBytes = null;
    this.#current = this.#layoutOf(config?.partitions ?? 1);
    for (const [partitions, layout] of this.#layouts) {
      if (layout.holders.size === 0 && layout !== this.#current) this.#layouts.delete(partitions);
      if (bound?.policy === before?.policy) this.#wakeEvictors(layout);
      else {
        layout.ledger.clear(); // Each member begins a new census.
        for (const holder of layout.holders.values()) holder.wake();
      }
    }
  }

  #layoutOf(partitions: number): Layout {
    const layout = this.#layouts.get(partitions) ?? this.#createLayout(partitions);
    this.#layouts.set(partitions, layout);
    return layout;
  }

  #createLayout(partitions: number): Layout {
    const host = this.#host;
    const [ledger, holders] = [new Ledger(partitions, host), new Map<number, Holder>()];
    const confirmations: Confirmations = new Confirmations({
      host,
      wanted: () => (this.#confirmsSizes(ledger) ? ledger.sizes.map(({ partition }) => partition) : []),
      ask: (round, wanted) => {
        const query = { keyspace: this.name, created: this.created, partitions, round, wanted };
        const remote = wanted.filter((partition) => holders.get(partition)?.leads() !== true);
        if (remote.length > 0) host.ask({ ...query, wanted: remote });
        this.onQuery(query, (report) => this.onReport(report));
      },
      collect: (sizes) => {
        const confirmed = new Ledger(partitions, host);
        for (const size of this.#confirmsSizes(ledger) ? sizes : ledger.sizes) confirmed.report(size);
        return confirmed;
      },
    });
    return { ledger, holders, confirmations };
  }

  /** A leader needs no confirmation of its own size. */
  #confirmsSizes({ partitions }: Ledger): boolean {
    return partitions > 1;
  }

  /** Registers the local member of a partition, which replaces an earlier one. */
  open(partition: number, partitions: number, holder: Holder): PartitionAccount {
    const layout = this.#layoutOf(partitions);
    const { holders, ledger } = layout;
    holders.set(partition, holder);
    ledger.count(partition, null);
    const count = (size: PartitionSize | null): void => {
      if (holders.get(partition) === holder && ledger.count(partition, size)) this.#onResized(layout);
    };
    const close = (): void => {
      if (holders.get(partition) !== holder) return;
      holders.delete(partition);
      ledger.count(partition, null);
    };
    const limitBytes = (): number => ledger.limitOf(partition, this.#room);
    const limitBy = (confirmed: Ledger | null): number => {
      const size = ledger.countOf(partition);
      if (confirmed === null || size === undefined) return Number.POSITIVE_INFINITY;
      return Math.max(limitBytes(), confirmed.limitBeside(size, this.#room));
    };
    const confirm: PartitionAccount['confirm'] = (then) =>
      layout.confirmations.request((confirmed) => then(() => limitBy(confirmed)));
    return { keyspace: this, partition, partitions, limitBytes, confirm, count, close };
  }

  #onResized(layout: Layout): void {
    if (this.#notesFromBytes !== null && this.refusal === null) this.#notesFromBytes = null;
    if (this.isLru) this.recency.reserve(layout.ledger.totals.keys, layout.holders.size);
    if (layout.ledger.partitions > 1) this.#wakeEvictors(layout);
  }

  /** A quiescent partition may have to make room for the writes to another one. */
  #wakeEvictors(layout: Layout): void {
    const { holders, ledger } = layout;
    const room = this.#room;
    if (ledger.totals.bytes <= room || !this.evicts) return;
    const division = ledger.divide(room);
    if (division === layout.wokenFor) return;
    layout.wokenFor = division;
    for (const [partition, holder] of holders) {
      if ((ledger.countOf(partition)?.bytes ?? 0) > ledger.limitOf(partition, room)) holder.wake();
    }
  }

  /** The sizes of the partitions that this replica leads. */
  get report(): Report {
    const { holders, ledger } = this.#current;
    const sizes = [...holders].flatMap(([partition, holder]) =>
      holder.leads() ? (ledger.countOf(partition) ?? []) : [],
    );
    return this.#reportOf(ledger, sizes, 0);
  }

  #reportOf({ partitions }: Ledger, sizes: readonly PartitionSize[], round: number): Report {
    return { keyspace: this.name, partitions, policy: this.bound?.policy ?? '', sizes, round };
  }

  /** Answers for each led partition separately, so that one without a quorum delays no other. */
  onQuery({ created, partitions, round, wanted }: Query, answer: (report: Report) => void): void {
    const layout = this.#layouts.get(partitions);
    if (layout === undefined || created !== this.created) return;
    for (const partition of wanted) {
      const holder = layout.holders.get(partition);
      if (holder?.leads() !== true) continue;
      holder.confirm(() => {
        const size = layout.ledger.countOf(partition);
        if (size !== undefined && holder.leads()) answer(this.#reportOf(layout.ledger, [size], round));
      });
    }
  }

  /** An outdated size may refuse writes. In a cache it would only start rounds that confirm no excess. */
  expireReports(): void {
    if (this.evicts) this.#current.ledger.expireReports();
  }

  onReport({ partitions, policy, round, sizes: given }: Report): void {
    // Under another policy, other keys are evictable.
    const sizes = policy === this.bound?.policy ? given : given.map((size) => ({ ...size, isExhausted: false }));
    if (round !== 0) for (const size of sizes) this.#layouts.get(partitions)?.confirmations.onSize(round, size);
    const { ledger } = this.#current;
    if (!this.needsReports || partitions !== ledger.partitions) return;
    for (const size of sizes) ledger.report(size);
    this.#onResized(this.#current);
  }
}
