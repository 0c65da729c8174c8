import type { Prng } from '../../../../base/prng.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { pick } from '../../plan/random.js';
import { MIXED_KEYSPACE, type MixedKeyspace } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import type { SimProcess } from '../../world/types.js';
import { PlacedStage, type PlacedStageOptions } from '../placed/stage.js';
import type { PlacedView } from '../placed/view.js';

const POLL_MS = 50;
/** The timeout after which the operator tries another replica. */
const REQUEST_TIMEOUT_MS = 1000;

interface Asked {
  readonly process: SimProcess;
  /** The run of the process that took the request. No response comes once that run has ended. */
  readonly served: Served;
  readonly atMs: number;
}

/** The stage of the mixed workload, whose operator also creates, drops and re-creates the keyspace. */
export class MixedStage extends PlacedStage {
  readonly #view: PlacedView;
  readonly #prng: Prng;
  readonly #keyspace: MixedKeyspace;
  readonly #asked = new Set<Asked>();
  /** The history of the keyspace that is to be dropped. */
  #historyToDrop: number | null = null;
  #lastKind: 'create' | 'drop' | null = null;
  #absentMs = 0;
  #createAtMs = 0;

  constructor(options: PlacedStageOptions, keyspace: MixedKeyspace) {
    super(options);
    this.#view = options.view;
    this.#prng = options.prng.fork('keyspace');
    this.#keyspace = keyspace;
  }

  /** True if the keyspace exists and no request that could drop it is in flight. */
  get isKeyspaceSettled(): boolean {
    if (!this.#keyspace.isCreated) return true;
    return this.#view.record !== undefined && this.#historyToDrop === null && this.#underWay.length === 0;
  }

  get #underWay(): readonly Asked[] {
    return [...this.#asked].filter(({ process, served }) => process.served === served);
  }

  recreate(absentMs: number): void {
    if (!this.#keyspace.isCreated) return;
    this.#historyToDrop = this.#view.record?.created ?? null;
    this.#absentMs = absentMs;
  }

  /** Drives pending drops and creations. It keeps running after faults have ended. */
  watch(): void {
    if (!this.#keyspace.isCreated) return;
    const { time } = this.world;
    const { record } = this.#view;
    if (this.#historyToDrop !== null && record?.created !== this.#historyToDrop) {
      this.#historyToDrop = null;
      this.#createAtMs = time.nowMs + this.#absentMs;
    }
    if (this.#historyToDrop !== null) this.#ask('drop', (system) => system.drop(MIXED_KEYSPACE));
    else if (record === undefined && time.nowMs >= this.#createAtMs) {
      this.#ask('create', (system) => system.create(MIXED_KEYSPACE, this.#keyspace.options));
    }
    time.after(POLL_MS, () => this.watch());
  }

  /**
   * Sends an operator request. A create does not wait for the drop's response, which a partitioned replica may delay.
   */
  #ask(kind: 'create' | 'drop', request: (system: SystemControl) => Promise<unknown>): void {
    const { time } = this.world;
    if (kind === this.#lastKind && this.#underWay.some(({ atMs }) => time.nowMs - atMs < REQUEST_TIMEOUT_MS)) return;
    const process = pick(this.#prng, this.members());
    const { served, system } = process;
    if (served === null || system === null) return;
    const asked = { process, served, atMs: time.nowMs };
    const answered = (): boolean => this.#asked.delete(asked);
    this.#lastKind = kind;
    this.#asked.add(asked);
    process.request(() => void request(system).then(answered, answered));
  }
}
