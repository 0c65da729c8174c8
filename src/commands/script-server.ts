import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { CATALOG } from '../access/command-catalog.js';
import { denialText, type AccessRequest, type Denial } from '../access/rights.js';
import { READ, READ_WRITE } from '../access/selectors.js';
import { REDIS_VERSION } from '../base/redis-version.js';
import { imitatesSentinel, RESERVED_CHANNEL } from '../base/sentinel-events.js';
import { CommandAborted } from '../kv/containment.js';
import type { ScriptCaller } from '../kv/script-caller.js';
import type { ScriptMessage } from '../kv/types.js';
import type { ScriptServer } from '../lua/index.js';
import { VERSION } from '../version.js';
import { parseWait, parseWaitAof } from './acknowledgements.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import type { Budget } from './budget.js';
import { CallAccess, fullName, wordsOf } from './call-access.js';
import { calledCommand } from './container.js';
import { memoryUsage, samplesOf } from './memory-usage.js';
import { isError, NOT_AN_INTEGER, NOT_IN_SCRIPTS, wrongArity, type ErrorReply, type Unsupported } from './replies.js';
import { sizeOfReply } from './reply-limit.js';
import { answerPubSub, countReceivers } from './script-channels.js';
import type { ScriptReplica } from './script-replica.js';
import { timeReply, type RequestTime } from './script-time.js';
import { callNamed, hasArity, refusalOfUnknown } from './table.js';
import type { Transaction } from './transaction.js';
import type { CallSpec, Reply } from './types.js';
import { ScriptBound, type FullKeyspace } from './script-bound.js';
import { withoutUses } from '../kv/eviction/no-touch.js';

/** The commands and the message queue that a script works with, in either runtime. */
export interface ScriptHost {
  /** The seed of `math.random`. For a logged script it is equal on all replicas. */
  readonly seed: number;
  /** The feature level of the group. */
  readonly level: number;
  readonly commands: Pick<ReadonlyMap<string, CallSpec>, 'get'>;
  run(spec: CallSpec, args: readonly Uint8Array[]): Reply;
  /** True if the command names keys that may be in other partitions. */
  isElsewhere(spec: CallSpec, args: readonly Uint8Array[]): boolean;
  /** False if the script runs in one of several partitions. */
  seesAllKeys: boolean;
  /** Queues a message until the commit. Absent for a script that runs outside the log. */
  publish?(message: ScriptMessage): void;
  /** Absent unless the keyspace is full, and its bound holds for scripts. */
  full?: FullKeyspace | undefined;
  readonly time: Pick<RequestTime, 'read'>;
  /** Absent in tools, where nobody subscribes. */
  readonly replica: ScriptReplica | undefined;
}

export const UNKNOWN_IN_SCRIPT = 'ERR Unknown Redis command called from script';
export const WRONG_ARITY: ErrorReply = { error: 'ERR Wrong number of args calling Redis command from script' };
const READ_ONLY: ErrorReply = { error: 'ERR Write commands are not allowed from read-only scripts.' };
const NOT_LOCAL: Unsupported = {
  reason: 'Script attempted to access a non local key in a cluster node',
  advice: 'With partitions, each key of a script needs the {tag} of a key in KEYS',
};
const OTHER_KEYSPACE: Unsupported = {
  reason: 'A script is for one keyspace',
  advice: 'Send SELECT and MOVE outside the script',
};

/** Work units for a command that touches no key, and for delivering a message after the commit. */
const SERVER_COMMAND_WORK = 100;
const MESSAGE_WORK = 200;
/** Work units for matching one argument against the patterns of a user. */
const RIGHTS_WORK = 25;
/** Work units for a command such as INFO, which takes about a tenth of a millisecond. */
const ABOUT_SERVER_WORK = 25_000;
/** Bounds the reply of such a command, which is built before the script's limits see it. */
const ABOUT_SERVER_ARGUMENTS_MAX = 1024;

/**
 * How often a script gets the same TIME, as in Redis 7.2 and later. A script that asks more often may be waiting for the
 * time to pass, as it could in Redis 7.0, so its clock then runs.
 */
const STILL_READINGS = 10_000;

/** Commands of Redis that are not in the table of data commands. A script may call only those that `call` names. */
const SERVER_COMMANDS: ReadonlySet<string> = new Set(
  `acl asking auth bgrewriteaof bgsave client cluster command config debug discard echo eval eval_ro evalsha evalsha_ro exec failover
   fcall fcall_ro function hello hotkeys info lastsave latency lolwut memory module monitor move multi ping psubscribe psync publish
   pubsub punsubscribe quit readonly readwrite replconf replicaof reset role save script select shutdown slaveof slowlog spublish
   ssubscribe subscribe sunsubscribe sync time unsubscribe unwatch wait waitaof watch`.split(/\s+/),
);

/** The other commands that Redis allows in scripts, at least with the subcommand HELP. */
const ABOUT_SERVER: ReadonlySet<string> = new Set(
  'acl asking client cluster command config function lastsave latency lolwut module readonly readwrite script slowlog'.split(
    ' ',
  ),
);

/** Runs the commands of one script that runs once, at the leader or outside the log. */
export class ScriptCommands implements ScriptServer {
  readonly budget: Budget;
  readonly #tx: Transaction;
  readonly #host: ScriptHost;
  readonly #caller: ScriptCaller;
  readonly #bound: ScriptBound | null;
  #isReadOnly = false;
  #timeUs = 0;
  #timeReadings = 0;

  constructor(tx: Transaction, host: ScriptHost, caller: ScriptCaller) {
    this.budget = tx.budget;
    this.#tx = tx;
    this.#host = host;
    this.#caller = caller;
    this.#bound = host.full === undefined ? null : new ScriptBound(tx, host.full);
  }

  get seed(): number {
    return this.#host.seed;
  }

  get uses17Digits(): boolean {
    return this.#caller.uses17Digits === true;
  }

  get nowMs(): number {
    return this.#tx.nowMs;
  }

  ignoreBound(): void {
    this.#bound?.admit();
  }

  forbidWrites(): void {
    this.#isReadOnly = true;
  }

  call(name: string, args: readonly Uint8Array[]): Reply {
    const host = this.#host;
    const spec = host.commands.get(name);
    if (spec === undefined)
      return (SERVER_COMMANDS.has(name) ? this.#refusal(name, args) : null) ?? this.#callServer(name, args);
    const called = calledCommand(spec, args);
    if (called === undefined) return { error: UNKNOWN_IN_SCRIPT };
    if (!hasArity(called, args, host.level)) return WRONG_ARITY;
    const refusal = this.#caller.rights === null ? null : this.#refusal(name, args);
    if (refusal !== null) return refusal;
    if (this.#isReadOnly && spec.writes) return READ_ONLY;
    if (host.isElsewhere(spec, args)) return this.budget.decline(NOT_LOCAL);
    if (spec.coversShard === true && !host.seesAllKeys) {
      const reason = `${name.toUpperCase()} is about all partitions, but a script runs in one`;
      return this.budget.decline({ reason, advice: 'Send it outside the script' });
    }
    return this.#bound?.refusalOf(spec, called.flags, args) ?? host.run(spec, args);
  }

  #callServer(name: string, args: readonly Uint8Array[]): Reply {
    this.budget.charge(SERVER_COMMAND_WORK);
    switch (name) {
      case 'ping':
        return args.length > 1 ? wrongArity(name) : (args[0] ?? { status: 'PONG' });
      case 'echo':
        return args.length === 1 ? (args[0] ?? null) : WRONG_ARITY;
      case 'time':
        return args.length === 0 ? this.#time() : WRONG_ARITY;
      case 'select':
        return args.length === 1 ? this.#select(args[0]) : WRONG_ARITY;
      case 'move':
        return args.length === 2 ? this.budget.decline(OTHER_KEYSPACE) : WRONG_ARITY;
      case 'wait':
        return args.length === 2 ? waitReply(args) : WRONG_ARITY;
      case 'waitaof':
        return args.length === 3 ? waitAofReply(args) : WRONG_ARITY;
      case 'info':
        return this.#askServer(name, args) ?? this.#info(args);
      case 'memory':
        return wordOf(args[0]) === 'usage'
          ? withoutUses(() => this.#memoryUsage(args))
          : (this.#askServer(name, args) ?? NOT_IN_SCRIPTS);
      case 'publish':
        return this.#publish('channel', args);
      case 'spublish':
        return this.#publish('shard', args);
      case 'pubsub':
        return this.#pubSub(args);
      default:
        if (SERVER_COMMANDS.has(name))
          return (ABOUT_SERVER.has(name) ? this.#askServer(name, args) : undefined) ?? NOT_IN_SCRIPTS;
        return (
          refusalOfUnknown(name, this.#host.level) ?? {
            error: `${UNKNOWN_IN_SCRIPT}: '${name.replace(/[^ -~]/g, '?')}'`,
          }
        );
    }
  }

  /** Undefined if the replica does not serve the Redis protocol. */
  #askServer(name: string, args: readonly Uint8Array[]): Reply | undefined {
    const run = this.#host.replica?.serverCommand ?? null;
    if (run === null) return undefined;
    if (args.length > ABOUT_SERVER_ARGUMENTS_MAX)
      return { error: `ERR In a script, '${name}' has at most ${ABOUT_SERVER_ARGUMENTS_MAX} arguments` };
    const reply = run(name, args, this.#caller);
    this.budget.chargeLocal(ABOUT_SERVER_WORK + sizeOfReply(reply));
    return reply;
  }

  #time(): Reply {
    const readings = this.#timeReadings++;
    if (readings === 0 || readings >= STILL_READINGS) this.#timeUs = this.#host.time.read(this.#caller.toldUs);
    return timeReply(this.#timeUs);
  }

  #pubSub(args: readonly Uint8Array[]): Reply {
    const known = this.#host.replica?.subscriptions;
    if (known === undefined) return NOT_IN_SCRIPTS;
    const reply = answerPubSub(known, args, this.#caller, this.budget);
    if (reply !== undefined) return reply;
    const word = wordOf(args[0]);
    if (word === 'help') return this.#askServer('pubsub', args) ?? NOT_IN_SCRIPTS;
    return args.length === 0 || word === 'numpat' ? WRONG_ARITY : { error: UNKNOWN_IN_SCRIPT };
  }

  #select(argument: Uint8Array | undefined): Reply {
    const database = integerOf(argument);
    if (database === null) return NOT_AN_INTEGER;
    return Number(database) === this.#caller.database ? { status: 'OK' } : this.budget.decline(OTHER_KEYSPACE);
  }

  #memoryUsage(args: readonly Uint8Array[]): Reply {
    if (args.length < 2) return WRONG_ARITY;
    const host = this.#host;
    if (host.isElsewhere(callNamed('type'), args.slice(1, 2))) return this.budget.decline(NOT_LOCAL);
    this.budget.charge(SERVER_COMMAND_WORK * args.length);
    const samples = samplesOf(args);
    if (typeof samples !== 'number') return samples;
    const name = stringOf(args[1]);
    const item = this.#tx.get(name);
    return item === null ? null : memoryUsage((run) => run(this.#tx), name, item, samples);
  }

  /** INFO at a replica that does not serve the Redis protocol. */
  #info(args: readonly Uint8Array[]): Reply {
    this.budget.charge(SERVER_COMMAND_WORK * (1 + args.length));
    const wanted = args.map(wordOf);
    const isAll = wanted.length === 0 || ['all', 'default', 'everything'].some((word) => wanted.includes(word));
    const sections: string[] = [];
    if (isAll || wanted.includes('server')) {
      sections.push(`# Server\r\nredis_version:${REDIS_VERSION}\r\nkvorum_version:${VERSION}\r\narch_bits:64\r\n`);
    }
    // A script that may write runs at the leader.
    if ((isAll || wanted.includes('replication')) && this.#host.publish !== undefined) {
      sections.push('# Replication\r\nrole:master\r\n');
    }
    return latin1ToBytes(sections.join('\r\n'));
  }

  /** PUBLISH counts the present subscribers, although the message is sent only after the commit. */
  #publish(kind: 'channel' | 'shard', args: readonly Uint8Array[]): Reply {
    const [name, payload] = args;
    if (args.length !== 2 || name === undefined || payload === undefined) return WRONG_ARITY;
    const channel = stringOf(name);
    if (this.#isReadOnly || this.#host.publish === undefined) return READ_ONLY;
    if (imitatesSentinel({ kind, channel })) throw new CommandAborted(RESERVED_CHANNEL);
    this.budget.charge(MESSAGE_WORK);
    const message = { kind, channel, payload };
    this.#host.publish(message);
    const known = this.#host.replica?.subscriptions;
    return known === undefined ? 0 : countReceivers(known, message, this.budget);
  }

  isPermitted(name: string, args: readonly Uint8Array[]): boolean | null {
    if (this.#host.commands.get(name) === undefined && !CATALOG.has(name)) return null;
    return this.#denialOf(name, args) === null;
  }

  #denialOf(name: string, args: readonly Uint8Array[]): Denial | null {
    if (this.#caller.rights === null) return null;
    const { keyspace, rights } = this.#caller.rights;
    this.budget.chargeLocal(RIGHTS_WORK * (1 + args.length));
    const spec = this.#host.commands.get(name);
    return rights.denialOf(
      keyspace,
      spec === undefined ? serverAccess(name, args) : new CallAccess(calledCommand(spec, args) ?? spec, wordsOf(args)),
    );
  }

  /** Checks a command against the rights of the script's caller, and records a denial. */
  #refusal(name: string, args: readonly Uint8Array[]): ErrorReply | null {
    const denial = this.#denialOf(name, args);
    if (denial === null) return null;
    this.#host.replica?.onDenied?.(denial, this.#caller);
    return { error: `ERR ACL failure in script: ${denialText(this.#caller.rights?.user ?? '', denial)}` };
  }
}

/** A call of a command that has no definition at this layer, as ACL rules see it. */
function serverAccess(command: string, args: readonly Uint8Array[]): AccessRequest {
  const name = fullName(command, args);
  const keysAt = (start: number, end: number, needs: number): AccessRequest => ({
    name,
    keys: args.slice(start, end).map(stringOf),
    needs: [needs],
  });
  if (name === 'move') return keysAt(0, 1, READ_WRITE);
  if (name === 'watch') return keysAt(0, args.length, 0);
  if (name === 'memory|usage') return keysAt(1, 2, 0);
  if (/^(eval|fcall)/.test(name))
    return keysAt(2, 2 + Math.max(0, Number(integerOf(args[1]))), name.endsWith('_ro') ? READ : READ_WRITE);
  return new CallAccess({ name, flags: [] }, wordsOf(args));
}

/** WAIT and WAITAOF count no copy in Lua, because a script's writes are logged only after it has ended. */
function waitReply(args: readonly Uint8Array[]): Reply {
  const wanted = parseWait(args);
  return isError(wanted) ? wanted : 0;
}

function waitAofReply(args: readonly Uint8Array[]): Reply {
  const wanted = parseWaitAof(args);
  return isError(wanted) ? wanted : [0, 0];
}
