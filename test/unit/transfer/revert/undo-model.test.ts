/** Random commands of two authors, undone against a model that knows only what a client reads after each command. */
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { UndoSite } from './undo-site.js';

t.setTimeout(600_000);

type Cells = Record<string, string | undefined>;

interface Drawn {
  readonly line: string;
  /** The cells that it assigns, also with their present values, and the one that it increments. */
  readonly assigns?: readonly string[];
  readonly increments?: string;
}

interface Traced {
  readonly former: string | undefined;
  state: 'selected' | 'settled' | 'counter' | 'written';
  amount: number;
}

function draw(prng: Prng, prefix: string, isBad: boolean, entries: { last: number }): Drawn {
  const pick = <T>(list: readonly T[]): T => list[prng.between(0, list.length - 1)]!;
  // Long names unpack a collection, and stand in its records as their hashes.
  const [name, other] = [0, 1].map(() => `m${prng.between(1, 7)}`.padEnd(pick([0, 0, 900]), '~'));
  const [h, s, z, x] = ['h', 's', 'z', 'x'].map((type) => prefix + type) as [string, string, string, string];
  const n = prng.between(1, 3);
  const entry = (): string => `${prng.between(1, entries.last + 1)}-0`;
  const commands: readonly (() => Drawn)[] = [
    () => ({ line: `HSET ${h} ${name} ${n} ${other} ${n}`, assigns: [`${h}/${name}`, `${h}/${other}`] }),
    () => ({ line: `HDEL ${h} ${name} ${other}` }),
    () => ({ line: `HINCRBY ${h} ${name} ${n}`, increments: `${h}/${name}` }),
    () => ({ line: `SADD ${s} ${name} ${other}` }),
    () => ({ line: `SREM ${s} ${name}` }),
    () => ({ line: `SPOP ${s}` }),
    () => ({ line: `ZADD ${z} ${n} ${name} ${n} ${other}` }),
    () => ({ line: `ZINCRBY ${z} ${n} ${name}`, increments: `${z}/${name}` }),
    () => ({ line: pick([`ZREM ${z} ${name}`, `ZPOPMIN ${z}`, `ZREMRANGEBYSCORE ${z} ${n} ${n}`]) }),
    () => ({ line: `XADD ${x} ${++entries.last}-0 n ${name}` }),
    () => ({ line: `XADD ${x} ${++entries.last}-0 n ${name}` }),
    () => ({ line: pick([`XDEL ${x} ${entry()} ${entry()}`, `XTRIM ${x} MINID ${entry()}`]) }),
  ];
  return isBad && prng.between(0, 15) === 0 ? { line: `DEL ${pick([h, s, z, x])}` } : pick(commands)();
}

function note(
  traced: Map<string, Traced>,
  isBad: boolean,
  { assigns = [], increments }: Drawn,
  before: Cells,
  after: Cells,
): void {
  for (const cell of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const known = traced.get(cell);
    if (before[cell] === after[cell] && (isBad || !assigns.includes(cell))) continue;
    if (isBad) {
      const trace =
        known === undefined || known.state === 'settled'
          ? { former: before[cell], state: 'selected' as const, amount: 0 }
          : known;
      trace.amount += Number(after[cell] ?? 0) - Number(before[cell] ?? 0);
      if (trace.state === 'counter' && after[cell] === undefined) trace.state = 'written';
      traced.set(cell, trace);
    } else if (known?.state === 'selected' || known?.state === 'counter') {
      const isFormer = known.state === 'selected' && after[cell] === known.former;
      known.state = increments === cell ? 'counter' : isFormer ? 'settled' : 'written';
    }
  }
}

t.test(`a partial undo restores every element that nobody else has written, and lists the others`, async (t) => {
  const [site, prng] = [await UndoSite.start(t), createPrng(FIRST_SEED)];
  const totals = { restored: 0, inverted: 0, kept: 0 };
  for (let round = effort(4, 60); round > 0; round--) {
    const [prefix, entries, traced] = [`${round}:`, { last: 0 }, new Map<string, Traced>()];
    const invertsIncrements = round % 2 === 0;
    await site.good(...Array.from({ length: prng.between(0, 80) }, () => draw(prng, prefix, false, entries).line));
    await site.begin();
    let cells: Cells = await site.cells(prefix);
    for (let left = 50; left > 0; left--) {
      const isBad = prng.between(0, 1) === 0;
      const drawn = draw(prng, prefix, isBad, entries);
      // The leader runs a transaction, and may log its records instead of its command.
      await site[isBad ? 'bad' : 'good'](...(prng.between(0, 2) === 0 ? ['MULTI', drawn.line, 'EXEC'] : [drawn.line]));
      const after = await site.cells(prefix);
      note(traced, isBad, drawn, cells, after);
      cells = after;
    }
    const [expected, kept] = [{ ...cells }, [] as string[]];
    for (const [cell, { amount, former, state }] of traced) {
      if (state === 'settled' || (state === 'counter' ? amount === 0 : former === cells[cell])) continue;
      const isInverted = state === 'counter' && invertsIncrements;
      totals[state === 'selected' ? 'restored' : isInverted ? 'inverted' : 'kept']++;
      if (isInverted) expected[cell] = String(Number(cells[cell]) - amount);
      else if (state !== 'selected') kept.push(`${cell.slice(0, cell.indexOf('/'))} ${state}`);
      else if (former === undefined) delete expected[cell];
      else expected[cell] = former;
    }
    for (const run of ['the undo', 'its repetition']) {
      const { actions } = await site.undo({ isPartial: true, invertsIncrements });
      const listed = actions.map((each) => `${each.key} ${each.action === 'keep' ? each.reason : ''}`);
      t.strictSame([await site.cells(prefix), listed.sort()], [expected, kept.sort()], `round ${round}: ${run}`);
    }
  }
  t.ok(Math.min(totals.restored, totals.kept) > 0, JSON.stringify(totals));
});
