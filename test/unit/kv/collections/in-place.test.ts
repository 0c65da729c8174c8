import assert from 'node:assert/strict';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { Budget, UNLIMITED } from '../../../../src/commands/budget.js';
import { StagedTransaction } from '../../../../src/commands/transaction.js';
import { CountedTree } from '../../../../src/kv/collections/counted-tree.js';
import { DirectWrites } from '../../../../src/kv/collections/direct-writes.js';
import type { FrozenRecords } from '../../../../src/kv/records.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { bytes } from '../support.js';

const KEY_BYTES = 4;
const ALL = { start: '', end: null, limit: Infinity };
const textOf = (value: Uint8Array) => Buffer.from(value).toString('latin1');
const shown = (records: readonly (readonly [string, Uint8Array])[]) =>
  JSON.stringify(records.map(([key, value]) => [key, textOf(value)]));

/** One tree in an unpacked collection, which is edited in place or by copies. */
class Stored extends CollectionState {
  /** The number of edits that were made in place. */
  inPlace = 0;
  readonly #nodeBytes: number;
  readonly #isDirect: boolean;

  constructor(nodeBytes: number, isDirect: boolean) {
    super();
    this.#nodeBytes = nodeBytes;
    this.#isDirect = isDirect;
    this.transact((tx) => {
      const collection = tx.create('key', 'stream');
      collection.set('large', new Uint8Array(5000));
      collection.delete('large');
      tx.store(collection);
    });
  }

  /** Runs each edit as one call of a transaction. With `fails`, all are rolled back. */
  run(edits: readonly ((tree: CountedTree) => void)[], fails = false): void {
    const direct = this.#isDirect ? new DirectWrites(this.state.elements) : undefined;
    const tx = new StagedTransaction(this.state, { valueBytes: 0, budget: new Budget(UNLIMITED), direct });
    tx.save(false);
    for (const edit of edits) {
      const collection = tx.collection('key', 'stream') ?? assert.fail();
      const mark = direct?.mark;
      edit(new CountedTree(collection, 'T', KEY_BYTES, this.#nodeBytes));
      if (direct?.mark !== mark) this.inPlace++;
      tx.store(collection);
    }
    if (fails) tx.rollBack();
    else this.state.commit(tx);
  }

  get records(): string {
    return shown(this.state.elements.scan(ALL));
  }
}

function drawText(random: Prng): string {
  const shared = 'p'.repeat(random.float() < 0.01 ? 400 : 4 * random.between(0, 1));
  return shared + Array.from({ length: random.between(1, 6) }, () => '\0apq\xff'[random.between(0, 4)]).join('');
}

/** Draws moves of a sorted tree, often at its ends, and applies them to the model. */
function drawMoves(random: Prng, model: Set<string>, growth: number): (tree: CountedTree) => void {
  const sorted = [...model].sort();
  const drawn = Array.from({ length: [1, 1, 2, 2, 5][random.between(0, 4)] ?? 0 }, () => {
    const index = random.float() < 0.2 ? random.between(-3, 2) : random.between(0, sorted.length);
    const near = sorted.at(index) ?? 'a';
    if (random.float() > growth) return near;
    return random.float() < 0.3 ? [`${near}a`, near.slice(0, -1)][random.between(0, 1)] || '\0' : drawText(random);
  });
  const moves = [...new Set(drawn)].sort().map((text) => ({ text, delta: model.has(text) ? -1 : 1 }));
  for (const { text } of moves) if (!model.delete(text)) model.add(text);
  return (tree) => tree.move(moves, ({ text }) => bytes(text));
}

t.test(
  'edits in place give the records of copies, and change nothing that a reader or a checkpoint holds',
  async (t) => {
    let [edits, inPlace] = [0, 0];
    for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(12, 100); seed++) {
      const random = createPrng(seed);
      const nodeBytes = random.between(70, 200);
      const [direct, copied] = [new Stored(nodeBytes, true), new Stored(nodeBytes, false)];
      const model = new Set<string>();
      const held: (readonly [Uint8Array, string])[] = [];
      let frozen: { records: FrozenRecords; text: string } | null = null;
      for (let step = 0; step < 500; step++) {
        const where = `seed ${seed}, step ${step}`;
        const fails = random.float() < 0.15;
        const changed = fails ? new Set(model) : model;
        const drawn = Array.from({ length: random.between(1, 2) }, () =>
          drawMoves(random, changed, step < 300 ? 0.8 : 0.2),
        );
        const read = (tree: CountedTree): void => {
          const element = tree.length === 0 ? bytes('') : tree.at(random.between(0, tree.length - 1));
          held.push([element, textOf(element)]);
        };
        edits += drawn.length;
        direct.run([...drawn, read], fails);
        copied.run(drawn, fails);
        if (random.float() < 0.3) direct.state.end();
        // A scan shares all nodes, so most steps go without one.
        if (random.float() < 0.1) assert.ok(direct.records === copied.records, where);
        if (random.float() > 0.03) continue;
        if (frozen === null) frozen = { records: direct.state.freeze(), text: copied.records };
        else {
          assert.ok(shown(direct.state.elements.scanFrozen(ALL)) === frozen.text, where);
          endFreeze(direct, random.float() < 0.5 ? frozen.records : null);
          frozen = null;
        }
      }
      assert.ok(direct.records === copied.records, `seed ${seed}`);
      for (const [element, text] of held) assert.equal(textOf(element), text, `seed ${seed}`);
      direct.run([(tree) => assert.deepEqual([...tree.entries()].map(textOf), [...model].sort())]);
      inPlace += direct.inPlace;
    }
    t.ok(inPlace > edits / 3, `${inPlace} of ${edits} edits were made in place`);
  },
);

t.test('the removal of the first element of a leaf changes its separator as a copy would', async (t) => {
  const [direct, copied] = [new Stored(200, true), new Stored(200, false)];
  const elements = Array.from({ length: 200 }, (_, at) => bytes(String(1000 + at)));
  for (const stored of [direct, copied]) {
    stored.run([(tree) => tree.insert(0, elements)]);
    for (const element of elements.filter((_, at) => at % 2 === 1))
      stored.run([(tree) => tree.move([{ delta: -1 }], () => element)]);
  }
  t.ok(direct.inPlace > 0 && direct.records === copied.records, 'the records are equal');
});

function endFreeze({ base, state }: CollectionState, written: FrozenRecords | null): void {
  if (written === null) return state.abandonFreeze();
  base.flush(written);
  state.thaw();
}

t.test('a node that is shared or copied between its edits counts once towards the size of the memtable', async (t) => {
  const stored = new Stored(1536, true);
  const move = (text: string, delta: number) => (tree: CountedTree) => tree.move([{ delta }], () => bytes(text));
  for (let number = 1000; number < 3000; number++) stored.run([move(String(number), 1)]);
  stored.run([move('2000', -1)]);
  stored.checkpoint();
  const sizes = Array.from({ length: 50 }, () => {
    stored.run([move('2000', 1), (tree) => tree.at(1000), move('2000', -1)]);
    stored.run([(tree) => tree.replace(1000, tree.at(1000))]);
    stored.run([move('2000', 1), move('2000', -1)]);
    stored.state.end();
    return stored.state.valueBytes;
  });
  t.ok((sizes[0] ?? 0) >= 2 * 1536, 'with its capacity');
  t.equal(sizes.at(-1), sizes[0]);
});
