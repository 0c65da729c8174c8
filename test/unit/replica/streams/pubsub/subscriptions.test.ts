import t from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { globMatcher } from '../../../../../src/base/glob.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { Subscriptions, type SubscriptionKind } from '../../../../../src/replica/streams/pubsub/subscriptions.js';

const KINDS: readonly SubscriptionKind[] = ['channel', 'pattern', 'shard'];
const NAMES = ['a', 'ab', 'b', 'a*', '?', '*'];
const REPLICAS = ['n1', 'n2', 'n3'].map((id) => replicaId(id));

/** Everything as one list: who of which replica has subscribed to what. */
interface Subscription {
  readonly replica: ReplicaId;
  readonly client: string;
  readonly kind: SubscriptionKind;
  readonly name: string;
}

t.test('replicas that tell each other their changes agree about who gets what', async (t) => {
  for (let seed = 1; seed <= 30; seed++) {
    const prng = createPrng(seed);
    const pick = <T>(from: readonly T[]): T => from[prng.between(0, from.length - 1)] as T;
    const tables = new Map(REPLICAS.map((id) => [id, new Subscriptions<string>()]));
    let all: Subscription[] = [];
    for (let step = 0; step < 300; step++) {
      const one = { replica: pick(REPLICAS), client: pick(['x', 'y']), kind: pick(KINDS), name: pick(NAMES) };
      const table = tables.get(one.replica) as Subscriptions<string>;
      const others = [...tables].filter(([id]) => id !== one.replica);
      const isOne = (other: Subscription): boolean => JSON.stringify(other) === JSON.stringify(one);
      if (prng.between(0, 2) === 0) {
        table.delete(one.kind, one.name, one.client);
        all = all.filter((other) => !isOne(other));
      } else {
        table.add(one.kind, one.name, one.client);
        if (!all.some(isOne)) all.push(one);
      }
      const changes = table.takeChanges();
      for (const [, other] of others) {
        // Now and then a link was lost: everything is told anew.
        if (prng.between(0, 9) === 0) {
          other.forget(one.replica);
          other.learn(one.replica, table.own());
        } else other.learn(one.replica, changes);
      }
      const channel = pick(['a', 'ab', 'b']);
      const kind = pick(['channel', 'shard'] as const);
      const matching = all.filter(({ kind: of, name }) =>
        of === 'pattern' ? kind === 'channel' && globMatcher(name)(channel) : of === kind && name === channel,
      );
      for (const [id, known] of tables) {
        const found = known.recipients(kind, channel);
        const names = all.filter((of) => of.kind === one.kind).map(({ name }) => name);
        const ours = {
          count: found.count,
          replicas: [...found.replicas].sort(),
          here: found.here.flatMap(({ subscribers }) => [...subscribers.keys()]).sort(),
          subscribers: known.subscribers(one.kind, one.name),
          names: [...known.names(one.kind)].sort(),
        };
        const wanted = {
          count: matching.length,
          replicas: [...new Set(matching.map(({ replica }) => replica).filter((of) => of !== id))].sort(),
          here: matching.flatMap(({ client, replica }) => (replica === id ? client : [])).sort(),
          subscribers: names.filter((name) => name === one.name).length,
          names: [...new Set(names)].sort(),
        };
        if (JSON.stringify(ours) === JSON.stringify(wanted)) continue;
        t.strictSame(ours, wanted, `seed ${seed}, step ${step}, ${id}`);
        return;
      }
    }
  }
  t.pass('9000 steps');
});
