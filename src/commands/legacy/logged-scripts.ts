/**
 * Scripts whose source is in the log (stored entries of feature level 0), and the logged form of SCRIPT LOAD and FLUSH.
 * Every replica runs them, also in a replay, so all that a script
 * can observe here is frozen as release 4495295b had it, down to the texts of errors.
 */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { CallRequest } from '../../kv/types.js';
import { readShebang, scriptCache, legacyRuntime } from '../../lua/index.js';
import { stringOf } from '../arguments.js';
import type { ErrorReply } from '../replies.js';
import { NO_SCRIPT, refusedScript, scriptKeys, type ScriptHost } from '../scripts.js';
import type { Transaction } from '../transaction.js';
import type { Reply } from '../types.js';

/** Commands of Redis that are refused as not allowed; any other is refused as unknown. */
const NOT_ALLOWED: ReadonlySet<string> = new Set(
  `acl auth bgrewriteaof bgsave blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin client cluster
  command config debug discard eval eval_ro evalsha evalsha_ro exec failover fcall fcall_ro function hello info
  latency memory module monitor multi psubscribe psync punsubscribe quit replconf replicaof reset role save script
  select shutdown slaveof slowlog ssubscribe subscribe sunsubscribe sync unsubscribe unwatch wait watch`.split(/\s+/),
);

const WRONG_NUMBER: ErrorReply = { error: 'ERR Wrong number of args calling Redis command from script' };
const READ_ONLY: ErrorReply = { error: 'ERR Write commands are not allowed from read-only scripts.' };

/** Applies a logged SCRIPT LOAD or SCRIPT FLUSH. */
function runScriptCommand(args: readonly Uint8Array[]): Reply {
  const [subcommand, source] = args;
  if (stringOf(subcommand) === 'flush') {
    scriptCache.clear();
    return { status: 'OK' };
  }
  const script = source ?? new Uint8Array(0);
  const failure = legacyRuntime().check(script);
  return failure === null ? latin1ToBytes(scriptCache.add(script).sha) : { error: failure };
}

/** Runs a script from its logged source. Throws ScriptAborted, after which the caller discards the script's changes. */
export function runLoggedScript(request: CallRequest, tx: Transaction, host: ScriptHost): Reply {
  const { args, name } = request;
  if (name === 'script') return runScriptCommand(args);
  const refusal = refusedScript(request);
  if (refusal !== null) return refusal;
  if (name.startsWith('evalsha')) return NO_SCRIPT;
  const [source = new Uint8Array(0)] = args;
  const keys = scriptKeys(request);
  scriptCache.add(source);
  const shebang = readShebang(source);
  const isReadOnly = name === 'eval_ro' || (typeof shebang !== 'string' && shebang.isReadOnly);
  return legacyRuntime().run({ source, keys, args: args.slice(2 + keys.length), seed: host.seed }, (command, given) => {
    const simple = runSimple(command, given, tx);
    if (simple !== undefined) return simple;
    if (command === 'publish' || command === 'spublish') return publish(command, given, isReadOnly ? undefined : host);
    const spec = host.commands.get(command);
    if (spec === undefined) {
      const isKnown = NOT_ALLOWED.has(command);
      const what = isKnown
        ? 'This Redis command is not allowed from script'
        : 'Unknown Redis command called from script';
      return { error: `ERR ${what}` };
    }
    const count = given.length + 1;
    if (spec.arity < 0 ? count < -spec.arity : count !== spec.arity) {
      return WRONG_NUMBER;
    }
    if (isReadOnly && spec.writes) return READ_ONLY;
    if (host.isElsewhere(spec, given))
      return { error: 'ERR Script attempted to access a non local key in a cluster node' };
    return host.run(spec, given);
  });
}

/**
 * PUBLISH in a logged script replies 0, because the number of subscribers differs between replicas and the script's
 * result must not.
 */
function publish(command: string, args: readonly Uint8Array[], host: ScriptHost | undefined): Reply {
  const [channel, payload] = args;
  if (args.length !== 2 || channel === undefined || payload === undefined) return WRONG_NUMBER;
  if (host?.publish === undefined) return READ_ONLY;
  host.publish({
    kind: command === 'publish' ? 'channel' : 'shard',
    // The channel is decoded lazily: every replica collects the messages, and only one publishes them.
    get channel(): string {
      return stringOf(channel);
    },
    payload,
  });
  return 0;
}

/** Runs PING, ECHO or TIME. Returns undefined for any other command. */
function runSimple(command: string, args: readonly Uint8Array[], { nowMs }: Transaction): Reply | undefined {
  if (command === 'ping' && args.length < 2) return args[0] ?? { status: 'PONG' };
  if (command === 'echo' && args.length === 1) return args[0] ?? null;
  // TIME is the time of the entry, which is equal on all replicas.
  if (command === 'time' && args.length === 0) {
    return [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000].map((part) => latin1ToBytes(String(part)));
  }
  return undefined;
}
