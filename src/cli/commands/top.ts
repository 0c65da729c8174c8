import { InvalidArgumentError, Option, type Command } from 'commander';
import { toKvorumError } from '../../base/errors/error.js';
import {
  CAUSE_NAMES,
  clientText,
  MEASURE_NAMES,
  MEASURES,
  PHASE_NAMES,
  PHASES,
  phaseText,
  ROWS_MAX,
  SAMPLE_SECONDS_MAX,
  type Load,
  type LoadView,
  type Measure,
  type Phases,
  type SlowRequest,
} from '../../base/load-view.js';
import { setTimeout } from '../../base/timers.js';
import { printJson } from '../output/json.js';
import { formatTable } from '../output/table.js';
import { visible } from '../output/visible.js';
import { clientCommand, clientOf, positiveNumber, wantsJson } from './client-command.js';

interface TopFlags {
  readonly seconds?: number;
  readonly by: Measure;
  readonly limit?: number;
  readonly timeout?: number;
}

const SECONDS = 2;
const ROWS = 10;
const WAIT_MS = 10_000;
/** The tables of a screen, and its lines that are not their rows. */
const SCREEN = { tables: CAUSE_NAMES.length + 1, otherLines: 2 * (CAUSE_NAMES.length + 1) + 3 } as const;
/** The characters of a name or key, so that the figures of all rows stay in sight. */
const CELL_CHARACTERS = 48;
/** The width of a terminal from which a slow request shows all its phases. */
const PHASES_COLUMNS_MIN = 120;
const CLEAR_SCREEN = '\x1b[H\x1b[J';

const EXAMPLES = `
In a terminal the view refreshes until Ctrl-C. With --seconds, with -o json or into a pipe, one sample is printed.
Time is the time of execution: waiting is no load. Needs the role admin.

Examples:
  $ kvorum top
  $ kvorum top --by bytes
  $ kvorum top --seconds 5 -o json`;

function upTo(max: number): (text: string) => number {
  return (text) => {
    const value = positiveNumber(text);
    if (value > max) throw new InvalidArgumentError(`The number must be at most ${max}.`);
    return value;
  };
}

export function topCommand(): Command {
  return clientCommand('top', 'Show the busiest users, clients, commands and keys, and the slowest requests')
    .option(
      '--seconds <n>',
      `print one sample of this duration, at most ${SAMPLE_SECONDS_MAX}`,
      upTo(SAMPLE_SECONDS_MAX),
    )
    .addOption(new Option('--by <measure>', 'measure that ranks the rows').choices(MEASURE_NAMES).default('time'))
    .option('--limit <rows>', `rows per table (default: ${ROWS}, or what fits the terminal)`, upTo(ROWS_MAX))
    .addHelpText('after', EXAMPLES)
    .action(async (flags: TopFlags, command: Command) => {
      if (flags.seconds === undefined && process.stdout.isTTY && !wantsJson(command)) await refresh(command, flags);
      const { by, limit = ROWS, seconds = SECONDS, timeout = WAIT_MS } = flags;
      const view = await clientOf(command).top({ by, limit, seconds, timeoutMs: timeout });
      if (wantsJson(command)) printJson(view);
      else process.stdout.write(`${formatLoad(view, by)}\n`);
    });
}

/** Draws sample after sample. Once one has succeeded, an outage is shown and outlasted, since `top` is for incidents. */
async function refresh(command: Command, { by, limit, timeout = WAIT_MS }: TopFlags): Promise<never> {
  const { stdout } = process;
  const client = clientOf(command);
  stdout.write(`Sampling for ${SECONDS} s\n`);
  for (let isFirst = true; ; isFirst = false) {
    const fitting = Math.floor((stdout.rows - SCREEN.otherLines) / SCREEN.tables);
    try {
      const rows = limit ?? Math.min(ROWS, Math.max(1, fitting));
      const view = await client.top({ by, limit: rows, seconds: SECONDS, timeoutMs: timeout });
      stdout.write(`${CLEAR_SCREEN}${formatLoad(view, by, stdout.columns || Infinity)}\n`);
    } catch (error) {
      const { message, spec } = toKvorumError(error);
      if (isFirst || spec.http === 401 || spec.http === 403) throw error;
      stdout.write(`${CLEAR_SCREEN}No sample: ${visible(message)}\n`);
      await new Promise<void>((resolve) => setTimeout(resolve, SECONDS * 1000));
    }
  }
}

function shortened(text: string, characters = CELL_CHARACTERS): string {
  const all = Array.from(text);
  return all.length > characters ? `${all.slice(0, characters - 1).join('')}…` : text;
}

function longestPhase(request: SlowRequest): keyof Phases {
  const msOf = (phase: keyof Phases): number =>
    request[phase] + (phase === 'event_loop_ms' ? request.unread_ms / 2 : 0);
  return PHASE_NAMES.reduce((longest, phase) => (msOf(phase) > msOf(longest) ? phase : longest));
}

/** Where all phases would push the client out of the screen, the table names the longest one instead. */
function formatSlowest(requests: readonly SlowRequest[], columns: number): string {
  if (requests.length === 0) return 'No slow request';
  const isWide = columns >= PHASES_COLUMNS_MIN;
  return formatTable(
    ['slowest ms', ...(isWide ? Object.values(PHASES) : ['mostly']), 'command', 'client', 'replica', 'key'],
    requests.map((request) => [
      request.total_ms.toFixed(1),
      ...(isWide ? PHASE_NAMES.map((phase) => phaseText(request, phase)) : [PHASES[longestPhase(request)]]),
      ...[request.command, clientText(request), request.replica, request.key ?? '-'].map((cell) => shortened(cell)),
    ]),
  );
}

/** The view as lines of at most `columns` characters. */
export function formatLoad(view: LoadView, by: Measure, columns = Infinity): string {
  const { replicas, seconds, slowest, total, unanswered } = view;
  const rates = (load: Load): string[] => [
    (load.time_ms / seconds).toFixed(1),
    (load.requests / seconds).toFixed(1),
    (load.bytes / seconds / 1024).toFixed(1),
  ];
  const table = <Row extends Load>(headers: string[], rows: readonly Row[], cells: (row: Row) => string[]): string =>
    formatTable(
      ['share %', 'time ms/s', 'requests/s', 'KiB/s', ...headers],
      rows.map((row) => [
        ((100 * row[MEASURES[by]]) / (total[MEASURES[by]] || 1)).toFixed(0),
        ...rates(row),
        ...cells(row).map((cell) => shortened(cell)),
      ]),
    );
  const [time, requests, kibibytes] = rates(total);
  const head = [
    `${replicas.length} of ${replicas.length + unanswered.length} replicas, ${seconds} s, by ${by}: ` +
      `${time} ms/s, ${requests} requests/s, ${kibibytes} KiB/s`,
    ...unanswered.map(({ reason, replica }) => visible(`${replica} did not answer: ${reason}`)),
  ];
  const sections = [
    head.join('\n'),
    table(['user'], view.users, ({ user }) => [user]),
    table(['client', 'user', 'protocol', 'replicas'], view.clients, (row) => [
      clientText(row),
      row.user,
      row.protocol,
      row.replicas.join(' '),
    ]),
    table(['command', 'protocol'], view.commands, ({ command, protocol }) => [command, protocol]),
    table(['key', 'keyspace'], view.keys, ({ key, keyspace }) => [key, keyspace]),
    table(['prefix', 'keyspace'], view.prefixes, ({ keyspace, prefix }) => [prefix, keyspace]),
    formatSlowest(slowest, columns),
  ];
  return sections.join('\n\n').replaceAll(/[^\n]+/g, (line) => shortened(line, columns));
}
