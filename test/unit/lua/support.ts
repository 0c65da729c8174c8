import { Buffer } from 'node:buffer';
import { Budget } from '../../../src/commands/budget.js';
import { stageCalls, type StagedCalls } from '../../../src/commands/execute.js';
import { DEFAULT_CALLER, type ScriptCaller } from '../../../src/kv/script-caller.js';
import { KvState } from '../../../src/kv/state.js';
import { scriptRuntime, type Script, type ScriptServer } from '../../../src/lua/index.js';
import { sha1 } from '../../../src/lua/redis-helpers.js';
import type { Reply } from '../../../src/lua/reply.js';
import type { Revision } from '../../../src/base/brand.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';

export function scriptOf(text: string): Script {
  const source = Buffer.from(text, 'latin1');
  return { sha: sha1(source), source };
}

/** Bulk strings become text, so that tests can compare them with literals. */
export function plain(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  return Array.isArray(reply) ? (reply as readonly Reply[]).map(plain) : reply;
}

/** A server at which every command replies nil. */
export function nilServer(): ScriptServer {
  return { budget: new Budget(), seed: 1, nowMs: 1, forbidWrites: () => {}, call: () => null, isPermitted: () => true };
}

/** Runs a script in the runtime alone, against `nilServer` with the given overrides. */
export function run(text: string, server: Partial<ScriptServer> = {}): unknown {
  return plain(scriptRuntime().run(scriptOf(text), [], [], { ...nilServer(), ...server }));
}

interface EvalOptions {
  readonly name?: 'eval' | 'eval_ro';
  readonly caller?: ScriptCaller;
  /** The number of keys, the keys and the arguments. */
  readonly args?: readonly string[];
}

/** Runs a script with the real commands on an empty keyspace, as a leader at the highest feature level does. */
export function stage(
  text: string,
  { args = ['0'], caller = DEFAULT_CALLER, name = 'eval' }: EvalOptions = {},
): StagedCalls {
  const { sha, source } = scriptOf(text);
  const call = { name, args: [source, ...args.map((each) => Buffer.from(each, 'latin1'))], script: { sha, caller } };
  const base = { get: () => undefined, has: () => false, range: () => [] };
  const state = new KvState(base, { revision: 0 as Revision, size: 0 });
  return stageCalls(
    state,
    { list: [call], keyBytes: 1024, valueBytes: 1024 * 1024, level: SUPPORTED_LEVEL },
    { wantsReplies: true },
  );
}

export function evaluate(text: string, options?: EvalOptions): unknown {
  return plain(stage(text, options).replies[0] ?? null);
}
