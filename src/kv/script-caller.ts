/** The rights of a script's user, as byte-string prefixes. The empty prefix matches everything. */
export interface ScriptRights {
  /** Prefixes of the keys that the user may write. A user who may run a script may read all keys. */
  readonly write: readonly string[];
  /** Prefixes of the channels that the user may publish to. */
  readonly publish: readonly string[];
  /** Prefixes of the channels that the user may subscribe to. */
  readonly subscribe: readonly string[];
  /** The commands that the user is denied; absent if there are none, as always below DENIALS_LEVEL. */
  readonly denied?: readonly string[];
}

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
  const { denied, publish, subscribe, write } = rights;
  return JSON.stringify([database, write, publish, subscribe, ...(denied === undefined ? [] : [denied])]);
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

function parseCaller(text: string): ScriptCaller | null {
  if (text === '') return DEFAULT_CALLER;
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch {
    return null;
  }
  if (!Array.isArray(fields)) return null;
  const [database, write, publish, subscribe, denied] = fields as readonly unknown[];
  if (typeof database !== 'number') return null;
  if (fields.length === 1) return { database, rights: null };
  const isValid = isPrefixList(write) && isPrefixList(publish) && isPrefixList(subscribe);
  if (!isValid) return null;
  if (denied === undefined) return { database, rights: { write, publish, subscribe } };
  return isPrefixList(denied) ? { database, rights: { write, publish, subscribe, denied } } : null;
}

function isPrefixList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string');
}
