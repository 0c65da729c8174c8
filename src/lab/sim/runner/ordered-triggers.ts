import type { ReplicaId } from '../../../base/brand.js';
import type { Observer, SimProcess } from '../world/types.js';
import type { Statistics } from './statistics.js';
import type { Triggers } from './triggers.js';

/** The state of a leader-based engine that triggers depend on. */
interface LeadingCore {
  readonly role: string;
  readonly commitIndex: number;
}

interface LastSeen {
  leads: boolean;
  commit: number;
}

/** Fires the triggers of a leader-based group, and counts its elections, messages and checkpoints. */
export class OrderedTriggers {
  readonly #triggers: Pick<Triggers, 'fire'>;
  readonly #statistics: Statistics;
  readonly #coreOf: (process: SimProcess) => LeadingCore | null;
  readonly #last = new Map<ReplicaId, LastSeen>();
  #leader: ReplicaId | null = null;

  constructor(
    triggers: Pick<Triggers, 'fire'>,
    statistics: Statistics,
    coreOf: (process: SimProcess) => LeadingCore | null,
  ) {
    this.#triggers = triggers;
    this.#statistics = statistics;
    this.#coreOf = coreOf;
  }

  get observer(): Observer {
    return {
      onTurn: (process) => this.#onTurn(process),
      onCrashed: ({ id }) => this.#last.delete(id),
      onMessage: (process, _group, message) => {
        this.#statistics.messages++;
        if (message.type === 'appendRequest' && message.entries.length > 0) this.#triggers.fire('appending', process);
      },
      onCheckpoint: (process, _group, _mark, installed) => {
        if (installed) {
          this.#statistics.snapshotsInstalled++;
          this.#triggers.fire('installed', process);
        } else this.#statistics.checkpoints++;
      },
    };
  }

  #onTurn(process: SimProcess): void {
    const core = this.#coreOf(process);
    if (core === null) return;
    const { commitIndex, role } = core;
    let last = this.#last.get(process.id);
    if (last === undefined) {
      last = { leads: false, commit: commitIndex };
      this.#last.set(process.id, last);
    }
    const leads = role === 'leader';
    if (leads && !last.leads) this.#onElected(process);
    if (leads && commitIndex > last.commit) this.#triggers.fire('committed', process);
    last.leads = leads;
    last.commit = commitIndex;
  }

  #onElected(process: SimProcess): void {
    this.#statistics.elections++;
    if (this.#leader !== process.id) this.#statistics.leaderChanges++;
    this.#leader = process.id;
    this.#triggers.fire('elected', process);
  }
}
