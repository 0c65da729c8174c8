/** Commands and keys as text. A key has the same form for a member's state and for the specification. */
import { readCall } from '../../../../commands/read.js';
import { callNamed } from '../../../../commands/table.js';
import type { Command, KvReader } from '../../../../kv/types.js';
import type { Reply } from '../../../../lua/reply.js';
import { nameOf, textOf } from '../../clients/collection-calls.js';
import { callsIn, countedIn } from './commands.js';
import type { Value } from './specification.js';
import { NEVER, WHOLE } from './updates.js';

export const ABSENT = 'absent';

export function describeCommand(command: Command): string {
  return callsIn(command)
    .map((words) => words.map(nameOf).join(' '))
    .join('; ');
}

export function describeValue(value: Value | null): string {
  if (value === null) return ABSENT;
  const { deadline, elements } = value;
  const type = countedIn(value) === null ? value.type : 'hyperloglog';
  const pairs = [...elements].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const words = {
    string: () => [elements.get(WHOLE)],
    hyperloglog: () => [countedIn(value)?.length],
    hash: () => [elements.size, ...pairs.flat().map(nameOf)],
    set: () => [elements.size, ...pairs.map(([member]) => nameOf(member))],
    zset: () => [
      elements.size,
      ...pairs
        .toSorted(([, a], [, b]) => Number(a) - Number(b))
        .flat()
        .map(nameOf),
    ],
  }[type]();
  return [type, ...words, 'until', deadline].join(' ');
}

/** Reads a key with the commands that a client would use. */
export function describeKey(reader: KvReader, key: string): string {
  const item = reader.get(key);
  if (item === undefined) return ABSENT;
  const call = (name: string, ...args: readonly string[]): string[] =>
    wordsOf(
      readCall(
        reader,
        callNamed(name),
        [key, ...args].map((word) => Buffer.from(word, 'latin1')),
      ),
    );
  const text = item.type === undefined ? textOf(item.source.subarray(item.start, item.end)) : '';
  const type = item.type ?? (text.startsWith('HYLL') ? 'hyperloglog' : 'string');
  let words = [text];
  if (type === 'hyperloglog') words = call('pfcount');
  else if (type === 'hash') words = [...call('hlen'), ...paired(call('hgetall')).toSorted()];
  else if (type === 'set') words = [...call('scard'), ...call('smembers').toSorted()];
  else if (type === 'zset') words = [...call('zcard'), ...call('zrange', '0', '-1', 'withscores')];
  return [type, ...words, 'until', item.expiresAtMs ?? NEVER].join(' ');
}

function wordsOf(reply: Reply): string[] {
  if (reply instanceof Uint8Array) return [nameOf(textOf(reply))];
  if (typeof reply !== 'object' || reply === null) return [String(reply)];
  return 'double' in reply ? [String(reply.double)] : (Object.values(reply) as Reply[]).flatMap(wordsOf);
}

function paired(words: readonly string[]): string[] {
  return words.flatMap((word, at) => (at % 2 === 0 ? `${word} ${words[at + 1]}` : []));
}
