/** What a process of tests printed, counted. */
export interface Result {
  readonly pass: number;
  readonly fail: number;
  /** Each failed assertion with its details, and what else says why the process failed. */
  readonly failures: string;
  /** The lines of tests that were skipped. */
  readonly skipped: readonly string[];
}

const SUMMARY = /^# \{ total: \d+(?:, pass: (\d+))?(?:, fail: (\d+))?/gm;
/** A line `not ok` of TAP, with the details below it. */
const FAILED = /^( *)not ok (?!.* # (?:skip|todo)).*(?:\n\1 {2}---\n[^]*?\n\1 {2}\.\.\.$)?/gim;
const SKIPPED = /^ *(?:(?:not )?ok|1\.\.0)\b.* # (?:skip|todo)\b.*|^ *1\.\.0 # .*/gim;
/** What a process says of an error that ended it comes last. */
const LAST_LINES = 40;

export function hasFailure(output: string): boolean {
  return output.search(FAILED) !== -1;
}

/** `reason`: why the process counts as failed whatever it printed, or null. `isStrict`: a skipped test fails. */
export function resultOf(output: string, reason: string | null, isStrict = false): Result {
  const summary = [...output.matchAll(SUMMARY)].at(-1);
  const [pass, fail] = [Number(summary?.[1] ?? 0), Number(summary?.[2] ?? 0)];
  const skipped = [...output.matchAll(SKIPPED)].map(([line]) => line.trim());
  const failure = (failures: string): Result => ({ pass, fail: Math.max(fail, 1), failures, skipped });
  if (reason === null && summary !== undefined && fail === 0) {
    if (isStrict && skipped.length > 0) return failure(`No test may be skipped in CI:\n${skipped.join('\n')}`);
    return { pass, fail, failures: '', skipped };
  }
  const failed = [...output.matchAll(FAILED)].map(([text]) => `${text}\n`).join('');
  if (failed !== '') return failure(`${failed}${reason ?? ''}`);
  const end = output.trimEnd().split('\n').slice(-LAST_LINES).join('\n');
  return failure(`${end}\n${reason ?? 'it printed no result'}`);
}

export interface Time {
  readonly file: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** The comment of together.ts after each file. */
const FILE_TIME = /^# file (\S+) took ([\d.]+) s, ([\d.]+) s of CPU$/gm;
/** The last line of the shell's `times`: the user and system time of its children. */
const CHILD_TIME = /(\d+)m([\d.]+)s (\d+)m([\d.]+)s\n$/;

/** The time of each file of a process that was named `name` and ran for `seconds`. The times add up to those of the process. */
export function timesOf(output: string, name: string, seconds: number): Time[] {
  const parts = CHILD_TIME.exec(output)?.slice(1) ?? [];
  const cpuSeconds = parts.reduce((sum, part, at) => sum + Number(part) * (at % 2 === 0 ? 60 : 1), 0);
  const shared = [...output.matchAll(FILE_TIME)].map(([, file = '', s, cpu]): Time => ({
    file,
    seconds: Number(s),
    cpuSeconds: Number(cpu),
  }));
  const rest = (whole: number, unit: 'seconds' | 'cpuSeconds'): number =>
    Math.max(
      0,
      shared.reduce((left, time) => left - time[unit], whole),
    );
  const file = shared.length === 0 ? name : `${name} (start and child processes)`;
  return [...shared, { file, seconds: rest(seconds, 'seconds'), cpuSeconds: rest(cpuSeconds, 'cpuSeconds') }];
}
