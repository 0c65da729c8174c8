/**
 * The calls of FCALL and FCALL_RO. They have the arguments of a script's call, with the library's code as the source.
 * The leader takes that code from its own libraries unless they are older than the proposer's, so a call need not carry
 * it, and a proposer that has missed a change cannot make the leader run replaced code.
 */
import { KvorumError } from '../base/errors/error.js';
import type { ScriptCaller } from '../kv/script-caller.js';
import type { CallRequest, Calls } from '../kv/types.js';
import type { Script } from '../lua/index.js';
import type { FoundFunction, Libraries } from './libraries.js';

/** The placeholder for the library in a call that does not carry its code. */
const NO_CODE: Script = { sha: '-', source: new Uint8Array(0) };

export interface Binding {
  /** The function to call; undefined makes the call answer that there is none. */
  readonly found: FoundFunction | undefined;
  /** See FunctionTarget. */
  readonly revision: number;
  readonly carriesCode: boolean;
  readonly caller: ScriptCaller;
}

/** Builds the call of a function. The first of `args`, the function's name or an earlier source, is replaced. */
export function boundCall({ args, name }: CallRequest, { caller, carriesCode, found, revision }: Binding): CallRequest {
  const { sha, source } = found !== undefined && carriesCode ? found.library : NO_CODE;
  const script = found === undefined ? { sha, caller } : { sha, caller, target: { name: found.info.name, revision } };
  return { name, args: args.with(0, source), script };
}

/** Gives the function calls of a request the leader's code. Fails if a call needs code that neither side has supplied. */
export function withCurrentCode(calls: Calls, applied: () => Libraries): Calls | KvorumError {
  let list: CallRequest[] | undefined;
  for (let at = 0; at < calls.list.length; at++) {
    const call = calls.list[at] as CallRequest;
    const { script } = call;
    if (script?.target === undefined || script.target.revision === 0) continue;
    const libraries = applied();
    if (libraries.revision >= script.target.revision) {
      const found = libraries.find(script.target.name);
      const current = boundCall(call, { found, revision: 0, carriesCode: true, caller: script.caller });
      (list ??= [...calls.list])[at] = call.noTouch || call.wantsFootprint ? { ...call, ...current } : current;
    } else if (script.sha === NO_CODE.sha) {
      return new KvorumError('busy', 'The leader is still catching up with the function libraries');
    }
  }
  return list === undefined ? calls : { ...calls, list };
}
