import { KvorumError } from '../../base/errors/error.js';
import { hashTag } from '../../base/hash-slot.js';
import type { CallRequest, Calls, KvReader } from '../types.js';
import { stringOf } from './arguments.js';
import { ReadableKeys } from './read.js';
import { isError } from './replies.js';
import { isScript, runScript, scriptKeys, ScriptTooLong, type ScriptHost } from './scripts.js';
import type { StagedKeys } from './staged-keys.js';
import { CALLS, keysOf, runCall } from './table.js';
import type { CallSpec, Reply } from './types.js';

type Limits = Omit<Calls, 'list'>;

/** Runs them one after another. What they change is in `keys` then: one that answers an error has changed nothing, the others count all the same. */
export function runCalls(keys: StagedKeys, { list, ...limits }: Calls): readonly Reply[] {
  return list.map((call) => runOne(keys, call, limits));
}

function runOne(keys: StagedKeys, call: CallRequest, limits: Limits): Reply {
  if (isScript(call.name)) {
    return undone(() =>
      keys.attempt(() =>
        runScript(call, keys, {
          ...hostOf(call, limits, keys.seed, (spec, args) => run(keys, spec, args, limits)),
          publish: (message) => void keys.published.push(message),
        }),
      ),
    );
  }
  const spec = CALLS.get(call.name);
  return spec === undefined ? { error: `ERR unknown command '${call.name}'` } : run(keys, spec, call.args, limits);
}

/** Runs a script that only reads, without an entry in the log. */
export function readScript(reader: KvReader, call: CallRequest, limits: Limits): Reply {
  const keys = new ReadableKeys(reader);
  return undone(() =>
    runScript(
      call,
      keys,
      hostOf(call, limits, reader.revision, (spec, args) => runCall(keys, spec, args)),
    ),
  );
}

function undone(run: () => Reply): Reply {
  try {
    return run();
  } catch (error) {
    if (error instanceof ScriptTooLong) return { error: error.message };
    throw error;
  }
}

function hostOf(call: CallRequest, { isPartition }: Limits, seed: number, runCommand: ScriptHost['run']): ScriptHost {
  const tags = new Set(scriptKeys(call).map((key) => hashTag(stringOf(key))));
  return {
    seed,
    commands: CALLS,
    run: runCommand,
    // Only keys with the tags of those that it has declared are surely in the partition that runs it.
    isElsewhere: (spec, args) => isPartition === true && keysOf(spec, args).some((key) => !tags.has(hashTag(key))),
  };
}

function run(keys: StagedKeys, spec: CallSpec, args: readonly Uint8Array[], { keyBytes }: Limits): Reply {
  const refusal = spec.creates === true ? tooLarge(spec, args, keyBytes, keys.valueBytes) : null;
  if (refusal !== null) return refusal;
  const reply = runCall(keys, spec, args);
  if (spec.writes && !isError(reply)) keys.done.push({ name: spec.name, args });
  return reply;
}

/** Why something that it is to write cannot be stored. */
function tooLarge(spec: CallSpec, args: readonly Uint8Array[], keyBytes: number, valueBytes: number): Reply {
  const keys = keysOf(spec, args);
  for (const { length } of keys) {
    if (length === 0) return errorReply(new KvorumError('empty_key'));
    if (length <= keyBytes) continue;
    const detail = `The key has ${length} bytes, the limit is ${keyBytes} (limits.keyBytes)`;
    return errorReply(new KvorumError('key_too_large', detail));
  }
  const value = args.find((argument) => argument.length > valueBytes && !keys.includes(stringOf(argument)));
  if (value === undefined) return null;
  const detail = `The value has ${value.length} bytes, the limit is ${valueBytes} (limits.valueBytes)`;
  return errorReply(new KvorumError('value_too_large', detail));
}

function errorReply({ message, spec }: KvorumError): Reply {
  return { error: `${spec.resp} ${message}` };
}
