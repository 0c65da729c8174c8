/** PUBSUB in scripts, and the count that PUBLISH answers there. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { globMatcher } from '../base/glob.js';
import type { ScriptCaller } from '../kv/script-caller.js';
import type { ScriptMessage } from '../kv/types.js';
import { stringOf, wordOf } from './arguments.js';
import type { Budget } from './budget.js';
import type { KnownSubscriptions } from './script-replica.js';
import type { Reply } from './types.js';

/** Work units for looking at one name. A step of a matcher costs about one unit. */
const NAME_WORK = 20;
/** The limits of PUBSUB CHANNELS outside of scripts: the bytes of its pattern, and the steps of matching. */
const MATCH = { patternBytesMax: 4096, stepsMax: 2 ** 24, charsPerStep: 32 } as const;

/** The number of clients that would get the message now. */
export function countReceivers(known: KnownSubscriptions, { channel, kind }: ScriptMessage, budget: Budget): number {
  if (kind === 'channel') {
    const steps = Math.min(known.matchSteps(channel.length), MATCH.stepsMax);
    budget.chargeLocal(steps + NAME_WORK * known.size('pattern'));
  }
  return known.recipients(kind, channel).count;
}

/**
 * Answers a subcommand of PUBSUB that counts or lists; undefined for any other, and for wrong arguments. A channel that
 * the caller may not read has no subscribers, as far as that caller can tell.
 */
export function answerPubSub(
  known: KnownSubscriptions,
  [subcommand, ...args]: readonly Uint8Array[],
  caller: ScriptCaller,
  budget: Budget,
): Reply | undefined {
  const word = wordOf(subcommand);
  const kind = word.startsWith('shard') ? 'shard' : 'channel';
  const mayRead = (name: string): boolean => {
    budget.chargeLocal(NAME_WORK + name.length);
    return caller.rights?.rights.hears(name) ?? true;
  };
  switch (word) {
    case 'numpat':
      return args.length === 0 ? known.size('pattern') : undefined;
    case 'numsub':
    case 'shardnumsub':
      return args.flatMap((name) => [name, mayRead(stringOf(name)) ? known.subscribers(kind, stringOf(name)) : 0]);
    case 'channels':
    case 'shardchannels':
      if (args.length <= 1) return matching([...known.names(kind)].filter(mayRead), args[0], budget);
      return {
        error: `ERR unknown subcommand or wrong number of arguments for '${stringOf(subcommand)}'. Try PUBSUB HELP.`,
      };
    default:
      return undefined;
  }
}

function matching(names: readonly string[], pattern: Uint8Array | undefined, budget: Budget): Reply {
  if (pattern === undefined) return names.map((name) => latin1ToBytes(name));
  if (pattern.length > MATCH.patternBytesMax)
    return { error: `ERR A pattern has at most ${MATCH.patternBytesMax} bytes` };
  const stepsPerByte = 1 + Math.floor(pattern.length / MATCH.charsPerStep);
  if (names.some(({ length }) => length * stepsPerByte > MATCH.stepsMax))
    return {
      error: `ERR Matching would take more than ${MATCH.stepsMax} steps: use shorter channel names or patterns`,
    };
  budget.chargeLocal(NAME_WORK * pattern.length);
  const matches = globMatcher(stringOf(pattern));
  const found = names.filter((name) => {
    budget.chargeLocal(name.length * stepsPerByte);
    return matches(name);
  });
  return found.map((name) => latin1ToBytes(name));
}
