/** Entries that 0.4 has written. test/compat/effects.test.ts draws random ones from its build. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { commandDocument, commandsOf, commandText } from '../../../src/cli/commands/stored-text.js';
import { countCommands, decodeBatch, validateBatch } from '../../../src/kv/batch-reader.js';
import type { CallRequest, Command } from '../../../src/kv/types.js';
import { Projection } from '../../../src/replica/groups/execution/projection.js';
import { decodeRequest, encodeRequest } from '../../../src/replica/groups/execution/request.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { effort } from '../../fixtures/effort.js';
import { call } from '../../fixtures/replica/scripts.js';
import { batchOf, MapBase, put } from './support.js';

const START_MS = 1_800_000_000_000;

const fromHex = (...lines: readonly string[]): Uint8Array => new Uint8Array(Buffer.from(lines.join(''), 'hex'));
const multi = (...list: readonly CallRequest[]): Command => ({
  operations: [],
  calls: { list, keyBytes: 100, valueBytes: 100_000, level: 3 },
});
const set = (key: string): Command => ({ operations: [put(key, '1')] });
const textOf = (entry: Uint8Array): string[] => (commandsOf(entry, false) ?? []).map(commandText);

/** Three transactions: SET with PX and RPUSH; two reads; DEL, LPOP and APPEND. */
const SAMPLE = fromHex(
  '1100505c18a30100000a89010a04080660036a8001010003016b00046c6973740a000100016c04000001620372617700076e',
  '036e6577240373657467066578706972656c057270757368670364656c6c046c706f702406617070656e640302003101e8a7',
  'f1c2b13401760114010300020005000001000200000103010003000001040203000100021101011b040400050100020602',
);

t.test('a change set completes the blind puts of a replay, and releases the records of a deleted hash', async (t) => {
  const commands = batchOf(set('a'), set('b'), set('c'), multi(call('incr', 'a'), call('del', 'b', 'c', 'h')));
  const recorded = fromHex(
    '0a080a061201611a01310a080a061201621a01310a080a061201631a01310a3b0a04080660036a33000004016100016200',
    '016300016800022406696e63726279670364656c01040001030132010002000300040000010101020103',
  );
  const [found, expected] = [recorded, commands].map((entry) => {
    const base = new MapBase();
    const before = KvStateMachine.open(base, null);
    before.applyBatch(batchOf(set('a'), set('b'), multi(call('hset', 'h', 'f', 'x'.repeat(20_000)))), null);
    const frozen = before.freeze();
    base.flush(frozen);
    const kv = KvStateMachine.open(base, frozen.meta);
    kv.defer();
    kv.applyBatch(entry, null);
    t.ok(kv.isSettled);
    return kv.digest();
  });
  t.equal(found, expected);
});

t.test('a leader does not project an inherited change set, and so waits until it is applied', async (t) => {
  const { projectionBase } = KvStateMachine.open(new MapBase(), null);
  t.equal(new Projection(projectionBase, () => undefined).addEntry(1, SAMPLE), false);
});

t.test('tools show the keys that each command has written', async (t) => {
  t.strictSame(textOf(SAMPLE), [
    'feature level 3, wrote "k"="v" until 2027-01-15T08:00:01.000Z, wrote "list"=list of 2',
    'feature level 3',
    'feature level 3, deleted "k", wrote "list"=list of 1, wrote "raw"="\\u001b"',
  ]);
  t.strictSame(commandsOf(SAMPLE, false)?.map(commandDocument)[0]?.['changes'], [
    { key: 'k', type: 'string', value: 'v', expires_at_ms: START_MS + 1000 },
    { key: 'list', type: 'list', length: 2 },
  ]);
});

t.test('a proposal with a change set is malformed', async (t) => {
  t.notOk(validateBatch(SAMPLE));
  t.equal(decodeRequest(encodeRequest(1, 0, SAMPLE)), null);
});

t.test('tools report a damaged change set, and do not throw', async (t) => {
  const prng = createPrng(1);
  let refused = 0;
  for (let round = 0; round < effort(3000, 100_000); round++) {
    const damaged = SAMPLE.slice();
    for (let left = prng.between(1, 3); left > 0; left--)
      damaged[prng.between(0, SAMPLE.length - 1)] = prng.between(0, 255);
    countCommands(damaged);
    if (decodeBatch(damaged).ok) textOf(damaged);
    else refused++;
  }
  t.ok(refused > 1000, `${refused} are refused`);
});
