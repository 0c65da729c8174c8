/**
 * Prepares a replica's thread for scripts. V8 compiles each function of Lua and of its bindings at the first call, and a
 * follower runs no script that writes, so without this the first clients of a new leader would wait for the compiler.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { systemClock } from '../base/clock.js';
import { LIMITS } from '../base/limits.js';
import type { Logger } from '../base/logger.js';
import type { Scheduler } from '../base/scheduler.js';
import { DEFAULT_LIMITS } from '../commands/budget.js';
import type { Reply } from '../commands/types.js';
import { DEFAULT_CALLER } from '../kv/script-caller.js';
import type { Calls } from '../kv/types.js';
import { scriptLog, scriptRuntime, scriptsFailure } from '../lua/index.js';
import { sha1 } from '../lua/redis-helpers.js';
import { Projection } from '../replica/groups/execution/projection.js';
import { KvStateMachine, type KvBase } from '../state-machine/index.js';
import { SUPPORTED_LEVEL } from '../state-machine/supported-level.js';

/** The time after a replica's start at which it loads Lua. That takes up to 100 ms, which the start should not pay. */
const LOAD_DELAY_MS = 1000;

/** Uses what rate limiters and job queues use: calls, tables, string functions, JSON and MessagePack. */
const SCRIPT = `
local count = redis.call('INCR', KEYS[1])
redis.call('PEXPIRE', KEYS[1], ARGV[1], 'NX')
local job = cmsgpack.unpack(cmsgpack.pack({ id = count, tags = { 'a', 'b' } }))
local names = {}
for _, tag in ipairs(cjson.decode(cjson.encode(job)).tags) do
  table.insert(names, string.format('%s:%d', tag, job.id) .. string.sub(KEYS[1], 1, 1))
end
return { table.concat(names, ','), redis.call('PTTL', KEYS[1]) - tonumber(ARGV[1]) }`;

const EMPTY: KvBase = { get: () => undefined, has: () => false, range: () => [] };

/** Loads the Lua runtime shortly after the start, and runs one script in a later turn, unless a client has by then. */
export function prepareScripts(scheduler: Pick<Scheduler, 'after' | 'nextTurn'>, logger: Logger): void {
  scheduler.after(LOAD_DELAY_MS, () => {
    scriptLog.logger = logger;
    const failure = scriptsFailure();
    if (failure !== null) logger.warn('scripts_unavailable', { detail: failure.message });
    else if (scriptRuntime().compilations === 0) scheduler.nextTurn(runSampleScript);
  });
}

/**
 * Runs a script as a leader does, on a scratch state, and returns its reply. One run suffices: further ones would cost
 * every replica more than they save a leader.
 */
export function runSampleScript(): Reply {
  const source = latin1ToBytes(SCRIPT);
  const args = [source, ...['1', 'key', '60000'].map(latin1ToBytes)];
  const list = [{ name: 'eval', args, script: { sha: sha1(source), caller: DEFAULT_CALLER } }];
  const calls: Calls = { list, keyBytes: LIMITS.keyBytes, valueBytes: LIMITS.valueBytes, level: SUPPORTED_LEVEL };
  const projection = new Projection(KvStateMachine.open(EMPTY, null).projectionBase, () => undefined);
  projection.begin(systemClock.wallMs());
  const { replies, tx } = projection.stage(calls, DEFAULT_LIMITS);
  projection.commit(tx);
  return replies[0] ?? null;
}
