import { writeFileSync } from 'node:fs';
import { Command, InvalidArgumentError, Option } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { CAUSAL_KINDS } from '../../lab/check/causal/records.js';
import { CAUSAL_LEVELS, type CausalLevel } from '../../lab/check/causal/types.js';
import type { CheckResult } from '../../lab/check/check.js';
import { explainViolation, type Explanation } from '../../lab/check/explain.js';
import { formatOperation } from '../../lab/check/history.js';
import { renderViolation } from '../../lab/check/html.js';
import { createModel, MODEL_NAMES, type Model, type ModelName } from '../../lab/check/model.js';
import { completionOf, type Operation } from '../../lab/check/operation.js';
import { checkInParallel } from '../../lab/check/parallel.js';
import { partitionByKey } from '../../lab/check/partition.js';
import { quote } from '../../lab/check/quote.js';
import { describeViolation } from '../../lab/check/text.js';
import { printJson } from '../output/json.js';
import { readHistory } from './check-input.js';
import { runSessionModel, SESSION_MODELS, type SessionModel } from './check-causal.js';

const KEYS_SHOWN_MAX = 10;
const PROGRESS_MS = 200;

const EXAMPLES = `
Verdicts: linearizable (exit code 0), not linearizable (9), undecided within the budget (9: that is not a pass).
--model causal asks for causal consistency instead, --model sessions for read your writes and monotonic reads.
A line of a history, described in docs/check.md:
  {"client":1,"op":"put","key":"x","value":"1","call":100,"return":250,"ok":true}

Examples:
  $ kvorum check history.ndjson
  $ kvorum check --html why.html history.ndjson         # a timeline of the violation, for a browser
  $ kvorum check --init "" history.ndjson               # keys start with "" instead of being absent
  $ kvorum check --model causal --level cc history.ndjson
  $ zcat history.ndjson.gz | kvorum check -o json -`;

interface CheckFlags {
  readonly model: ModelName | SessionModel;
  readonly level?: CausalLevel;
  readonly init?: string;
  readonly absentEmpty?: boolean;
  readonly html?: string;
  readonly budget?: number;
}

/** `kvorum check`: checks a recorded history against a consistency model, and explains any violation. */
export function checkCommand(): Command {
  return new Command('check')
    .description('Check whether a recorded history is linearizable, or causal; exit code 9 when it is not')
    .argument('<history.ndjson>', 'history file, one JSON object per line; - for stdin')
    .addOption(
      new Option('--model <name>', 'data model of a key, or a session consistency model')
        .choices([...MODEL_NAMES, ...SESSION_MODELS])
        .default('kv'),
    )
    .addOption(new Option('--level <name>', 'variant of --model causal (default: ccv)').choices(CAUSAL_LEVELS))
    .option('--init <text>', 'initial value of keys (default: absent)')
    .option('--absent-empty', 'treat "" and an absent key as equal')
    .option('--html <file>', 'write a timeline of the violation to this file')
    .addOption(new Option('--budget <steps>', 'maximum search steps per key').argParser(steps))
    .addHelpText('after', EXAMPLES)
    .action((file: string, flags: CheckFlags, self: Command) => {
      return run(file, flags, self.optsWithGlobals()['output'] === 'json');
    });
}

async function run(file: string, flags: CheckFlags, json: boolean): Promise<void> {
  const name = file === '-' ? 'stdin' : file;
  refuseUnused(flags);
  const options = { init: flags.init ?? null, absentEmpty: flags.absentEmpty === true };
  const { model: modelName } = flags;
  if (modelName === 'causal' || modelName === 'sessions') {
    const history = await readHistory(file, name, CAUSAL_KINDS, true);
    const { html, level = 'ccv' } = flags;
    runSessionModel(history, { name, model: modelName, level, options, html, json });
    return;
  }
  const model = createModel(modelName, options);
  const history = await readHistory(file, name, model.kinds, false);
  const startedMs = performance.now();
  const partitions = partitionByKey(history, model);
  const progress = startProgress(history.length);
  const result = await checkInParallel(partitions, model, { budget: flags.budget, onDecided: progress.onDecided });
  progress.end();
  const tookMs = performance.now() - startedMs;
  const explanation = result.violation === null ? null : explainViolation(result.violation, model);
  if (explanation !== null && flags.html !== undefined) {
    writeFileSync(flags.html, renderViolation(explanation));
    process.stderr.write(`timeline in ${flags.html}\n`);
  }
  if (json)
    printJson({ file: name, ...document(result, history, model, tookMs), violation: violationJson(explanation) });
  else process.stdout.write(report(name, result, history, model, tookMs, explanation));
  if (result.operations === 0) process.stderr.write('warning: nothing was checked: there is no operation\n');
  refuse(name, result, explanation);
}

/** Rejects flags that the model ignores, which the user would assume to have an effect. */
function refuseUnused({ absentEmpty, budget, init, level, model }: CheckFlags): void {
  const refuse = (option: string): never => {
    throw new KvorumError('usage', `--model ${model} has no use for ${option}`);
  };
  if (level !== undefined && model !== 'causal') refuse('--level');
  if (budget !== undefined && (model === 'causal' || model === 'sessions')) refuse('--budget');
  if (model === 'sessions' && init !== undefined) refuse('--init');
  if (model === 'sessions' && absentEmpty === true) refuse('--absent-empty');
}

/** Throws `check_failed` (exit code 9) unless the history is linearizable. */
function refuse(name: string, { undecided, verdict }: CheckResult, explanation: Explanation | null): void {
  if (explanation !== null) {
    throw new KvorumError('check_failed', `${name} is not linearizable: key ${quote(explanation.key, 60)}`);
  }
  if (verdict !== 'unknown') return;
  throw new KvorumError(
    'check_failed',
    `${name} is undecided: ${undecided.length === 1 ? 'a key' : `${undecided.length} keys`} took more steps, or memory, than allowed`,
  );
}

/** The text that replaces the verdict for an empty history, which usually means that the recorder failed. */
const NOTHING_CHECKED = 'nothing was checked, there is no operation';
const VERDICTS = { ok: 'linearizable', violation: 'not linearizable', unknown: 'undecided' } as const;

function report(
  name: string,
  result: CheckResult,
  history: readonly Operation[],
  model: Model,
  tookMs: number,
  explanation: Explanation | null,
): string {
  const { keys, operations, undecided, verdict } = result;
  const silent = history.length - operations;
  const counts = [
    `model ${model.name}`,
    `${operations} operation${operations === 1 ? '' : 's'}${silent > 0 ? ` (and ${silent} without effect or answer)` : ''}`,
    `${keys} key${keys === 1 ? '' : 's'}`,
    `${tookMs < 10 ? tookMs.toFixed(1) : Math.round(tookMs)} ms`,
  ];
  const word = operations === 0 ? NOTHING_CHECKED : VERDICTS[verdict];
  const lines = [`${name}: ${word} · ${counts.join(' · ')}`];
  if (explanation !== null) lines.push('', describeViolation(explanation));
  if (verdict === 'unknown') {
    const shown = undecided.slice(0, KEYS_SHOWN_MAX).map((key) => quote(key, 60));
    const more = undecided.length - shown.length;
    lines.push(
      `undecided: ${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`,
      'A larger --budget may decide it. So does a history with more keys, fewer clients at a time, or unique values.',
    );
  }
  return `${lines.join('\n')}\n`;
}

function document(result: CheckResult, history: readonly Operation[], model: Model, tookMs: number): object {
  const { keys, operations, steps, undecided, verdict } = result;
  return {
    verdict,
    model: model.name,
    operations,
    unknown_outcomes: history.filter((operation) => completionOf(operation) === 'open').length,
    left_out: history.length - operations,
    keys,
    steps,
    took_ms: Math.round(tookMs),
    undecided,
  };
}

function violationJson(explanation: Explanation | null): object | null {
  if (explanation === null) return null;
  const { culprit, key, operations, possible, prefix, witnesses } = explanation;
  const json = (operation: Operation): object => ({
    line: operation.line,
    ...(JSON.parse(formatOperation(operation)) as object),
    ...(operation.times === undefined ? {} : { times: operation.times }),
  });
  return {
    key,
    operations,
    prefix,
    culprit: json(culprit),
    possible_values: possible,
    witnesses: witnesses.map(({ operation, place, running }) => ({ ...json(operation), place, running })),
  };
}

/** Shows the progress of the check on a terminal. */
function startProgress(operations: number): { onDecided: (count: number) => void; end: () => void } {
  if (!process.stderr.isTTY) return { onDecided: () => undefined, end: () => undefined };
  let decided = 0;
  let shownMs = performance.now();
  let isShown = false;
  return {
    onDecided: (count) => {
      decided += count;
      const nowMs = performance.now();
      if (nowMs - shownMs < PROGRESS_MS) return;
      shownMs = nowMs;
      isShown = true;
      process.stderr.write(`\rchecked ${decided} of ${operations} operations`);
    },
    end: () => {
      if (isShown) process.stderr.write('\r\u001b[K');
    },
  };
}

function steps(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) throw new InvalidArgumentError('a whole number from 1 is needed');
  return value;
}
