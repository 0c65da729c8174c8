/** The option --prefix of the commands that read backups and archives. */
import { Buffer } from 'node:buffer';
import { Option, type Command } from 'commander';
import { KvorumError } from '../base/errors/error.js';
import { KEY_ENCODINGS, keyArgument, type KeyEncoding } from './arguments.js';

/** The action gets a prefix with one character per byte, like the keys of a backup. */
export function addPrefixOptions(command: Command): Command {
  return command
    .option('--prefix <text>', 'only keys with this prefix')
    .addOption(
      new Option('--key-encoding <form>', 'encoding of --prefix: %00%ff in percent form, AP8= in base64')
        .choices(KEY_ENCODINGS)
        .default('text'),
    )
    .hook('preAction', () => {
      const { keyEncoding, prefix } = command.opts<{ keyEncoding: KeyEncoding; prefix?: string }>();
      if (prefix === undefined) return;
      const bytes = Buffer.from(keyArgument(prefix, keyEncoding));
      // An unset shell variable must not select every key.
      if (bytes.length === 0) throw new KvorumError('usage', 'A prefix has at least one character');
      command.setOptionValue('prefix', bytes.toString('latin1'));
    });
}
