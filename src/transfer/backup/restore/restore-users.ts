import { isDeepStrictEqual } from 'node:util';
import { sameGrant } from '../../../access/grants.js';
import { hashToken, mintToken } from '../../../access/secrets.js';
import { managesUsers, needsAclLevel, passwordsOf, type Token, type User } from '../../../access/users.js';
import { checkedUsers, savedUser, type SavedUsers } from '../format/access.js';
import type { BackupHead } from '../format/documents.js';
import type { ClusterSettings } from '../format/settings.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';

/** Bytes of JSON in one request: each is one change of the system group, whose log entries stay small. */
const REQUEST_BYTES = 32 * 1024;
/** The lifetime of the restore's own token. It is revoked at the end, so this only matters if the restore is killed. */
const LOGIN_MS = 7 * 86_400_000;
const NAMES_SHOWN = 10;

export interface UserCircumstances {
  /** True for `--users`, false for `--no-users`, otherwise undefined. */
  readonly wanted: boolean | undefined;
  /** Whether the whole backup is restored, with no keyspace selected or renamed. */
  readonly isWhole: boolean;
  readonly target: Pick<ClusterSettings, 'access' | 'protected'>;
}

export interface UserPlan extends SavedUsers {
  readonly warnings: readonly string[];
}

const OPEN = 'This cluster has no users: every client that can connect may read and change the restored keys.';
const CREATE = 'Create them with kvorum user create.';

/**
 * Decides which users and tokens a restore adds. It never changes or deletes any. Without `--users` it adds none to a cluster that has
 * users, which may have deleted or revoked those of the backup. Throws when users are to be restored and cannot be.
 */
export function planUsers(
  backup: Pick<BackupHead, 'access' | 'protected'>,
  { isWhole, target, wanted }: UserCircumstances,
): UserPlan {
  const none = (...warnings: string[]): UserPlan => ({ users: [], tokens: [], warnings });
  const { access } = backup;
  if (access === undefined || access.users.length === 0) {
    if (wanted === true) throw new KvorumError('usage', '--users: the backup holds no users');
    if (backup.protected === false) return none();
    const why =
      backup.protected === true
        ? 'The cluster of the backup had users, which the backup does not hold.'
        : 'The backup is of a version of Kvorum that saved no users.';
    return none(target.protected ? why : `${why} ${OPEN} ${CREATE}`);
  }
  if (!(wanted ?? (isWhole && !target.protected))) {
    if (!target.protected)
      return none(`The users of the backup (${namesOf(access.users)}) are not restored; --users adds them. ${OPEN}`);
    return wanted === undefined && isWhole ? none(...leftOut(target.access, access)) : none();
  }
  const plan = missingIn(target.access, access);
  const newer = target.access.takes_selectors === true ? [] : plan.users.filter(needsAclLevel);
  if (newer.length === 0) return plan;
  const detail = `The users ${namesOf(newer)} need a cluster whose upgrade from 0.10 is finished, and nothing was written. --no-users restores the keys alone`;
  throw new KvorumError('unsupported_operation', detail);
}

/** The warning about the users and tokens that `--users` would add, if there are any. */
function leftOut(present: SavedUsers, saved: SavedUsers): readonly string[] {
  const { tokens, users } = missingIn(present, saved);
  const owners = saved.users.filter(({ name }) => tokens.some(({ user }) => user === name));
  const parts = [
    ...(users.length > 0 ? [`the users ${namesOf(users)}`] : []),
    ...(tokens.length > 0 ? [`${tokens.length} tokens of ${namesOf(owners)}`] : []),
  ];
  if (parts.length === 0) return [];
  return [
    `The cluster has users, so ${parts.join(' and ')} are not restored; --users adds them, also with --no-keys. That brings back any that were deleted or revoked.`,
  ];
}

function missingIn(present: SavedUsers, saved: SavedUsers): UserPlan {
  const byName = new Map(checkedUsers(present.users, []).users.map((user) => [user.name, user]));
  const ids = new Set(present.tokens.map(({ id }) => id));
  const kept = saved.users.filter(({ name }) => byName.has(name));
  const otherRights = kept.filter((user) => !sameRights(user, byName.get(user.name) ?? user));
  const otherPassword = kept.filter(
    (user) => !isDeepStrictEqual(passwordsOf(user), passwordsOf(byName.get(user.name) ?? user)),
  );
  // A token must not gain the rights of another user of the same name.
  const foreign = new Set(otherRights.map(({ name }) => name));
  const warnings: string[] = [];
  if (otherPassword.length > 0)
    warnings.push(`These users exist, and keep their passwords: ${namesOf(otherPassword)}.`);
  if (otherRights.length > 0) {
    warnings.push(
      `These users exist with other rights, which stay; their tokens are not restored: ${namesOf(otherRights)}.`,
    );
  }
  return {
    users: saved.users.filter(({ name }) => !byName.has(name)),
    tokens: saved.tokens.filter(({ id, user }) => !ids.has(id) && !foreign.has(user)),
    warnings,
  };
}

function sameRights(one: User, other: User): boolean {
  const covers = (a: User, b: User): boolean => a.grants.every((grant) => b.grants.some((g) => sameGrant(grant, g)));
  return (
    one.disabled === other.disabled &&
    isDeepStrictEqual(
      [one.denied, one.commands, one.channels, one.selectors],
      [other.denied, other.commands, other.channels, other.selectors],
    ) &&
    covers(one, other) &&
    covers(other, one)
  );
}

function namesOf(users: readonly User[]): string {
  const names = users.slice(0, NAMES_SHOWN).map(({ name }) => name);
  return names.join(', ') + (users.length > NAMES_SHOWN ? ` and ${users.length - NAMES_SHOWN} more` : '');
}

/** Creates a restore's clients. Restoring the first users locks out an anonymous client, so it mints its own token. */
export class RestoreLogin {
  readonly #connect: (keyspace: string | undefined, token: string | undefined) => KvorumClient;
  #own: { readonly id: string; readonly text: string } | null = null;

  constructor(connect: (keyspace: string | undefined, token: string | undefined) => KvorumClient) {
    this.#connect = connect;
  }

  client(keyspace?: string): KvorumClient {
    return this.#connect(keyspace, this.#own?.text);
  }

  /** Adds the cluster's first user together with the restore's token. */
  async protect(administrator: User, nowMs: number): Promise<void> {
    const own = mintToken();
    const token: Token = {
      id: own.id,
      user: administrator.name,
      hash: hashToken(own.text),
      createdMs: nowMs,
      expiresAtMs: nowMs + LOGIN_MS,
      label: 'kvorum restore',
    };
    const client = this.client();
    try {
      await withRetries(RETRY_TIMEOUT_MS, () => client.restoreUsers({ users: [administrator], tokens: [token] }));
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      if (error.code === 'forbidden' || error.code === 'unsupported_operation') throw withRemedies(error);
      // An attempt whose response was lost may have enabled authentication. If not, the token is refused next.
      if (error.code !== 'unauthenticated' && error.code !== 'wrong_password') throw error;
    }
    this.#own = own;
  }

  /** Revokes the restore's own token. Returns a warning if that fails. */
  async end(): Promise<string | null> {
    if (this.#own === null) return null;
    const { id } = this.#own;
    return await this.client()
      .revokeToken(id)
      .then(
        () => null,
        () => `The token ${id}, which this restore has used, may still exist: kvorum token revoke ${id}`,
      );
  }
}

function withRemedies({ code, message }: KvorumError): KvorumError {
  const login =
    code === 'forbidden' ? 'Restore on that machine, or create an administrator there and restore as that user; ' : '';
  const detail = `The users of the backup cannot be restored, and nothing was written. ${message}. ${login}--no-users restores the keys alone`;
  return new KvorumError(code, detail);
}

/** Adds the planned users and tokens. `isOpen` says that the cluster has no users yet. */
export async function restoreUsers(
  login: RestoreLogin,
  plan: SavedUsers,
  isOpen: boolean,
  nowMs: number,
): Promise<void> {
  const first = plan.users.find(managesUsers);
  if (isOpen && first !== undefined) await login.protect(first, nowMs);
  const client = login.client();
  for (const users of inRequests(plan.users.map(savedUser))) {
    await withRetries(RETRY_TIMEOUT_MS, () => client.restoreUsers({ users, tokens: [] }));
  }
  for (const tokens of inRequests(plan.tokens)) {
    await withRetries(RETRY_TIMEOUT_MS, () => client.restoreUsers({ users: [], tokens }));
  }
}

function* inRequests<Item>(records: readonly Item[]): Generator<readonly Item[], void, undefined> {
  let [request, bytes] = [[] as Item[], 0];
  for (const record of records) {
    request.push(record);
    bytes += JSON.stringify(record).length;
    if (bytes < REQUEST_BYTES) continue;
    yield request;
    [request, bytes] = [[], 0];
  }
  if (request.length > 0) yield request;
}
