import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { UNMETERED } from '../../../src/kv/collections/meter.js';
import { REGISTERS, Sketch } from '../../../src/kv/hyperloglog.js';

function randomRegisters(seed: number, count: number, valueMax: number): Uint8Array {
  const [random, registers] = [createPrng(seed), new Uint8Array(REGISTERS)];
  for (let left = count; left > 0; left--) registers[random.between(0, REGISTERS - 1)] = random.between(0, valueMax);
  return registers;
}

function raisedSingly(sketch: Sketch, registers: Uint8Array): Sketch {
  registers.forEach((value, index) => value > 0 && sketch.raise(index, value));
  return sketch;
}

t.test('a merge by words equals one register by register, in both encodings', async (t) => {
  const all = [randomRegisters(1, 300, 32), randomRegisters(2, 5000, 20), randomRegisters(3, 50_000, 63)];
  for (const old of all) {
    const { bytes } = raisedSingly(new Sketch(UNMETERED), old);
    for (const merged of [...all, randomRegisters(4, 50_000, 63)]) {
      const [sketch, model] = [new Sketch(UNMETERED, bytes), raisedSingly(new Sketch(UNMETERED, bytes), merged)];
      const highest = Buffer.from(old.map((value, index) => Math.max(value, merged[index] as number)));
      t.ok(highest.equals(sketch.registers(merged.slice())), 'the registers of the union');
      sketch.raiseAll(merged);
      t.ok(highest.equals(sketch.registers()), 'the registers after the merge');
      t.ok(Buffer.from(model.bytes).equals(sketch.bytes), 'the string');
      t.equal(String(sketch.raises), String(model.raises));
    }
  }
});
