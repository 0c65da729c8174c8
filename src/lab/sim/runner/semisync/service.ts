import type { Revision, Term } from '../../../../base/brand.js';
import { certaintyOf, type Answer } from '../../clients/answer.js';
import { commandOf } from '../../clients/intent.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { OrderedRequest } from '../../clients/wire.js';
import type { OrderedProbeOptions } from '../ordered.js';
import type { Serving } from '../phases.js';
import { Probe } from '../probe.js';

const KEY = 'probe';

/** True for a result or `causal_history_lost`, which a retry cannot change. */
function isShownOrLost(answer: Answer): boolean {
  return certaintyOf(answer) === 'done' || (answer.type === 'error' && answer.code === 'causal_history_lost');
}

type OrderedProbe = Probe<OrderedRequest, Answer>;

export interface ServiceOptions extends OrderedProbeOptions {
  readonly core: readonly SimProcess[];
  readonly leader: () => SimProcess;
  /** True after a forced promotion, when another history may still replace the one that was written to. */
  readonly isLossy: () => boolean;
}

/** Probes a group with a write, a strong read that must return it, and a session read on every member. */
export class SemisyncService implements Serving {
  readonly #options: ServiceOptions;
  #attempts = 0;
  #last: OrderedProbe;
  #reads: readonly OrderedProbe[] = [];

  constructor(options: ServiceOptions) {
    this.#options = options;
    this.#last = this.#write();
  }

  get served(): boolean {
    return this.#reads.length > 0 && this.#reads.every(({ done }) => done);
  }

  describe(): string {
    const last = this.#reads.find(({ done }) => !done) ?? this.#last;
    return this.served ? 'served' : `the last answer is ${JSON.stringify(last.last)}`;
  }

  #write(): OrderedProbe {
    const attempt = ++this.#attempts;
    const value = `written after all faults, ${attempt}`;
    this.#reads = [];
    const command = commandOf({ kind: 'put', key: KEY, value }, { clientId: `${KEY}-${attempt}`, seq: 1 });
    return new Probe(this.#options, this.#options.leader, { type: 'write', command }, () => {
      this.#last = new Probe(
        this.#options,
        this.#options.leader,
        { type: 'read', key: KEY, consistency: 'strong' },
        (answer) => this.#onRead(answer, value),
      );
    });
  }

  #onRead(answer: Answer, value: string): void {
    if (answer.type !== 'read') return;
    if (answer.value !== value) return this.#again('acknowledged-kept', `a strong read does not show ${KEY}`);
    const { epoch = 0, revision } = answer;
    const seen = { revision: revision as Revision, epoch: epoch as Term };
    const { core } = this.#options;
    this.#reads = core.map((process) => {
      const request = { type: 'read', key: KEY, consistency: 'follower', seen } as const;
      const onShown = (shown: Answer): void => {
        if (shown.type === 'read' && shown.value === value) return;
        this.#again('session-reads', `${process.id} does not show ${KEY} to a session that has read it`);
      };
      return new Probe({ ...this.#options, isFinal: isShownOrLost }, () => process, request, onShown);
    });
  }

  /** Repeats the write if a forced promotion may have lost it; otherwise throws Violation. */
  #again(invariant: string, detail: string): void {
    if (!this.#options.isLossy()) throw new Violation(invariant, detail);
    this.#last = this.#write();
  }
}
