import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Time } from './result.js';

/** The committed times of CI's files, which choose the quick tier and the order of a run. Each line: seconds, CPU seconds, file. */
const PATH = fileURLToPath(new URL('../../../test/runner/times.txt', import.meta.url));

function read(): Map<string, Time> {
  const text = existsSync(PATH) ? readFileSync(PATH, 'utf8') : '';
  const times = [...text.matchAll(/^ *([\d.]+) +([\d.]+) (\S+)$/gm)].map(([, seconds, cpuSeconds, name]): Time => ({
    file: `${name}.test.js`,
    seconds: Number(seconds),
    cpuSeconds: Number(cpuSeconds),
  }));
  return new Map(times.map((time) => [time.file, time]));
}

export const RECORDED: ReadonlyMap<string, Time> = read();

/** Replaces the recorded times of the files that ran, and keeps only those of `files`. */
export function record(times: readonly Time[], files: readonly string[]): void {
  const latest = new Map([...read(), ...times.map((time) => [time.file, time] as const)]);
  const column = (seconds: number): string => seconds.toFixed(1).padStart(5);
  const lines = files
    .toSorted()
    .flatMap((file) => latest.get(file) ?? [])
    .map(
      ({ cpuSeconds, file, seconds }) => `${column(seconds)} ${column(cpuSeconds)} ${file.replace('.test.js', '')}\n`,
    );
  writeFileSync(PATH, lines.join(''));
}
