import type { Term } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { SemisyncControl } from '../../../../replica/router.js';
import type { SemisyncChecks } from '../../checks/semisync/index.js';
import type { ImagePosition } from '../../checks/semisync/image.js';
import type { History } from '../../clients/history.js';
import { keysOf } from '../../clients/intent.js';
import type { SemisyncWire } from '../../clients/semisync/wire.js';
import type { Workload } from '../../clients/workload.js';
import { chance, pick } from '../../plan/random.js';
import { HEALED_CLIENT_LINKS } from '../../plan/healed.js';
import type { Plan } from '../../plan/plan.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import type { Healing } from '../healing.js';
import { probeOptionsOf, healOrdered, readLast, stopOthers } from '../ordered.js';
import { mustServe, type RunUntil } from '../phases.js';
import { SemisyncService } from './service.js';
import type { SemisyncStage } from './stage.js';

export interface SemisyncLivenessOptions {
  readonly plan: Plan;
  readonly world: World;
  readonly stage: SemisyncStage;
  readonly wire: SemisyncWire;
  readonly workload: Workload;
  readonly history: History;
  readonly checks: SemisyncChecks;
  readonly prng: Prng;
  readonly run: RunUntil;
}

/**
 * The liveness phase of semisync: enough members for a promotion and the write quorum are healed, and must accept
 * writes again, whatever the others do.
 */
export class SemisyncLiveness {
  readonly #options: SemisyncLivenessOptions;
  #core: readonly SimProcess[] = [];

  constructor(options: SemisyncLivenessOptions) {
    this.#options = options;
  }

  /** The healed replicas, to which clients now send their requests. */
  get core(): readonly SimProcess[] {
    return this.#core;
  }

  /** Heals the core and waits until it serves. Throws Violation. */
  async run(): Promise<void> {
    const { checks, plan, prng, stage, wire, world, workload } = this.#options;
    this.#core = this.#chooseCore();
    stage.reach(this.#core);
    stage.end();
    // No one-way cuts: a leader that sends but receives nothing keeps leading until another member is promoted.
    healOrdered(this.#healing, () => pick(prng, ['dead', 'dead', 'cut off'] as const));
    wire.links = HEALED_CLIENT_LINKS;
    workload.drain();
    // Wait for pending promotions, because a forced one could roll back the probe's write.
    await this.#options.run(world.time.nowMs + plan.livenessMs, () => !stage.promoting);
    const service = new SemisyncService({
      ...probeOptionsOf(this.#options),
      core: this.#core,
      leader: () => this.#leader(),
      isLossy: () => checks.facts.lossy,
    });
    const { core } = this;
    const who = `${core.length} of ${stage.members().length} members are healed, ${stage.needed} are needed, and do`;
    await mustServe(this.#options, who, [service]);
  }

  /** Picks the intact members, sometimes omitting a spare one. None is omitted after a forced promotion. */
  #chooseCore(): SimProcess[] {
    const { plan, prng, stage } = this.#options;
    const intact = stage.members().filter((process) => !stage.atlas.isDamaged(process) && !process.disk.lies);
    const mayLose = !plan.healAll && !stage.forced && stage.formed && intact.length > stage.needed && chance(prng, 0.6);
    const lost = mayLose ? pick(prng, intact) : null;
    return intact.filter((process) => process !== lost);
  }

  #leader(): SimProcess {
    const { prng, stage } = this.#options;
    const leader = stage.leader();
    return leader !== null && this.#core.includes(leader) ? leader : pick(prng, this.#core);
  }

  get #healing(): Healing {
    return { ...this.#options, core: this.#core };
  }

  /** Waits until every running member has caught up with the leader. The final check reports any difference. */
  async converge(): Promise<void> {
    const { plan, stage, world } = this.#options;
    stopOthers(this.#healing);
    await this.#options.run(world.time.nowMs + plan.livenessMs, () => {
      const led = stage.leader()?.semisync ?? null;
      const core = led?.core ?? null;
      if (led === null || core === null || led.appliedIndex < core.lastIndex) return false;
      return stage
        .members()
        .filter(({ state }) => state !== 'down' && state !== 'refused')
        .every(
          ({ semisync }) => semisync?.appliedIndex === led.appliedIndex && semisync.appliedTerm === led.appliedTerm,
        );
    });
  }

  /** Reads every key a last time with strong consistency. */
  async readBack(): Promise<void> {
    const { history, plan } = this.#options;
    await readLast({
      ...this.#options,
      probeOptions: probeOptionsOf(this.#options),
      keys: keysOf(plan.clients).registers,
      consistency: 'strong',
      choose: () => this.#leader(),
      onRead: (key, { epoch = 0, revision, value }, call) => {
        const place = { epoch: epoch as Term, revision };
        const end = history.tick();
        history.push({ client: 'last', kind: 'get', key, value, call, return: end, outcome: 'ok' }, place);
      },
    });
  }

  /** Checks that each member's lost-writes files contain the entries removed from its log (rule Q5). */
  async readFiles(): Promise<void> {
    const { checks, plan, world } = this.#options;
    let waiting = 0;
    const found = new Map<SimProcess, readonly ImagePosition[]>();
    for (const id of checks.discards.expected) {
      const process = world.processes.get(id);
      if (process?.state !== 'running') continue;
      waiting++;
      process.request((keyspace) => {
        const control = keyspace.admin?.semisync ?? null;
        if (control === null) return;
        void savedIn(control).then((saved) => found.set(process, saved));
      });
    }
    await this.#options.run(world.time.nowMs + plan.livenessMs, () => found.size === waiting);
    for (const [process, saved] of found) checks.discards.checkFiles(process.id, saved);
    if (found.size < waiting) throw new Violation('discarded-saved', 'a member does not show its files of lost writes');
  }
}

async function savedIn(control: SemisyncControl): Promise<ImagePosition[]> {
  const saved: ImagePosition[] = [];
  for (const { discarded } of await control.failovers()) {
    if (discarded === null) continue;
    const file = await control.lostWrites(discarded.file);
    for (const { epoch, index } of file?.commands ?? []) saved.push({ index, term: epoch });
  }
  return saved;
}
