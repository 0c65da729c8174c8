import { decodeScriptRights, type ScriptRights } from '../access/script-rights.js';

/** The facts about a client that travel with its script, which may run on another replica. */
export interface ScriptCaller {
  /** The number of the client's keyspace, as SELECT takes it. */
  readonly database: number;
  /** The client's rights; null if they are unrestricted. */
  readonly rights: ScriptRights | null;
  /** Set under `lua-number-format 17-digits`. */
  readonly uses17Digits?: true;
  /**
   * The latest TIME that the client's connection was told, in microseconds since 1970, or 0. If present, the caller also
   * learns the TIME that the script has seen (`StagedCalls.replies`). It travels in a field of its own, too.
   */
  readonly toldUs?: number;
}

export const DEFAULT_CALLER: ScriptCaller = { database: 0, rights: null };
/** The usual caller of a Redis client. The scripts in a leader's queue share it. */
const UNTOLD_CALLER: ScriptCaller = { database: 0, rights: null, toldUs: 0 };

/** The caller's database and rights as a field of a forwarded request; empty for DEFAULT_CALLER. */
export function encodeScriptCaller({ database, rights }: ScriptCaller): string {
  if (rights === null) return database === 0 ? '' : JSON.stringify([database]);
  return `[${database},${rights.encoded}]`;
}

/** Decodes the output of `encodeScriptCaller`; null if the text is malformed. */
export function decodeScriptCaller(text: string, uses17Digits = false, toldUs?: number): ScriptCaller | null {
  if (text === '' && toldUs === 0 && !uses17Digits) return UNTOLD_CALLER;
  const parsed = parseCaller(text);
  if (parsed === null) return null;
  // The fields are listed because a spread that adds one takes V8 about a microsecond.
  const caller = toldUs === undefined ? parsed : { database: parsed.database, rights: parsed.rights, toldUs };
  return uses17Digits ? { ...caller, uses17Digits } : caller;
}

/** The callers that were decoded last. A user sends many scripts, and its rights take far longer to compile than to look up. */
const decoded = new Map<string, ScriptCaller>();
const DECODED_MAX = 128;

function parseCaller(text: string): ScriptCaller | null {
  const known = text === '' ? DEFAULT_CALLER : decoded.get(text);
  if (known !== undefined) return known;
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch {
    return null;
  }
  if (!Array.isArray(fields)) return null;
  const [database, ...elements] = fields as readonly unknown[];
  if (typeof database !== 'number') return null;
  const rights = elements.length === 0 ? null : decodeScriptRights(elements);
  if (rights === null && elements.length > 0) return null;
  if (decoded.size >= DECODED_MAX) decoded.clear();
  const caller = { database, rights };
  decoded.set(text, caller);
  return caller;
}
