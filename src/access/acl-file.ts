import { Buffer } from 'node:buffer';
import { KvorumError } from '../base/errors/error.js';
import { misreadingOf } from '../base/text-encoding.js';

/** One user of an ACL file, or of the reply of ACL LIST. */
export interface AclLine {
  /** The number of the line, from 1. */
  readonly number: number;
  readonly name: string;
  /** The rules, as byte strings. */
  readonly rules: readonly string[];
}

export function lineError(number: number, detail: string): KvorumError {
  return new KvorumError('bad_request', `Line ${number}: ${detail}`);
}

/** Parses lines of the form `user <name> <rule> …`, apart from empty ones and comments. An error quotes no line, which may hold a password. */
export function parseAclLines(lines: readonly string[]): readonly AclLine[] {
  const names = new Set<string>();
  return lines.flatMap((line, at) => {
    const number = at + 1;
    const words = line.split(/[\t\r ]+/).filter((word) => word !== '');
    const [keyword = '#', name, ...rules] = words;
    if (keyword.startsWith('#')) return [];
    const misreading = misreadingOf(line);
    if (misreading !== null) throw lineError(number, `The line ${misreading}`);
    if (keyword.toLowerCase() !== 'user' || name === undefined)
      throw lineError(number, 'A line begins with the word user and a name');
    if (rules.includes('#')) throw lineError(number, 'A comment takes a line of its own');
    if (names.has(name)) throw lineError(number, 'An earlier line has the same user');
    names.add(name);
    return { number, name, rules: rules.map((rule) => Buffer.from(rule).toString('latin1')) };
  });
}
