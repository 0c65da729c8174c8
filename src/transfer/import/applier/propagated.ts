/** The forms of commands that Redis propagates to its replicas and its append-only file. */
import { check } from '../../../commands/algorithms/rdb.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { isReferencePolicy } from '../../../commands/stream-deletions.js';

type Words = readonly Uint8Array[];

export const WITHOUT_EFFECT: ReadonlySet<string> = new Set(['ping', 'publish', 'spublish', 'replconf']);
/** Unknown commands whose first argument is no key: those of search indexes and of the server. */
const WITHOUT_KEY = /^(?:_?ft\.|cluster$|debug$|module$|trimslots$)/;

/** The keys that a command which Kvorum lacks has written: its first argument, unless its name says otherwise. */
export function keysOfUnknown(name: string, args: Words): Words {
  if (name === 'json.mset') return args.filter((_, at) => at % 3 === 0);
  return WITHOUT_KEY.test(name) ? [] : args.slice(0, 1);
}

/**
 * Drops the LIMIT of XADD or XTRIM. Redis logs an approximate trim as the exact one that it came to, yet keeps the
 * LIMIT, which clients may give only with `~`, and which it ignores when it loads the file.
 */
function withoutTrimLimit(args: Words): Words {
  for (let at = 1; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (option === 'limit') return args.toSpliced(at, 2);
    if (option === 'maxlen' || option === 'minid') at += /^[=~]$/.test(wordOf(args[at + 1])) ? 2 : 1;
    else if (option !== 'nomkstream' && !isReferencePolicy(option)) break;
  }
  return args;
}

/** Drops IFDEQ or IFDNE with its digest. Redis propagates a conditional write only if the condition held. */
function withoutDigest(args: Words, optionsAt: number): Words {
  let kept = args;
  for (let at = optionsAt; at < kept.length - 1;) {
    const option = wordOf(kept[at]);
    if (option === 'ifdeq' || option === 'ifdne') kept = kept.toSpliced(at, 2);
    else at += option === 'ifeq' || option === 'ifne' ? 2 : 1;
  }
  return kept;
}

/** The arguments with which a propagated command has the same effect in Kvorum. */
export function replayedArguments(name: string, args: Words): Words {
  if (name === 'xadd' || name === 'xtrim') return withoutTrimLimit(args);
  if (name === 'set') return withoutDigest(args, 2);
  return name === 'delex' ? withoutDigest(args, 1) : args;
}

export function databaseOf(word: Uint8Array | undefined): number {
  const text = word === undefined ? '' : stringOf(word);
  check(/^\d{1,9}$/.test(text), 'the number of a database');
  return Number(text);
}
