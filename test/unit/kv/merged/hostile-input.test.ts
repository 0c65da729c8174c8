/** A batch or a piece from another member is either refused, or can be applied and stored. */
import t from 'tap';
import { isKvorumError } from '../../../../src/base/errors/error.js';
import { createPrng } from '../../../../src/base/prng.js';
import { validateDottedBatch } from '../../../../src/kv/dotted/index.js';
import { add, amountOf, subtract, valueOfAmount } from '../../../../src/kv/merged/amount.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { Group, Member } from './members.js';
import { joinAll } from '../../../fixtures/full-sync.js';

const prng = createPrng(FIRST_SEED);
const ROUNDS = effort(400, 10_000);

function damaged(bytes: Uint8Array): Uint8Array {
  const copy = bytes.slice(0, prng.between(0, 9) === 0 ? prng.between(2, bytes.length) : bytes.length);
  copy[prng.between(1, copy.length - 1)] = prng.between(0, prng.between(0, 1) === 0 ? 15 : 255);
  return copy;
}

function written() {
  const group = new Group();
  const [a, b] = group.members;
  a.run('incr n; hincrby h f 1; hincrby h g 1; pfadd p x');
  b.receive();
  b.run('set n 1 ex 9; hdel h f; pfadd p y; pfadd q z; zadd z 1 m; zincrby z 0.5 m; sadd s m; expire s 5; del n');
  return { group, b, payload: group.batches[1]?.payload as Uint8Array };
}

t.test(`damaged batches, seed ${FIRST_SEED}`, async (t) => {
  const { group, payload } = written();
  const valid = Array.from({ length: ROUNDS }, () => damaged(payload)).filter((each) => validateDottedBatch(each, 1));
  for (const each of valid) {
    const member = new Member(group, 'd');
    group.batches.length = 1;
    member.receive();
    member.append(each, 1);
    const digest = member.kv.digest();
    member.restart();
    if (member.kv.digest() !== digest) t.fail('the checkpoint differs');
  }
  t.ok(valid.length > 0 && valid.length < ROUNDS);
});

t.test(`damaged pieces, seed ${FIRST_SEED}`, async (t) => {
  const { b, group } = written();
  const source = b.kv.openItems(new Map());
  const piece = source.next(Infinity) as Uint8Array;
  let refused = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const member = new Member(group, 'd');
    try {
      joinAll(member.kv, [damaged(piece)], source);
    } catch (error) {
      if (!isKvorumError(error) || error.code !== 'checkpoint_corrupt') throw error;
      refused++;
      continue;
    }
    const digest = member.kv.digest();
    member.restart();
    if (member.kv.digest() !== digest) t.fail('the checkpoint differs');
  }
  t.ok(refused > 0 && refused < ROUNDS);
});

t.test('the difference of two doubles leads from one to the other exactly', async (t) => {
  const draw = () => (prng.uint32() - 2 ** 31) * 10 ** prng.between(-300, 290);
  const parsed = (value: number) => amountOf(Buffer.from(String(value))) ?? Number.NaN;
  const pairs = Array.from({ length: ROUNDS }, () => [draw(), draw()] as const);
  const reached = (from: number, to: number) => valueOfAmount(add(parsed(from), subtract(parsed(to), parsed(from))));
  t.strictSame(
    pairs.filter(([from, to]) => Number(String(Buffer.from(reached(from, to)))) !== to),
    [],
  );
  for (const text of ['', '-', '.', 'e5', '0x10', 'inf', ' 1', '1e99999'])
    t.equal(amountOf(Buffer.from(text)), null, text);
});
