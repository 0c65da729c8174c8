import { PassThrough } from 'node:stream';
import t from 'tap';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { confirm, type Terminal } from '../../../src/cli/commands/confirm.js';
import { formatError } from '../../../src/cli/output/error.js';
import { exactly } from '../../fixtures/patterns.js';

const WHAT = 'n2 leaves the cluster for ever.';

function terminal(answer: string | null, isTTY = true): { terminal: Terminal; shown: () => string } {
  const input = Object.assign(new PassThrough(), { isTTY });
  const output = Object.assign(new PassThrough(), { isTTY });
  if (answer === null) input.end();
  else input.write(`${answer}\n`);
  return { terminal: { input, output }, shown: () => String(output.read() ?? '') };
}

t.test('a command that cannot be undone asks at a terminal', async (t) => {
  for (const answer of ['y', 'Yes', ' YES ']) {
    const { shown, terminal: typed } = terminal(answer);
    await confirm({ opts: () => ({}) } as never, WHAT, typed);
    t.matchStrict(shown(), /n2 leaves the cluster for ever\.\s+Go on\? \[y\/N\]/);
  }
  for (const answer of ['', 'n', 'yup', null]) {
    const asked = confirm({ opts: () => ({}) } as never, WHAT, terminal(answer).terminal);
    await t.rejects(asked, { code: exactly('usage'), message: exactly('Nothing was changed') }, `answered ${answer}`);
    t.equal(await asked.catch((error: KvorumError) => formatError(error)), 'Nothing was changed', 'no mistake');
  }
});

t.test('scripts are not asked, and neither are users of --yes', async (t) => {
  const script = terminal('n', false);
  await confirm({ opts: () => ({}) } as never, WHAT, script.terminal);
  t.equal(script.shown(), '');
  const sure = terminal('n');
  await confirm({ opts: () => ({ yes: true }) } as never, WHAT, sure.terminal);
  t.equal(sure.shown(), '');
});
