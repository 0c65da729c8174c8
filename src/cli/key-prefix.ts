/** The option --prefix of `restore` and `export`. */
import { Buffer } from 'node:buffer';
import { InvalidArgumentError, Option } from 'commander';
import type { KeyString } from '../kv/types.js';
import { typedBytes } from './arguments.js';

/** The parsed value has one character per byte, like the keys of a backup. */
export function prefixOption(): Option {
  return new Option('--prefix <text>', 'only keys with this prefix').argParser((text): KeyString => {
    // An unset shell variable must not select every key.
    if (text === '') throw new InvalidArgumentError('A prefix has at least one character.');
    return Buffer.from(typedBytes(text)).toString('latin1');
  });
}
