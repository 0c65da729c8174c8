import t, { type Test } from 'tap';
import { localSource } from '../../../../src/api/archive-source.js';
import { hurryArchivers, stepRewind } from '../../../../src/api/revert-steps.js';
import { RevertWrites } from '../../../../src/api/revert-writes.js';
import { elementsOf } from '../../../../src/kv/collections/chunk.js';
import { planAt } from '../../../../src/transfer/archive/coverage.js';
import { withRecentObjects } from '../../../../src/transfer/archive/recent-objects.js';
import { openArchive } from '../../../../src/transfer/archive/segments.js';
import { ArchiveTail } from '../../../../src/transfer/revert/archive-tail.js';
import { rewind, type Rewound } from '../../../../src/transfer/revert/rewind.js';
import type { RevertTarget, Unit } from '../../../../src/transfer/revert/target.js';
import { undo, type RevertOptions } from '../../../../src/transfer/revert/undo.js';
import { IS_LONG } from '../../../fixtures/effort.js';
import { Archived } from '../archive/archived-redis.js';

t.setTimeout(300_000);

const KEYSPACES = ['likes'];

/** A command that reads the archive through a slow link, and whose leader refuses requests with many elements. */
class DistantCommand {
  roundTripMs = 0;
  elementsMax = Infinity;
  hurries = 0;
  beforeClosing = (): Promise<unknown> => Promise.resolve();
  readonly steps: string[] = [];
  /** The objects that have come through the link. */
  readonly fetched: string[] = [];
  readonly #archived: Archived;

  constructor(archived: Archived) {
    this.#archived = archived;
  }

  get #cluster(): RevertTarget {
    const { router } = this.#archived.cluster.node('n1');
    const elementsIn = ({ items }: Unit): number =>
      items.flatMap(({ chunk }) => (chunk ? elementsOf(chunk) : [])).length;
    return {
      catalog: () => localSource(router).catalog(),
      hurry: () => (this.hurries++, hurryArchivers(router)),
      rewind: async (step) => {
        if (this.steps.push(step.step) === 1) await this.beforeClosing();
        return await stepRewind(router, step);
      },
      write: async (name, units, mode) =>
        units.reduce((sum, unit) => sum + elementsIn(unit), 0) > this.elementsMax
          ? units.map(() => 'too_large')
          : await new RevertWrites(router, router.keyspace(name)!, mode, undefined).run(units),
    };
  }

  async open(): Promise<RevertOptions> {
    const archived = this.#archived;
    const { newStore, target: near } = archived.optionsFor(await archived.caughtUp());
    const get = async (name: string): Promise<Uint8Array | null> => {
      const object = await near.get(name);
      await archived.cluster.sleep(this.roundTripMs);
      if (object !== null) this.fetched.push(name);
      return object;
    };
    const target = withRecentObjects({ ...near, get });
    let draws = 0;
    return {
      ...archived.cluster.time,
      tail: new ArchiveTail(target, (await openArchive(target)).contents!),
      cluster: this.#cluster,
      scratch: { newStore, discard: () => Promise.resolve() },
      isDryRun: false,
      random: () => ++draws,
      onKey: () => undefined,
      warn: () => undefined,
    };
  }

  async rewind(atMs: number): Promise<Rewound> {
    const options = await this.open();
    const { choices } = planAt(options.tail.contents, atMs, KEYSPACES);
    const rewound = await rewind(
      { atMs, keyspaces: KEYSPACES, prefix: '', choices },
      { ...options, create: async () => undefined },
    );
    await this.#archived.between(); // The leaders log the opening.
    return rewound;
  }
}

/** Returns a time before the wrong write. */
async function withWrongPrice(t: Test, segmentMs: number): Promise<readonly [Archived, DistantCommand, number]> {
  const archived = await Archived.start(t, { engine: 'raft' }, segmentMs);
  await archived.ask('n1', 'app', 'SET price right');
  const atMs = await archived.between();
  await archived.ask('n1', 'app', 'SET price wrong');
  return [archived, new DistantCommand(archived), atMs];
}

t.test('each hurry causes one segment, and no object is fetched twice', async (t) => {
  const [archived, command, atMs] = await withWrongPrice(t, 5000);
  command.roundTripMs = 400;
  const [before, startMs] = [(await archived.caughtUp()).segments.at(-1)!.last, await archived.between()];
  const { pauseMs } = await command.rewind(atMs);
  const segments = (await archived.caughtUp()).segments.at(-1)!.last - before;
  const regular = Math.ceil(((await archived.between()) - startMs) / 5000);
  t.ok(segments <= command.hurries + regular, `${segments} segments for ${command.hurries} hurries`);
  t.ok(pauseMs! < 3 * command.roundTripMs, `a pause of ${pauseMs} ms of simulated time`);
  t.strictSame(command.fetched, [...new Set(command.fetched)]);
  t.matchStrict((await archived.ask('n1', 'app', 'GET price'))[0], /right/);
});

t.test('a distant command catches up with 20 segments a second, which a hurried archiver of 0.10 writes', async (t) => {
  const [archived, command, atMs] = await withWrongPrice(t, 50);
  command.roundTripMs = 400;
  const { pauseMs } = await command.rewind(atMs);
  t.ok(pauseMs! < 5 * command.roundTripMs, `a pause of ${pauseMs} ms of simulated time`);
  t.matchStrict((await archived.ask('n1', 'app', 'GET price'))[0], /right/);
});

if (IS_LONG)
  t.test('a command that stays far behind closes nothing', async (t) => {
    const [, command, atMs] = await withWrongPrice(t, 20_000);
    command.roundTripMs = 11_000;
    await t.rejects(command.rewind(atMs), { code: /^archive_behind$/, message: /has closed nothing/ });
    t.strictSame(command.steps, []);
  });

t.test('a key that is compared before the pause is judged again if it changes meanwhile', async (t) => {
  for (const meanwhile of ['SET same 1', 'FLUSHDB,SET same 1']) {
    const archived = await Archived.start(t, { engine: 'raft' });
    await archived.ask('n1', 'app', 'MSET same 1 a 2 b 3', 'HSET hash f v', 'SET timed 4 EX 3600');
    const atMs = await archived.between();
    await archived.ask('n1', 'app', 'FLUSHDB');
    const command = new DistantCommand(archived);
    command.beforeClosing = () => archived.ask('n1', 'app', ...meanwhile.split(','));
    t.hasStrict((await command.rewind(atMs)).keyspaces[0], { restored: 4, deleted: 0 }, meanwhile);
    const reads = ['MGET same a b timed', 'HGET hash f', 'PERSIST timed', 'PERSIST a'];
    t.strictSame(await archived.ask('n1', 'app', ...reads), ['*4 1 2 3 4', 'v', ':1', ':0']);
  }
});

for (const way of ['rewind', 'undo'] as const) {
  t.test(`${way}: requests and chunks are divided until the leader takes them`, async (t) => {
    const archived = await Archived.start(t, { engine: 'raft' });
    const words = (count: number): string => Array.from({ length: count }, (_, n) => `m${n}`).join(' ');
    const keys = ['long', 'short', 'set', 'stream'];
    const reads = ['LRANGE long 0 -1', 'LRANGE short 0 -1', 'SCARD set', 'XRANGE stream - +', 'XINFO GROUPS stream'];
    const entries = Array.from({ length: 150 }, (_, n) => `XADD stream ${n + 1}-0 f v`);
    const collections = [`RPUSH long ${words(2500)}`, `RPUSH short ${words(90)}`, `SADD set ${words(1024)}`];
    await archived.ask('n1', 'app', ...collections, ...entries, 'XGROUP CREATE stream workers 7');
    const [past, atMs] = [await archived.ask('n1', 'app', ...reads), await archived.between()];
    await archived.ask('n1', 'app', `DEL ${keys.join(' ')}`);
    const command = new DistantCommand(archived);
    command.elementsMax = 100;
    if (way === 'rewind') await command.rewind(atMs);
    else
      await undo(
        { sinceMs: atMs, keyspaces: KEYSPACES, prefix: '', by: [], isPartial: false, invertsIncrements: false },
        await command.open(),
      );
    t.strictSame(await archived.ask('n1', 'app', ...reads), past);
  });
}
