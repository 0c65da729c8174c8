import { isMoveKeyOf05 } from '../base/legacy-move-keys.js';
import { OVERRIDING } from './denied-commands.js';
import { coversRange, isAdmin, isBackupGrant, rightsIn, type Grant, type KeyRights } from './grants.js';
import { channelGrants, UNRESTRICTED, type Restrictions } from './restrictions.js';

/** Stands for the channels in a question about rights. No keyspace has this name, so grants that name a keyspace do not cover them. */
export const NO_KEYSPACE = '&';
/** A name that no keyspace has, so that only a grant for all keyspaces covers it. */
export const EVERY_KEYSPACE = '';

/**
 * A client's authenticated identity and rights. Connections share the object and it is updated in place, so a revoked
 * right is gone for all of them at once.
 */
export class Principal {
  /** The user's name; null for an unauthenticated client. */
  readonly user: string | null;
  /** Id of the token that the client authenticated with, or null. */
  readonly token: string | null;
  /** True for full access; the only check needed when there are no users. */
  unlimited = false;
  /** True for the role admin. An administrator who is denied a command or a channel is not `unlimited`. */
  isAdmin = false;
  /** True for the role backup. */
  backsUp = false;
  /** False once the user or token is gone, so that the client must authenticate again. */
  isKnown = true;
  #grants: readonly Grant[] = [];
  #restrictions = UNRESTRICTED;
  #denied: ReadonlySet<string> | null = null;
  readonly #rights = new Map<string, KeyRights>();

  constructor(user: string | null, token: string | null, grants: readonly Grant[], restrictions = UNRESTRICTED) {
    this.user = user;
    this.token = token;
    this.become(grants, restrictions);
  }

  get grants(): readonly Grant[] {
    return this.#grants;
  }

  /** The commands that the principal may not run despite its grants. */
  get denied(): readonly string[] {
    return this.#restrictions.denied;
  }

  get restrictions(): Restrictions {
    return this.#restrictions;
  }

  /** True if a denial forbids the command or subcommand, which is named like `config|set`. */
  isDenied(command: string): boolean {
    return this.#denied !== null && (this.#denied.has(command) || OVERRIDING.includes(command));
  }

  /** True if the client must authenticate before doing anything. */
  get isNobody(): boolean {
    return !this.isKnown || (this.user === null && this.#grants.length === 0);
  }

  become(grants: readonly Grant[], restrictions = UNRESTRICTED): void {
    const { channels, denied } = restrictions;
    this.#restrictions = restrictions;
    this.#denied = denied.length === 0 ? null : new Set(denied);
    this.#grants = grants;
    this.#rights.clear();
    this.isAdmin = isAdmin(grants);
    this.backsUp = grants.some(isBackupGrant);
    this.unlimited =
      this.isAdmin && denied.length === 0 && (channels?.some(({ prefix }) => prefix === undefined) ?? true);
  }

  /** Revokes this principal after its user or token was removed. */
  end(): void {
    this.isKnown = false;
    this.become([]);
  }

  /** The principal's rights in a keyspace, cached since keyspaces are few. */
  rightsIn(keyspace: string): KeyRights {
    let rights = this.#rights.get(keyspace);
    if (rights === undefined) {
      const grants =
        keyspace === NO_KEYSPACE ? (this.#restrictions.channels ?? channelGrants(this.#grants)) : this.#grants;
      rights = rightsIn(grants, keyspace);
      this.#rights.set(keyspace, rights);
    }
    return rights;
  }

  mayUse(kind: 'read' | 'write', keyspace: string, key: string): boolean {
    const { readPrefixes, reads, writePrefixes, writes } = this.rightsIn(keyspace);
    if (kind === 'read' ? reads : writes) return true;
    // Replicas still settle such a record, so a forged one could create a key outside the prefix.
    if (kind === 'write' && isMoveKeyOf05(key)) return false;
    return (kind === 'read' ? readPrefixes : writePrefixes).some((prefix) => key.startsWith(prefix));
  }

  /** True if the principal may use all keys in [start, end); a null `end` means no upper bound. */
  mayUseRange(kind: 'read' | 'write', keyspace: string, start: string, end: string | null): boolean {
    const { readPrefixes, reads, writePrefixes, writes } = this.rightsIn(keyspace);
    if (kind === 'read' ? reads : writes) return true;
    return coversRange(kind === 'read' ? readPrefixes : writePrefixes, start, end);
  }

  /** True if the principal may write no key of the keyspace. */
  onlyReads(keyspace: string): boolean {
    if (this.unlimited) return false;
    const { writePrefixes, writes } = this.rightsIn(keyspace);
    return !writes && writePrefixes.length === 0;
  }

  mayUseAll(kind: 'read' | 'write', keyspace: string): boolean {
    const { reads, writes } = this.rightsIn(keyspace);
    return kind === 'read' ? reads : writes;
  }
}
