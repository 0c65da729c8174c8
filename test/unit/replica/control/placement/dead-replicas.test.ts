import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { Command, Operation } from '../../../../../src/kv/types.js';
import { downtimeAnnounced } from '../../../../../src/replica/control/placement/absences.js';
import { DeadReplicas, type DeadReplicasOptions } from '../../../../../src/replica/control/placement/dead-replicas.js';
import type { PlacedRecord } from '../../../../../src/replica/control/metadata/records.js';

const IDS = ['n1', 'n2', 'n3', 'n4', 'n5'].map(replicaId);
const DEAD_AFTER_MS = 20_000;
/** Longer than the delay of a report and `DEAD_AFTER_MS` together. */
const ENOUGH_MS = 27_000;

/** Five replicas on one store of metadata, which have no link with n5, in virtual time. */
class World {
  leader = 'n1';
  running = ['n1', 'n2', 'n3', 'n4'];
  hasLink = (_from: string, to: string): boolean => this.running.includes(to);
  record = {
    config: { name: 'k', engine: 'raft', partitions: 1 },
    assignment: [['n1', 'n2', 'n5']],
  } as unknown as PlacedRecord;
  nowMs = 0;
  readonly cancelled: string[] = [];
  readonly #items = new Map<string, object>();
  readonly #replicas = new Map<string, DeadReplicas>(IDS.map((id) => [id, this.#create(id)]));

  get dead(): readonly string[] | undefined {
    return this.#replicas.get(this.leader)?.ids;
  }

  get downtimes(): number | undefined {
    return this.#replicas.get(this.leader)?.downtimes.length;
  }

  apply(operation: Operation): void {
    if (operation.op !== 'put') return void this.#items.delete(operation.key);
    const { key, value } = operation;
    this.#items.set(key, { source: value, start: 0, end: value.length, modRevision: this.nowMs });
  }

  async pass(durationMs: number, stepMs = 200): Promise<void> {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs;) {
      this.nowMs += stepMs;
      for (const id of this.running) this.#replicas.get(id)?.check([this.record], this.nowMs);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  #create(self: string): DeadReplicas {
    const submit = ({ operations }: Command, waiter: { onResult(): void }): void => {
      for (const operation of operations) this.apply(operation);
      waiter.onResult();
    };
    const store = {
      replace: async (_: unknown, next: PlacedRecord) => (this.record = next),
      cancelSplit: async (_: unknown, reason: string) => this.cancelled.push(reason),
    };
    return new DeadReplicas({
      self,
      system: { caughtUp: true, raft: { term: 1 }, reader: this.#items, writes: { submit } },
      store: Object.defineProperty(store, 'leads', { get: () => this.leader === self }),
      clock: { wallMs: () => this.nowMs },
      topology: { repair: { deadAfterMs: DEAD_AFTER_MS } },
      logger: silentLogger,
      isUp: (id: string) => id === self || this.hasLink(self, id),
      candidates: () => IDS.map((id) => ({ id, region: null, rack: null })),
      awaitedBySplit: () => ['n5'],
    } as unknown as DeadReplicasOptions);
  }
}

t.test('a replica is dead after the stated time, which begins anew with each leader', async (t) => {
  const world = new World();
  await world.pass(DEAD_AFTER_MS);
  world.leader = 'n2';
  await world.pass(DEAD_AFTER_MS);
  t.strictSame(world.dead, []);
  await world.pass(1000);
  t.strictSame(world.dead, ['n5']);
  t.notOk(world.record.target?.[0]?.includes(replicaId('n5')) ?? true);
  world.leader = 'n3';
  await world.pass(1000);
  t.strictSame(world.dead, ['n5'], 'a new leader keeps the verdict');
  world.running.push('n5');
  await world.pass(1000);
  t.strictSame([world.dead, world.record.target], [[], undefined]);
});

t.test('a pause of the leader does not count', async (t) => {
  const world = new World();
  await world.pass(6000);
  await world.pass(ENOUGH_MS, ENOUGH_MS);
  t.strictSame(world.dead, []);
});

t.test('one link, a voter that sends no reports, or a missing majority keeps a replica alive', async (t) => {
  const [linked, older, minority] = [new World(), new World(), new World()];
  linked.hasLink = (from, to) => to !== 'n5' || from === 'n4';
  older.hasLink = (_from, to) => to !== 'n5';
  older.running = ['n1', 'n2', 'n3'];
  minority.running = ['n1', 'n2'];
  for (const world of [linked, older, minority]) {
    await world.pass(2 * ENOUGH_MS);
    t.strictSame(world.dead, []);
  }
});

t.test('the time counts only after an announced downtime, which also ends when the replica is back', async (t) => {
  const [world, back] = [new World(), new World()];
  for (const each of [world, back]) {
    await each.pass(200);
    each.apply(downtimeAnnounced(replicaId('n5'), 60_000));
  }
  await world.pass(60_000 + DEAD_AFTER_MS - 1000);
  t.strictSame([world.dead, world.downtimes], [[], 0]);
  await world.pass(2000);
  t.strictSame(world.dead, ['n5']);

  await back.pass(ENOUGH_MS);
  back.hasLink = () => true;
  await back.pass(1000);
  t.equal(back.downtimes, 0);
});

t.test('a split that waits for a dead replica is cancelled', async (t) => {
  const world = new World();
  world.record = { ...world.record, splitting: { isHeld: false } };
  await world.pass(ENOUGH_MS);
  t.strictSame([world.cancelled[0], world.record.target], ['n5 is dead', undefined]);
});
