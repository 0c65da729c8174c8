import { Buffer } from 'node:buffer';
import { groupId, type GroupId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import { keyspaceFrom } from '../../../../config/keyspace.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { shuffled, type Stage } from '../../plan/nemesis/stage.js';
import type { Plan } from '../../plan/plan.js';
import { pick } from '../../plan/random.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import type { KeyspaceShape } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

export const LATE_SHAPE: KeyspaceShape = { name: 'late', isCreated: false, partitions: 1 };
const GROUP = groupId(LATE_SHAPE.name, 0);
/** A database number that no client selects. */
const DATABASE = 40;
const RESTART_MS = 20;
const WRITES = 30;
const WRITE_MS = 50;

/** A keyspace that an operator adds to topologies during the faults, with its writer and its checks. */
export class LateKeyspace implements Observer {
  readonly #stage: Pick<Stage, 'after' | 'crash' | 'members' | 'world'>;
  readonly #plan: Plan;
  readonly #acknowledged: string[] = [];
  /** The replicas whose topology lists the keyspace. */
  readonly #listing = new Set<SimProcess>();
  #firstVoters: string | null = null;

  constructor(stage: Pick<Stage, 'after' | 'crash' | 'members' | 'world'>, plan: Plan) {
    this.#stage = stage;
    this.#plan = plan;
  }

  /** Restarts up to `files` replicas with the keyspace, which is `semisync` in a world of that engine, and else `raft`. */
  declare(files: number, stepMs: number, prng: Prng): void {
    const stage = this.#stage;
    const options = this.#plan.engine === 'semisync' ? { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } : {};
    const config = keyspaceFrom(stage.world.topology, LATE_SHAPE.name, { ...options, database: DATABASE });
    for (const [at, process] of shuffled(prng, stage.members()).slice(0, files).entries()) {
      stage.after(at * stepMs, () => {
        if (this.#listing.has(process) || !stage.members().includes(process)) return;
        this.#listing.add(process);
        process.configure((it) => ({ ...it, keyspaces: it.keyspaces.toSpliced(1, 0, config) }));
        stage.crash(process, 'nothing', RESTART_MS);
      });
    }
    for (let at = 0; at < WRITES; at++)
      stage.after(at * WRITE_MS, () => this.#write(pick(prng, stage.members()), `k${at}`));
  }

  #write(process: SimProcess, key: string): void {
    const onDone = (): void => void this.#acknowledged.push(key);
    const waiter = { onPut: onDone, onResult: onDone, onError: () => undefined };
    const operations = [{ op: 'put', key, value: Buffer.from(key) }] as const;
    process.request(() => process.served?.keyspace(LATE_SHAPE.name)?.submit({ operations }, waiter, 0));
  }

  firstVotersOf(group: GroupId): readonly string[] | null {
    return group === GROUP ? (this.#firstVoters?.split(',') ?? null) : null;
  }

  onTurn(process: SimProcess): void {
    const member = this.#listing.size === 0 ? null : process.memberOf(GROUP);
    if (member === null || isLeaderless(member)) return;
    const { index, membership } = member.memberships.latest;
    if (index > 0 || membership.voters.length === 0) return;
    // Before its first term, a member may still abandon the founders, to whom it has promised nothing.
    if ((member.core?.term ?? 0) === 0) return;
    const voters = membership.voters.toSorted().join();
    if (voters !== (this.#firstVoters ??= voters))
      throw new Violation(
        'declared-on-members',
        `${GROUP} begins with ${this.#firstVoters}, and at ${process.id} with ${voters}`,
      );
    if (member.revision > 0 && membership.voters.length === 1 && this.#plan.replicas > 1)
      throw new Violation('declared-on-members', `${GROUP} commits a write with ${voters} as its only voter`);
  }

  /** Describes a member that lacks the keyspace or an acknowledged write; null if none does. */
  get pending(): string | null {
    const members = this.#stage.members();
    if (this.#acknowledged.length === 0 && !members.some((each) => this.#listing.has(each))) return null;
    for (const process of members) {
      const member = process.memberOf(GROUP);
      if (member?.caughtUp !== true) return `${process.id} does not catch up with ${GROUP}`;
      const lost = this.#acknowledged.find((key) => unlessDamaged(process.disk, () => member.reader.has(key)) !== true);
      if (lost !== undefined) return `${process.id} does not get the acknowledged ${lost} of ${GROUP}`;
    }
    return null;
  }
}
