import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { replicaId, type ReplicaId } from '../../src/base/brand.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { pick } from '../../src/lab/sim/plan/random.js';
import type { SimProcess, World } from '../../src/lab/sim/world/types.js';
import type { RaftMember } from '../../src/replica/groups/raft/member.js';
import type { MembershipRequest } from '../../src/replica/router.js';
import { SYSTEM_GROUP } from '../../src/replica/control/metadata/records.js';
import { get, put } from '../fixtures/replica/semisync-caller.js';
import { CALM, KNOBS, started } from '../unit/lab/sim/world/fixture.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';

const SEEDS = effort(1, 10);
const ROUNDS = 5;
const MEMBERS_MAX = 5;
const WRITE_MS = 7;
const ASK_MS = 120;
/** The virtual time that a step gets, while the faults go on. */
const PATIENCE_MS = 60_000;

const LOSSY = { ...CALM, loss: 0.01, duplicate: 0.01, reorder: 0.01, slowTail: 0.01 };

/** A keyspace with a write quorum that every replica holds, while replicas are added and removed, lose their disks and crash. */
class ChangingCluster {
  readonly #acknowledged: string[] = [];
  readonly #world: World;
  readonly #prng: Prng;
  #voters: readonly ReplicaId[] = ['n1', 'n2', 'n3'].map(replicaId);
  #added = 0;
  #written = 0;
  #isCalm = false;

  constructor(seed: number) {
    this.#prng = createPrng(seed).fork('changes');
    this.#world = started(seed, {
      network: LOSSY,
      knobs: { ...KNOBS, asServer: true },
      semisync: { writeQuorum: 1, promotion: 'auto', allowAsync: false, maxLagMs: 100, sessionWaitMs: 100 },
    });
    this.#write();
    this.#disturb();
  }

  get #running(): readonly SimProcess[] {
    return [...this.#world.processes.values()].filter(({ state }) => state === 'running');
  }

  #systemOf(process: SimProcess): RaftMember | null {
    return process.memberOf(SYSTEM_GROUP) as RaftMember | null;
  }

  /** Of the newest epoch. */
  get #leader(): SimProcess | undefined {
    const leading = this.#running.filter(({ semisync }) => semisync?.core?.role === 'leader');
    const termOf = ({ semisync }: SimProcess): number => semisync?.core?.term ?? 0;
    return leading.toSorted((a, b) => termOf(b) - termOf(a))[0];
  }

  #write(): void {
    const key = `k${this.#written++}`;
    this.#leader?.request((keyspace) => {
      void put(keyspace, key, key).then(({ ok }) => ok && this.#acknowledged.push(key));
    });
    this.#world.time.after(WRITE_MS, () => this.#write());
  }

  /** A member crashes, or is cut off from another one, for a while. */
  #disturb(): void {
    const prng = this.#prng;
    this.#world.time.after(prng.between(50, 1500), () => this.#disturb());
    const lastsMs = prng.between(5, 400);
    if (this.#isCalm || this.#running.length === 0) return;
    const [victim, other] = [pick(prng, this.#running), pick(prng, this.#running)];
    if (prng.float() < 0.5) {
      victim.crash(pick(prng, ['nothing', 'unsynced']));
      this.#world.time.after(lastsMs, () => {
        if (victim.state === 'down' && this.#voters.includes(victim.id)) victim.start();
      });
    } else if (victim !== other) {
      this.#world.network.cut(victim.id, other.id, prng.float() < 0.5);
      this.#world.time.after(lastsMs, () => this.#world.network.heal(victim.id, other.id));
    }
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    const { time } = this.#world;
    await time.run(time.nowMs + PATIENCE_MS, isDone);
    if (!isDone()) throw new Error(`${what} does not happen; members are to be ${this.#voters.join(' ')}`);
  }

  /** Repeats the request until it is done: by default, until the keyspace has followed the system group. */
  async #changed(request: MembershipRequest, isDone = (): boolean => this.#follows()): Promise<void> {
    let askedMs = Number.NEGATIVE_INFINITY;
    await this.#until(request.op, () => {
      if (isDone()) return true;
      const { nowMs } = this.#world.time;
      if (nowMs - askedMs < ASK_MS) return false;
      askedMs = nowMs;
      const leading = this.#running.find((process) => this.#systemOf(process)?.raft.role === 'leader');
      leading?.request(
        () =>
          void this.#systemOf(leading)
            ?.changeMembership(request, 1000)
            .catch(() => undefined),
      );
      return false;
    });
  }

  #follows(): boolean {
    const member = this.#leader?.semisync;
    if (!member) return false;
    const { committed, latest } = member.memberships;
    const ids = committed.membership.voters.toSorted().join();
    return committed.index === latest.index && ids === this.#voters.toSorted().join();
  }

  async #add(): Promise<void> {
    const id = replicaId(`a${++this.#added}`);
    const process = this.#world.addProcess(id);
    process.start();
    const before = this.#voters;
    this.#voters = [...before, id];
    const system = (): readonly ReplicaId[] =>
      this.#running.flatMap((each) => this.#systemOf(each)?.memberships.committed.membership.learners ?? []);
    const member = this.#world.infoOf(id);
    await this.#changed({ op: 'add', member }, () => system().includes(id));
    await this.#changed({ op: 'promote', replica: id, untilCaughtUp: true });
  }

  async #remove(process: SimProcess): Promise<void> {
    this.#voters = this.#voters.filter((id) => id !== process.id);
    await this.#changed({ op: 'remove', replica: process.id });
    // Its data directory is deleted at once.
    if (process.state !== 'down') process.crash('nothing');
    process.wipe();
  }

  async change(): Promise<void> {
    await this.#until('a formed cluster', () => this.#follows());
    const prng = this.#prng;
    const members = this.#voters.map((id) => assertDefined(this.#world.processes.get(id), 'it was started'));
    const victim = prng.float() < 0.4 ? (this.#leader ?? pick(prng, members)) : pick(prng, members);
    if (members.length < 3 || (members.length < MEMBERS_MAX && prng.float() < 0.5)) return this.#add();
    if (prng.float() < 0.4) {
      victim.crash('nothing');
      victim.wipe();
    }
    return this.#remove(victim);
  }

  /** Faults end; returns acknowledged writes that are missing. */
  async missing(): Promise<readonly string[]> {
    await this.#until('fifty writes', () => this.#acknowledged.length > 50);
    this.#isCalm = true;
    this.#world.network.healAll();
    await this.#until('a calm cluster', () => {
      for (const id of this.#voters) {
        const process = this.#world.processes.get(id);
        if (process?.state === 'down') process.start();
      }
      return this.#running.length === this.#voters.length && this.#follows();
    });
    const keys = [...this.#acknowledged];
    const found = new Set<string>();
    let asked = 0;
    const ask = (key: string): void => {
      this.#leader?.request((keyspace) => {
        void get(keyspace, key, 'strong').then((seen) => seen.ok && found.add(seen.value === key ? key : `not ${key}`));
      });
    };
    await this.#until('an answer for each', () => {
      if (asked++ % 500 === 0) for (const key of keys) if (!found.has(key) && !found.has(`not ${key}`)) ask(key);
      return found.size === keys.length;
    });
    this.#world.close();
    return keys.filter((key) => !found.has(key));
  }
}

t.test('the members of a keyspace follow those of the cluster, and no acknowledged write is lost', async (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const cluster = new ChangingCluster(seed);
    for (let round = 0; round < ROUNDS; round++) await cluster.change();
    t.strictSame(await cluster.missing(), [], `seed ${seed}`);
  }
});
