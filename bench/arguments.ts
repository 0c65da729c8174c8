// The command line of the benchmark programs.

import { writeSync } from 'node:fs';
import { relative } from 'node:path';

const OPTION = /\[(--[a-z-]+)( [^\]]+)?\]/g;
const OPERAND = /<[^>]+>|\[[^\]]+\]/g;
const WORDS = process.argv.slice(2);

/**
 * Checks the command line against the program's usage, and returns the operands. A program calls this first: it exits
 * after `--help`, and with 2 after an argument that the usage lacks.
 *
 * A usage consists of `[--option value]`, `[--flag]`, `<operand>`, `[optional operand]` and `[operands …]`.
 */
export function checkUsage(usage: string): string[] {
  const text = `usage: node ${relative('.', process.argv[1] ?? '')} ${usage}`.trimEnd();
  const refuse = (reason: string): never => exit(2, `${reason}\n${text}`);
  if (WORDS.includes('--help') || WORDS.includes('-h')) exit(0, text);
  const takesValue = new Map([...usage.matchAll(OPTION)].map(([, name, value]) => [name, value !== undefined]));
  const operands: string[] = [];
  for (let at = 0; at < WORDS.length; at++) {
    const word = WORDS[at] ?? '';
    if (!word.startsWith('-')) operands.push(word);
    else if (!takesValue.has(word)) refuse(`unknown option ${word}`);
    else if (WORDS.indexOf(word) < at) refuse(`${word} is given twice`);
    else if (takesValue.get(word) === true && (WORDS[++at] ?? '--').startsWith('--')) refuse(`${word} needs a value`);
  }
  const declared = usage.replaceAll(OPTION, '').match(OPERAND) ?? [];
  const missing = declared[operands.length];
  if (missing?.startsWith('<') === true) refuse(`${missing} is missing`);
  if (operands.length > declared.length && declared.at(-1)?.endsWith('…]') !== true)
    refuse(`unexpected argument ${operands[declared.length]}`);
  return operands;
}

function exit(status: 0 | 2, text: string): never {
  writeSync(status === 0 ? 1 : 2, `${text}\n`);
  process.exit(status);
}

export function hasFlag(name: string): boolean {
  return WORDS.includes(`--${name}`);
}

export function argument(name: string): string | undefined {
  return hasFlag(name) ? WORDS[WORDS.indexOf(`--${name}`) + 1] : undefined;
}

export function numberArgument(name: string, otherwise: number): number {
  const value = Number(argument(name) ?? otherwise);
  return value > 0 ? value : exit(2, `--${name} takes a positive number`);
}
