// The decision on a request, for both client protocols and for the commands of scripts.

import { isKeyspaceOrLike } from '../base/databases.js';
import { globMatcher, type GlobMatcher } from '../base/glob.js';
import { isMoveKeyOf05 } from '../base/legacy-move-keys.js';
import { isSentinelEvent } from '../base/sentinel-events.js';
import { ALWAYS_ALLOWED, CATALOG, CONTAINERS, isInCategory, OFFERED_COMMANDS } from './command-catalog.js';
import { allows, firstArgumentsOf } from './command-rules.js';
import { coversRange } from './grants.js';
import { keyPatternOf, lowerCase, prefixOf, READ, READ_WRITE, WRITE, type Selector } from './selectors.js';

/** The keys from `start` to before `end`, which is null for no upper bound, with the permissions that all of them need. */
export interface RangeUse {
  readonly start: string;
  readonly end: string | null;
  readonly needs: number;
}

export interface ChannelUse {
  readonly names: readonly string[];
  readonly kind: 'publish' | 'subscribe' | 'psubscribe';
}

/** A request as ACL rules see it. A field is read only if a selector limits that part, so it may be a costly getter. */
export interface AccessRequest {
  /** The command or subcommand, which is named like `client|id`. */
  readonly name: string;
  readonly firstArgument?: string | undefined;
  readonly keys?: readonly string[] | undefined;
  /** The permissions that each key needs. The last element also holds for all further keys. */
  readonly needs?: readonly number[] | undefined;
  readonly range?: RangeUse | undefined;
  readonly channels?: ChannelUse | undefined;
  /** Called every few milliseconds while many keys are matched. */
  readonly onProgress?: (() => void) | undefined;
}

/** The reason why a user may not make a request, for the reply and for ACL LOG. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  /** The name of the denied command, key or channel. */
  readonly object: string;
  /** The position of that key or channel among those of the request. */
  readonly at: number;
}

/** The checks in their order. If all selectors deny a request, Redis reports the denial by the latest check. */
const REASONS = ['command', 'key', 'channel'];
const PROGRESS_KEYS = 256;
const NO_KEYS: readonly string[] = [];

export const READS_ALL_KEYS: RangeUse = { start: '', end: null, needs: READ };

export function commandDenial(name: string): Denial {
  return { reason: 'command', object: name, at: 0 };
}

/** The text of Redis for a denial. Only ACL DRYRUN, which is `isVerbose`, names the key or channel. */
export function denialText(user: string, { object, reason }: Denial, isVerbose = false): string {
  if (reason === 'command') return `User ${user} has no permissions to run the '${object}' command`;
  return isVerbose
    ? `User ${user} has no permissions to access the '${object}' ${reason}`
    : `No permissions to access a ${reason}`;
}

/** True for the commands that a selector allows only in its keyspaces. Function libraries belong to no keyspace. */
function usesKeyspace(name: string): boolean {
  if (name.startsWith('function|')) return false;
  return name === 'watch' || ['read', 'write', 'scripting'].some((category) => isInCategory(name, category));
}

/** A glob pattern. Most are a prefix, which needs no automaton and can cover a range. */
class Pattern {
  readonly text: string;
  readonly prefix: string | null;
  readonly permissions: number;
  readonly #glob: GlobMatcher | null;

  constructor(text: string, permissions = READ_WRITE) {
    this.text = text;
    this.prefix = prefixOf(text);
    this.permissions = permissions;
    this.#glob = this.prefix === null ? globMatcher(text) : null;
  }

  gives(needs: number): boolean {
    return (this.permissions & needs) === needs;
  }

  matches(name: string): boolean {
    return this.#glob === null ? name.startsWith(this.prefix as string) : this.#glob(name);
  }
}

/** The verdict of a selector's command rules on one command. */
interface Verdict {
  readonly isAllowed: boolean;
  readonly firstArguments: readonly string[];
  readonly usesKeyspace: boolean;
}

class CompiledSelector {
  readonly stated: Selector;
  readonly keys: readonly Pattern[];
  readonly channels: readonly Pattern[];
  readonly hasAllKeys: boolean;
  readonly hasAllChannels: boolean;
  readonly #verdicts = new Map<string, Verdict>();
  readonly #keyspaces = new Map<string, boolean>();

  constructor(stated: Selector) {
    this.stated = stated;
    this.keys = stated.keys
      .flatMap((rule) => keyPatternOf(rule) ?? [])
      .map(({ pattern, permissions }) => new Pattern(pattern, permissions));
    this.channels = stated.channels.map((pattern) => new Pattern(pattern));
    this.hasAllKeys = this.coversAll(READ_WRITE);
    this.hasAllChannels = stated.channels.includes('*');
  }

  denialOf(keyspace: string, request: AccessRequest): Denial | null {
    if (!this.#allowsCommand(keyspace, request)) return commandDenial(request.name);
    return (
      (this.hasAllKeys ? null : this.#keyDenial(request)) ?? (this.hasAllChannels ? null : this.#channelDenial(request))
    );
  }

  #allowsCommand(keyspace: string, request: AccessRequest): boolean {
    const verdict = this.verdictOn(request.name);
    if (verdict.usesKeyspace && !this.isIn(keyspace)) return false;
    if (verdict.isAllowed) return true;
    const { firstArguments } = verdict;
    return firstArguments.length > 0 && firstArguments.includes(lowerCase(request.firstArgument ?? ''));
  }

  #keyDenial(request: AccessRequest): Denial | null {
    const { keys = NO_KEYS, needs, range } = request;
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at] as string;
      if (!this.covers(key, needs?.[Math.min(at, needs.length - 1)] ?? READ_WRITE))
        return { reason: 'key', object: key, at };
      if ((at + 1) % PROGRESS_KEYS === 0) request.onProgress?.();
    }
    if (range === undefined || this.coversRange(range)) return null;
    return { reason: 'key', object: `${range.start}*`, at: keys.length };
  }

  #channelDenial({ channels }: AccessRequest): Denial | null {
    const at = channels?.names.findIndex((name) => !this.coversChannel(name, channels.kind)) ?? -1;
    return at === -1 ? null : { reason: 'channel', object: channels?.names[at] ?? '', at };
  }

  verdictOn(name: string): Verdict {
    let verdict = this.#verdicts.get(name);
    if (verdict === undefined) {
      const { commands } = this.stated;
      // A container without a known subcommand only gets an error, and the queries of SENTINEL are open to every user.
      const isOpen = ALWAYS_ALLOWED.has(name) || !CATALOG.has(name) || (CONTAINERS.has(name) && name !== 'command');
      const isAllowed = isOpen || allows(commands, name);
      const firstArguments = isAllowed || CONTAINERS.has(name) ? [] : firstArgumentsOf(commands, name);
      verdict = { isAllowed, firstArguments, usesKeyspace: usesKeyspace(name) };
      this.#verdicts.set(name, verdict);
    }
    return verdict;
  }

  isIn(keyspace: string): boolean {
    const { keyspaces } = this.stated;
    if (keyspaces === undefined) return true;
    let isIn = this.#keyspaces.get(keyspace);
    if (isIn === undefined) {
      isIn = keyspaces.some((name) => isKeyspaceOrLike(keyspace, name));
      this.#keyspaces.set(keyspace, isIn);
    }
    return isIn;
  }

  covers(key: string, needs: number): boolean {
    for (const pattern of this.keys) {
      // Replicas still settle the record of an old MOVE, so a forged one could create a key outside the patterns.
      if (pattern.gives(needs) && pattern.matches(key))
        return (needs & WRITE) === 0 || !isMoveKeyOf05(key) || this.hasAllKeys;
    }
    return false;
  }

  coversAll(needs: number): boolean {
    return this.keys.some((pattern) => pattern.text === '*' && pattern.gives(needs));
  }

  coversRange({ end, needs, start }: RangeUse): boolean {
    const prefixes = this.keys.flatMap((pattern) => (pattern.gives(needs) ? (pattern.prefix ?? []) : []));
    return this.coversAll(needs) || coversRange(prefixes, start, end);
  }

  /** Every user who may subscribe hears the events of Sentinel, by which clients follow a leader. */
  coversChannel(name: string, kind: ChannelUse['kind']): boolean {
    if (this.hasAllChannels || (kind !== 'publish' && isSentinelEvent(name))) return true;
    if (kind !== 'psubscribe') return this.channels.some((pattern) => pattern.matches(name));
    const start = this.stated.narrowsPatterns === true ? name.replace(/[*?[\\][^]*$/, '') : null;
    return this.channels.some((pattern) => pattern.text === name || (start !== null && pattern.matches(start)));
  }

  get hasAllCommands(): boolean {
    return OFFERED_COMMANDS.every((name) => allows(this.stated.commands, name));
  }

  /** True if this selector allows whatever the other one does. Only equal patterns and `*` are compared. */
  includes(other: CompiledSelector): boolean {
    const [own, theirs] = [this.stated, other.stated];
    const hasCommand = (name: string): boolean => {
      const [{ firstArguments, isAllowed }, wanted] = [this.verdictOn(name), other.verdictOn(name)];
      return isAllowed || (!wanted.isAllowed && wanted.firstArguments.every((word) => firstArguments.includes(word)));
    };
    const hasKeys = ({ permissions, text }: Pattern): boolean =>
      this.keys.some((pattern) => (pattern.text === text || pattern.text === '*') && pattern.gives(permissions));
    return (
      (own.keyspaces === undefined || theirs.keyspaces?.every((name) => this.isIn(name)) === true) &&
      other.keys.every(hasKeys) &&
      (this.hasAllChannels || theirs.channels.every((pattern) => own.channels.includes(pattern))) &&
      OFFERED_COMMANDS.every(hasCommand)
    );
  }
}

/** The selectors of a user, ready to decide. Immutable: a change of the user makes new rights. */
export class Rights {
  readonly selectors: readonly Selector[];
  /** True if one selector allows every command on all keys of all keyspaces. */
  readonly isAdmin: boolean;
  /** True if that selector also allows all channels, so that no request needs a check. */
  readonly unlimited: boolean;
  readonly #compiled: readonly CompiledSelector[];
  readonly #onlyReads = new Map<string, boolean>();
  #administers: boolean | undefined;

  constructor(selectors: readonly Selector[]) {
    this.selectors = selectors;
    this.#compiled = selectors.map((selector) => new CompiledSelector(selector));
    const whole = this.#compiled.filter(
      (each) => each.hasAllKeys && each.stated.keyspaces === undefined && each.hasAllCommands,
    );
    this.isAdmin = whole.length > 0;
    this.unlimited = whole.some(({ hasAllChannels, stated }) => hasAllChannels && stated.commands.length === 1);
  }

  /** Decides a request. As in Redis, one selector must allow its command, all its keys and all its channels. */
  denialOf(keyspace: string, request: AccessRequest): Denial | null {
    let furthest: Denial | null = null;
    for (const selector of this.#compiled) {
      const denial = selector.denialOf(keyspace, request);
      if (denial === null) return null;
      if (
        furthest === null ||
        (REASONS.indexOf(denial.reason) - REASONS.indexOf(furthest.reason) || denial.at - furthest.at) > 0
      )
        furthest = denial;
    }
    return furthest ?? (ALWAYS_ALLOWED.has(request.name) ? null : commandDenial(request.name));
  }

  /** True if some call of a command is allowed. The default is a name that no keyspace has. */
  mayRun(name: string, keyspace = ''): boolean {
    return this.#compiled.some((each) => {
      const { firstArguments, isAllowed, usesKeyspace: isBound } = each.verdictOn(name);
      return (isAllowed || firstArguments.length > 0) && (!isBound || each.isIn(keyspace));
    });
  }

  /** True if the user may learn the name of a key, as an invalidation tells it. */
  knowsKey(keyspace: string, key: string): boolean {
    return this.#compiled.some((each) => each.isIn(keyspace) && each.covers(key, 0));
  }

  hasKeysIn(keyspace: string): boolean {
    return this.#compiled.some((each) => each.isIn(keyspace) && each.keys.length > 0);
  }

  readsAll(keyspace: string): boolean {
    return this.#compiled.some((each) => each.isIn(keyspace) && each.coversAll(READ));
  }

  /** True if a selector that is no role applies to the keyspace. As in Redis, INFO then describes the keyspace in full. */
  hasRulesIn(keyspace: string): boolean {
    return this.#compiled.some((each) => each.isIn(keyspace) && each.stated.isRole !== true);
  }

  /** True if a role, or a selector that names keyspaces, applies to the keyspace. Other rules confine a user to a database by SELECT. */
  namesKeyspace(keyspace: string): boolean {
    return this.#compiled.some(
      (each) => each.isIn(keyspace) && (each.stated.isRole === true || each.stated.keyspaces !== undefined),
    );
  }

  /** True if INFO and MEMORY STATS tell the number of keys. A role with a prefix learns nothing about other keys. */
  countsKeys(keyspace: string): boolean {
    return this.readsAll(keyspace) || this.hasRulesIn(keyspace);
  }

  /** True if the user may subscribe to a channel or pattern, apart from the command. */
  hears(name: string, isPattern = false): boolean {
    return this.#compiled.some((each) => each.coversChannel(name, isPattern ? 'psubscribe' : 'subscribe'));
  }

  /** True if the user may write no key of the keyspace. */
  onlyReads(keyspace: string): boolean {
    let onlyReads = this.#onlyReads.get(keyspace);
    if (onlyReads === undefined) {
      const writing = OFFERED_COMMANDS.filter((name) => isInCategory(name, 'write'));
      const writes = (each: CompiledSelector): boolean =>
        each.keys.some((pattern) => pattern.gives(WRITE)) && writing.some((name) => each.verdictOn(name).isAllowed);
      onlyReads = !this.#compiled.some((each) => each.isIn(keyspace) && writes(each));
      this.#onlyReads.set(keyspace, onlyReads);
    }
    return onlyReads;
  }

  /** True if the user has all keys and a command of administrators, even if it lacks other commands. */
  get administers(): boolean {
    const isOfAdmin = (name: string): boolean => name !== 'role' && isInCategory(name, 'admin');
    return (this.#administers ??= this.#compiled.some(
      (each) => each.hasAllKeys && OFFERED_COMMANDS.some((name) => isOfAdmin(name) && each.verdictOn(name).isAllowed),
    ));
  }

  /** FUNCTION LIST WITHCODE shows what FUNCTION DUMP does, but no rule can name an option. */
  get readsLibraries(): boolean {
    return this.mayRun('function|dump') || this.readsAll('');
  }

  /** False if these rights may lack something that the other ones allow. */
  includes(other: Rights): boolean {
    return other === this || other.#compiled.every((theirs) => this.#compiled.some((own) => own.includes(theirs)));
  }
}
