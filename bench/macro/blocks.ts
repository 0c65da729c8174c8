// The generated `<!-- figures: program arguments -->` blocks of the pages, as functions of what the programs printed.

import type { Disturbance } from '../../src/lab/workload/disturbance.js';
import { agreementOf } from './agreement.js';
import { doubtsOf, pictureOf, sectionOf } from './headline.js';
import { formatRows, type Rates, type Row } from './output.js';

/** The command of the README's second table, which has no block of its own. */
export const MICRO_SUMMARY = 'micro/summary';
const NODE_MAJOR_MIN = 24;
const BLOCK = /(<!-- figures: (.+?) -->\n)[^]*?(<!-- end -->)/g;
/** The blocks that are derived from the results of others. */
const DERIVED = new Set(['run', 'headline']);

export interface Result {
  readonly stdout: string;
  readonly disturbance: Disturbance | null;
}

export interface Run {
  readonly commit: string;
  readonly date: string;
  readonly machine: string;
  /** By command. */
  readonly results: ReadonlyMap<string, Result>;
}

export interface Figures {
  /** The new content of each block that the run covers. */
  readonly contents: ReadonlyMap<string, string>;
  readonly picture: string;
  /** All tables of the run, including those that no page has. */
  readonly report: string;
  /** The equal workloads whose rates disagree. */
  readonly differing: readonly string[];
  /** The README's figures that are unfit to publish, each after the name of its program. */
  readonly doubts: readonly string[];
}

/** The reason why figures from this version of Node.js are not published; null if they are. */
export function refusalOf(nodeVersion: string): string | null {
  if (Number.parseInt(nodeVersion, 10) >= NODE_MAJOR_MIN) return null;
  return `Published figures need Node ${NODE_MAJOR_MIN} or newer, and this is Node ${nodeVersion}. Put a newer node first on the PATH. Nothing was measured.`;
}

export const programOf = (command: string): string => command.split(' ')[0] ?? '';
export const wordsOf = (command: string): string[] => [
  `dist/bench/${command === MICRO_SUMMARY ? '' : 'macro/'}${programOf(command)}.js`,
  ...command.split(' ').slice(1),
];
export const tablesOf = (stdout: string): string[] => stdout.match(/(?:^\|.*\n)+/gm) ?? [];

/** True for the commands that the README's tables and picture quote. */
export const isHeadline = (command: string): boolean =>
  ['peers/light-load', MICRO_SUMMARY].includes(programOf(command)) || command.includes('--rows headline');

export function commandsOf(page: string): string[] {
  return [...page.matchAll(BLOCK)].map(([, , command = '']) => command).filter((command) => !DERIVED.has(command));
}

/** The commands in the page's list of other benchmarks. */
export function otherCommandsOf(page: string): string[] {
  return [...page.matchAll(/^- `node dist\/bench\/macro\/(.+?)\.js(.*?)`/gm)].map(
    ([, program, args]) => `${program}${args}`,
  );
}

/** The lines of JSON that `print` puts after each table. */
function documentsOf({ stdout }: Result): { readonly rows?: readonly Row[]; readonly rates?: Rates }[] {
  return (stdout.match(/^\{.*\}$/gm) ?? []).map((line) => JSON.parse(line) as object);
}

const rowsOf = (result: Result): Row[] => documentsOf(result).flatMap(({ rows = [] }) => rows);

function contentOf(command: string, { disturbance, stdout }: Result, commit: string): string {
  const percent = Math.round(100 * ((disturbance?.others ?? 0) + (disturbance?.steal ?? 0)));
  const mark = disturbance?.isDisturbed === true ? ` **Disturbed**: other work took ${percent} % of the machine.` : '';
  return [`\`node ${wordsOf(command).join(' ')}\` at commit \`${commit}\`.${mark}\n`, ...tablesOf(stdout)].join('\n');
}

export function figuresOf({ commit, date, machine, results }: Run): Figures {
  const all = [...results];
  const contents = new Map(all.map(([command, result]) => [command, contentOf(command, result, commit)]));
  const tables = [...contents.values()];
  const origin = `commit \`${commit}\` on ${date}: ${machine}`;
  const quoted = all.filter(([command]) => isHeadline(command));
  const rows = quoted.flatMap(([, result]) => rowsOf(result));
  const doubts = quoted.flatMap(([command, result]) =>
    doubtsOf(rowsOf(result)).map((doubt) => `${programOf(command)}: ${doubt}`),
  );
  contents.set('headline', `${sectionOf(rows)}\nMeasured at ${origin}.\n`);
  const others = all.filter(([command]) => !isHeadline(command));
  const agreement = agreementOf(
    others.flatMap(([command, result]) =>
      documentsOf(result).flatMap(({ rates }) => (rates === undefined ? [] : [{ program: programOf(command), rates }])),
    ),
  );
  const run = `All figures are from one run of ${origin}.\n`;
  contents.set('run', run);
  const report = [run, ...tables, ...(agreement.rows.length > 0 ? [formatRows(agreement.rows)] : [])].join('\n');
  return {
    contents,
    doubts,
    report,
    picture: pictureOf(rows, `Commit ${commit}; ${machine}`),
    differing: agreement.differing,
  };
}

/** Replaces the blocks that have new content, and keeps the others. */
export function fillBlocks(page: string, contents: Figures['contents']): string {
  return page.replaceAll(BLOCK, (block: string, start: string, command: string, end: string) =>
    contents.has(command) ? `${start}\n${contents.get(command)}\n${end}` : block,
  );
}
