/** States with the same writes are equal, however batches, full syncs, checkpoints and collections have brought them there. */
import t from 'tap';
import { covers } from '../../../../src/base/dot.js';
import { createPrng } from '../../../../src/base/prng.js';
import { FIRST_WRITER_LEVEL, FORMAT_LEVEL, MERGE_LEVEL } from '../../../../src/kv/feature-level.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { Group, Member } from './members.js';
import { commandsOf } from './random-commands.js';

const READS = ['j', 'k'].flatMap((key) =>
  ['pttl K', 'pfcount K', 'hgetall K', 'hlen K', 'smembers K', 'scard K', 'zrange K 0 -1 withscores'].map((line) =>
    line.replace('K', key),
  ),
);

function differences(seed: number): string[] {
  const prng = createPrng(seed);
  const group = new Group(seed % 3 === 0 ? MERGE_LEVEL : FORMAT_LEVEL);
  const { batch: drawn, pick } = commandsOf(prng);
  // A member of an old level would refuse ZADD NX.
  const batch = ({ level }: Member): string[] =>
    drawn().map((line) => (level < FIRST_WRITER_LEVEL ? line.replaceAll(' nx ', ' lt ') : line));
  const found: string[] = [];
  const compare = (member: Member) => {
    const replayed = new Member(group, 'replayed');
    replayed.receive((each) => covers(member.kv.vector, each));
    replayed.aheadMs = member.aheadMs;
    const factsOf = (each: Member) =>
      [
        ...READS.map((line) => each.read(line)),
        each.kv.digest(member.kv.collectedTo),
        each.kv.root().hash,
        each.reader.size,
      ].join();
    if (factsOf(replayed) !== factsOf(member)) found.push(`seed ${seed}: ${member.origin}`);
  };
  for (let step = 0; step < 60; step++) {
    const [member, other] = [pick(group.members), pick(group.members)];
    const action = prng.between(0, 39);
    group.nowMs += prng.between(0, 60);
    if (step === 30) member.level = FORMAT_LEVEL;
    if (step % 10 === 0) group.members[2].aheadMs = pick([0, 0, -900, 900]);
    for (const each of seed % 2 === 0 ? group.members : []) each.stepPasses(['j', 'k']);
    if (action < 22) found.push(...(/.*A bug.*/.exec(member.run(...batch(member))) ?? []));
    else if (action < 31) member.receive(() => prng.between(0, 3) > 0);
    else if (action < 34) member.restart();
    else if (action === 34) group.settle();
    else if (member !== other) {
      member.syncFrom(other, action === 35, () => {
        if (prng.between(0, 1) === 0) return;
        other.run(...batch(other));
        member.run(...batch(member));
        member.receive(() => prng.between(0, 1) > 0);
      });
      compare(member);
    }
  }
  group.heal();
  group.members.forEach(compare);
  group.nowMs += 2000;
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
  t.strictSame(Array.from({ length: effort(15, 1000) }, (_, seed) => differences(FIRST_SEED + seed)).flat(), []);
});
