/** States with the same writes are equal, however batches, full syncs, checkpoints and collections have brought them there. */
import t from 'tap';
import { covers } from '../../../../src/base/dot.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { Group, Member } from './members.js';

/** `K` is a key, `M` a member, `N` a number, and `L` a value that unpacks its collection. */
const LINES = {
  string: 'incrby K N|incrby K N|incrbyfloat K N.1|set K N|set K N px N00|set K N keepttl|getex K persist|set K x',
  hash: 'hincrby K M N|hincrby K M N|hset K M N M N|hset K M L|hdel K M|hincrbyfloat K M 0.N',
  set: 'sadd K M M|sadd K L|srem K M|smove K K M|sunionstore K K K',
  zset: 'zincrby K N.3 M|zincrby K N M|zadd K N M N L|zrem K M|zremrangebyrank K 0 0|zadd K inf M',
  sketch: 'pfadd K NN NN|pfmerge K K',
};
const GENERIC = 'del K|pexpire K N00|persist K|rename K K|copy K K replace|flushdb'.split('|');

function commandsOf(prng: Prng) {
  const pick = <T>(list: readonly T[]) => list[prng.between(0, list.length - 1)] as T;
  const types = Object.values(LINES);
  const own = [pick(types), ...(prng.between(0, 2) === 0 ? [pick(types)] : [])].join('|').split('|');
  const words: Record<string, () => string> = {
    K: () => pick(['j', 'k', 'k']),
    M: () => pick(['x', 'y', 'z']),
    N: () => String(prng.between(1, 9)),
    L: () => 'l'.repeat(4200),
  };
  const call = () => pick(prng.between(0, 4) === 0 ? GENERIC : own).replaceAll(/[KMNL]/g, (it) => words[it]?.() ?? '');
  const some = (make: () => string) => Array.from({ length: pick([1, 1, 1, 2, 3]) }, make);
  return { pick, batch: () => some(() => some(call).join('; ')) };
}

function differences(seed: number): string[] {
  const prng = createPrng(seed);
  const group = new Group();
  const { batch, pick } = commandsOf(prng);
  const found: string[] = [];
  const compare = (member: Member) => {
    const replayed = new Member(group, 'replayed');
    replayed.receive((each) => covers(member.kv.vector, each));
    const factsOf = ({ kv, reader }: Member) => [kv.digest(member.kv.collectedTo), kv.root().hash, reader.size].join();
    if (factsOf(replayed) !== factsOf(member)) found.push(`seed ${seed}: ${member.origin}`);
  };
  for (let step = 0; step < 60; step++) {
    const [member, other] = [pick(group.members), pick(group.members)];
    const action = prng.between(0, 39);
    group.nowMs += prng.between(0, 60);
    if (action < 22) found.push(...(/.*A bug.*/.exec(member.run(...batch())) ?? []));
    else if (action < 31) member.receive(() => prng.between(0, 3) > 0);
    else if (action < 34) member.restart();
    else if (action === 34) group.settle();
    else if (member !== other) {
      member.syncFrom(other, action === 35, () => prng.between(0, 2) === 0 && other.run(...batch()));
      compare(member);
    }
  }
  group.heal();
  group.members.forEach(compare);
  group.nowMs += 1000;
  group.members[0].run('flushdb');
  group.settle();
  group.settle();
  for (const member of group.members) {
    const { count, bytes } = member.kv.tombstones;
    if (member.restart() > 10 || count + bytes !== 0) found.push(`seed ${seed}: metadata is left`);
  }
  return found;
}

t.test('every state equals the replay of its batches, and ends empty', async (t) => {
  t.same(Array.from({ length: effort(40, 1000) }, (_, seed) => differences(FIRST_SEED + seed)).flat(), []);
});
