import { once } from 'node:events';
import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import type { Change, GetResult, WatchEvent, WatchOptions } from '../../client/client.js';
import { bytesText, collectionText, itemJson, keyJson } from '../output/item.js';
import { clientOf, keyOf, keyspaceCommand, positiveNumber, wantsJson, wholeNumber } from './client-command.js';
import { visibleJson } from '../output/visible.js';

interface WatchFlags extends Pick<WatchOptions, 'after' | 'from' | 'partition' | 'partitions' | 'state'> {
  readonly prefix?: boolean;
  readonly count?: number;
}

export function watchCommand(): Command {
  return keyspaceCommand('watch', 'Print the changes of a key or prefix as they happen')
    .argument('[key]', 'the key; with --prefix the beginning of the keys, by default of all')
    .option('--prefix', 'watch all keys that begin with [key]')
    .option('--state', 'begin with the keys as they are now')
    .option('--from <revision>', 'begin at an earlier revision', positiveNumber)
    .option('--after <id>', 'continue behind an event of an earlier watch with -o json')
    .option('--partition <n>', 'only the keys of this partition', wholeNumber)
    .option('--partitions <n>', 'the partition count that --partition refers to', positiveNumber)
    .option('--count <n>', 'exit after this many events', positiveNumber)
    .addHelpText(
      'after',
      `
Each change is a line with type, revision, key and value, separated by tabs. With -o json each event is a line.
A change of a collection is an update, with its type and length in the place of a value.

Examples:
  $ kvorum watch x
  $ kvorum watch --prefix config: --state
  $ kvorum watch job:7:done --count 1       # waits for one change`,
    )
    .action(async (argument: string | undefined, flags: WatchFlags, command: Command) => {
      const { after, count = Infinity, from, partition, partitions, prefix, state } = flags;
      if (argument === undefined && prefix !== true) throw new KvorumError('usage', 'Give a key, or --prefix');
      const key = keyOf(command, argument ?? '');
      const start = { after, from, partition, partitions, state } as WatchOptions;
      const watch = clientOf(command).watch({ ...start, ...(prefix === true ? { prefix: key } : { key }) });
      await watch.ready;
      process.stderr.write('watching; stop with Ctrl-C\n');
      const format = wantsJson(command) ? eventJson : eventLines;
      let events = 0;
      for await (const event of watch) {
        if (!process.stdout.write(format(event))) await once(process.stdout, 'drain');
        if (++events === count) break;
      }
    });
}

function valueText(item: GetResult): string {
  return item.type === undefined ? bytesText(item.value, item.valueBytes) : collectionText(item);
}

function eventLines({ changes, revision }: WatchEvent): string {
  const lines = changes.map(({ item, key, keyBytes, type }) => {
    const value = item === null ? '' : `\t${valueText(item)}`;
    return `${type}\t${item?.revision ?? revision}\t${bytesText(key, keyBytes)}${value}\n`;
  });
  return lines.join('');
}

function eventJson({ changes, ...event }: WatchEvent): string {
  const changeJson = ({ item, keyBytes, type }: Change): object => {
    const { type: valueType, ...members } = item === null ? keyJson(keyBytes) : itemJson(item);
    return { type, value_type: valueType, ...members };
  };
  return `${visibleJson({ ...event, changes: changes.map(changeJson) })}\n`;
}
