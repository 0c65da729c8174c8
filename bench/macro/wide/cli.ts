// The start of the command line, beside that of Node.js itself. The servers' time does not count.

import { runCommandLine, runProgram } from './command-line.js';
import { Inputs } from './inputs.js';
import { perOperation, type Cost } from './measure.js';
import { costOrFailure, withSystems, type Part } from './part.js';
import { Session } from './session.js';
import { ofChildren } from './usage.js';

const ROWS: Readonly<Record<string, string>> = { 'cli-get': 'get text', 'cli-put': 'put greeting hello' };
const NODE = { name: 'node -e 0', protocol: 'none' } as const;
/** A row of half a second has ten starts, so a tick of the clock is one millisecond for each. */
const ROW_MS_PER_START = 50;

async function costOf(start: () => Promise<void>, rowMs: number): Promise<Cost> {
  const starts = Math.ceil(rowMs / ROW_MS_PER_START);
  await start(); // Fills the caches of files and of compiled code.
  const usage = await ofChildren(async () => {
    for (let done = 0; done < starts; done++) await start();
  });
  return perOperation(usage, starts);
}

export const cli: Part = {
  name: 'cli',
  peer: null,
  ids: Object.keys(ROWS),
  run: (ids, systems, { rowMs, scale, seed }, add) =>
    withSystems(systems, async (started) => {
      const inputs = new Inputs(seed, scale);
      for (const { running, spec } of started) {
        const session = new Session(spec, running.port, new Inputs(seed, scale));
        await session.loadFixtures(['text']);
        session.close();
      }
      const bare = await costOf(() => runProgram([process.execPath, '-e', '0']), rowMs);
      for (const id of ids) {
        const row = { id, size: inputs.bytes, isFlat: false };
        for (const each of started) {
          const cost = await costOrFailure(costOf(() => runCommandLine(each, ROWS[id]?.split(' ') ?? []), rowMs));
          add({ ...row, system: each.spec, cost });
        }
        add({ ...row, system: NODE, cost: bare });
      }
    }),
};
