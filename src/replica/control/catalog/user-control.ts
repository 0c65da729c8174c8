import { lineError } from '../../../access/acl-file.js';
import { applyRules, type Account } from '../../../access/acl-rules.js';
import { selectorsOf } from '../../../access/role-selectors.js';
import { allows, withRules } from '../../../access/command-rules.js';
import { withDenied } from '../../../access/denied-commands.js';
import { isAdmin, sameGrant, type Grant } from '../../../access/grants.js';
import { checkedPassword, hashToken, mintSecret, mintToken, PasswordHasher } from '../../../access/secrets.js';
import { ACL_LEVEL } from '../../../kv/feature-level.js';
import {
  checkAclName,
  checkedUserName,
  managesUsers,
  needsAclLevel,
  passwordsOf,
  withPasswords,
  TOKENS_MAX,
  USERS_MAX,
  type KnownUsers,
  type Token,
  type User,
} from '../../../access/users.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { CommandResult, KvReader, Operation } from '../../../kv/types.js';
import type { ClusterLevelView, Keyspace } from '../../router.js';
import type { EditedAccount, NewToken, RuleEdit, UserControl as Control } from '../../system-control.js';
import { changeOfUsers, readUsers, revisionOfUsers, type UserChange } from './user-records.js';

/** Maximum attempts at a compare-and-swap of the users. */
const ATTEMPTS_MAX = 16;

export interface UserControlOptions {
  /** The system group as a keyspace, for reads and writes. */
  readonly store: Keyspace;
  /** The locally applied state of the system group. */
  reader(): KvReader;
  readonly clock: Clock;
  readonly level: Pick<ClusterLevelView, 'current' | 'settling' | 'waitsFor'>;
  /** The members that are down. */
  absent(): readonly ReplicaId[];
  submit(operations: readonly Operation[]): Promise<CommandResult>;
  /** Waits until all connected replicas have applied this replica's metadata; resolves to those that timed out. */
  awaitPropagation(): Promise<readonly ReplicaId[]>;
}

/** Manages users and tokens, which are stored in the system group. */
export class UserControl implements Control {
  readonly #options: UserControlOptions;
  readonly #checkRights: () => void;

  constructor(options: UserControlOptions, checkRights: () => void = () => undefined) {
    this.#options = options;
    this.#checkRights = checkRights;
  }

  guardedBy(checkRights: () => void): UserControl {
    return new UserControl(this.#options, checkRights);
  }

  get known(): KnownUsers {
    return readUsers(this.#options.reader());
  }

  async create(name: string, password: string | null, grants: readonly Grant[]): Promise<void> {
    checkedUserName(name);
    const passwords =
      password === null ? [] : [await (await this.#hasher()).hash(name, { text: checkedPassword(password) }, [], true)];
    await this.#change(({ users }) => {
      if (users.some((user) => user.name === name)) throw new KvorumError('user_exists', `User ${name} already exists`);
      if (users.length >= USERS_MAX) throw new KvorumError('bad_request', `There are ${USERS_MAX} users already`);
      const user = withPasswords({ name, password: null, grants }, passwords);
      if (users.length === 0) this.#checkFirst(user);
      return { put: [user] };
    });
  }

  /**
   * Validates the first user, which turns authentication on: it must be an admin, and every replica must enforce it.
   */
  #checkFirst(...users: readonly User[]): void {
    if (!users.some(managesUsers)) {
      throw new KvorumError(
        'last_admin',
        'The first user needs the role admin (~* +@all) and a password, as no other user could create further ones',
      );
    }
    this.#checkAllRun();
  }

  #checkAllRun(): void {
    const absent = this.#options.absent();
    if (absent.length === 0) return;
    const detail = `The first user needs all replicas, as one that is cut off would not authenticate. Down: ${absent.join(', ')}`;
    throw new KvorumError('not_enough_replicas', detail);
  }

  async add(users: readonly User[], tokens: readonly Token[]): Promise<void> {
    if (users.length + tokens.length >= LIMITS.batchOperations) {
      throw new KvorumError(
        'too_many_operations',
        `One request must add fewer than ${LIMITS.batchOperations} users and tokens`,
      );
    }
    await this.#options.level.settling;
    await this.#change((known) => {
      const names = new Set(known.users.map(({ name }) => name));
      const ids = new Set(known.tokens.map(({ id }) => id));
      const put = users.filter(({ name }) => !names.has(name) && names.add(name));
      const putTokens = tokens.filter(({ id }) => !ids.has(id) && ids.add(id));
      const orphan = putTokens.find(({ user }) => !names.has(user));
      if (orphan !== undefined) throw unknownUser(orphan.user);
      // The one extra token is that of the restore itself.
      if (names.size > USERS_MAX || ids.size > TOKENS_MAX + 1) {
        throw new KvorumError('bad_request', `A cluster has at most ${USERS_MAX} users and ${TOKENS_MAX} tokens`);
      }
      if (put.length + putTokens.length === 0) return {};
      refuseLockOut([...known.users, ...put]);
      if (known.users.length === 0) this.#checkAllRun();
      return { put, putTokens };
    });
  }

  async ensureAdmin(user: User, replaces: boolean): Promise<void> {
    await this.#change(({ users }) => (users.length > 0 && !replaces ? {} : { put: [user] }));
  }

  async setPassword(name: string, password: string): Promise<void> {
    const secret = { text: checkedPassword(password) };
    const hasher = await this.#hasher();
    await this.#change(async ({ users }) => {
      const { nopass: _nopass, ...user } = users.find((each) => each.name === name) ?? unknown(name);
      // The same password keeps its hash, so that setting it again closes no connection.
      const [kept] = await hasher.matching(secret, passwordsOf(user));
      return { put: [withPasswords(user, [kept ?? (await hasher.hash(name, secret, [], true))])] };
    });
  }

  async #hasher(): Promise<PasswordHasher> {
    const { level } = this.#options;
    await level.settling;
    return new PasswordHasher(level.current >= ACL_LEVEL);
  }

  async applyRules(
    edits: readonly RuleEdit[],
    check: (account: Account) => void,
    isDryRun = false,
  ): Promise<readonly EditedAccount[]> {
    const hasher = await this.#hasher();
    let edited: EditedAccount[] = [];
    await this.#change(async ({ tokens, users }) => {
      const byName = new Map<string, User>(users.map(({ created: _created, ...user }) => [user.name, user]));
      edited = [];
      for (const { name, number, rules, unstored } of edits) {
        const user = byName.get(name);
        const before = user === undefined ? null : { user, tokens: tokens.filter((token) => token.user === name) };
        try {
          if (before === null) checkAclName(name);
          const after = await applyRules(before ?? unstored, rules, hasher);
          check(after);
          byName.set(name, after.user);
          edited.push({ before, after });
        } catch (error) {
          throw number !== undefined && isKvorumError(error) && error.code === 'bad_request'
            ? lineError(number, error.message)
            : error;
        }
      }
      if (edited.length === 0) return {};
      if (byName.size > USERS_MAX) throw new KvorumError('bad_request', `A cluster has at most ${USERS_MAX} users`);
      if (users.length === 0) this.#checkFirst(...byName.values());
      refuseLockOut([...byName.values()]);
      const put = edited.map(({ after }) => after.user);
      const removed = edited.flatMap(
        ({ after, before }) => before?.tokens.filter((token) => !after.tokens.includes(token)) ?? [],
      );
      if (put.length + removed.length >= LIMITS.batchOperations)
        throw new KvorumError(
          'too_many_operations',
          `One request must change fewer than ${LIMITS.batchOperations} users and tokens`,
        );
      this.#checkLevel(put);
      return isDryRun ? {} : { put, deleteTokens: removed.map(({ id }) => id) };
    });
    return edited;
  }

  /** A replica of release 0.10 would ignore the new fields of a user, and so enforce other rights and passwords. */
  #checkLevel(users: readonly User[]): void {
    const { current, waitsFor } = this.#options.level;
    if (current >= ACL_LEVEL || !users.some(needsAclLevel)) return;
    const who = waitsFor.length === 0 ? '' : `, which waits for ${waitsFor.join(', ')}`;
    const detail = `ACL rules about commands, keys and channels, nopass, #hash and a second password need feature level ${ACL_LEVEL}${who}: finish the upgrade, or use kvorum user`;
    throw new KvorumError('unsupported_operation', detail);
  }

  async grant(name: string, grant: Grant): Promise<void> {
    await this.#replace(name, (user) => {
      const others = user.grants.filter((each) => !sameGrant(each, grant));
      return { ...user, grants: [...others, grant] };
    });
  }

  async revoke(name: string, grant: Grant): Promise<void> {
    await this.#replace(name, (user) => {
      const grants = user.grants.filter((each) => !sameGrant(each, grant));
      if (grants.length < user.grants.length) return { ...user, grants };
      throw new KvorumError(
        'unknown_user',
        `${name} has no such grant: kvorum user list shows all grants${user.selectors === undefined ? '' : ', and ACL SETUSER changes its rules'}`,
      );
    });
  }

  async deny(name: string, commands: readonly string[]): Promise<void> {
    await this.#replace(name, (user) => withDenied(user, [...(user.denied ?? []), ...commands]));
  }

  async allow(name: string, commands: readonly string[]): Promise<void> {
    await this.#replace(name, (user) => {
      const rules = user.commands && withRules(user.commands, ...commands.map((command) => `+${command}`));
      const denied = user.denied?.filter((each) => !commands.includes(each)) ?? [];
      const lifted = withDenied({ ...user, ...(rules && { commands: rules }) }, denied);
      const isRuledOut =
        user.selectors !== undefined &&
        denied.length === (user.denied?.length ?? 0) &&
        !commands.some((each) => selectorsOf(lifted).some((selector) => allows(selector.commands, each)));
      if (isRuledOut)
        throw new KvorumError(
          'bad_request',
          `${name} has no such denial, but its ACL rules lack the command: add it with ACL SETUSER`,
        );
      return lifted;
    });
  }

  async replace(name: string, next: (user: User | null) => User): Promise<void> {
    await this.#change(({ users }) => {
      const user = users.find((each) => each.name === name) ?? null;
      const after = next(user);
      if (users.length === 0) this.#checkFirst(after);
      refuseLockOut([...users.filter((each) => each !== user), after]);
      return { put: [after] };
    });
  }

  async #replace(name: string, next: (user: User) => User): Promise<void> {
    await this.replace(name, (user) => {
      if (user === null) throw unknownUser(name);
      return next(user);
    });
  }

  async delete(name: string): Promise<void> {
    await this.#change(({ tokens, users }) => {
      if (!users.some((user) => user.name === name)) throw unknownUser(name);
      refuseLockOut(users.filter((user) => user.name !== name));
      return { delete: [name], deleteTokens: tokens.filter(({ user }) => user === name).map(({ id }) => id) };
    });
  }

  async createToken(user: string, lifeMs: number | null, label: string | null): Promise<NewToken> {
    const { id, text } = mintToken();
    const createdMs = this.#options.clock.wallMs();
    const expiresAtMs = lifeMs === null ? null : createdMs + lifeMs;
    const token = { id, user, hash: hashToken(text), createdMs, expiresAtMs, ...(label !== null && { label }) };
    await this.#change(({ tokens, users }) => {
      if ((users.find(({ name }) => name === user) ?? unknown(user)).nopass === true)
        throw new KvorumError(
          'bad_request',
          `Any password logs in as ${user}: take nopass away first, with ACL SETUSER ${user} resetpass`,
        );
      const expired = tokens.filter((each) => each.expiresAtMs !== null && each.expiresAtMs <= createdMs);
      if (tokens.length - expired.length >= TOKENS_MAX) {
        throw new KvorumError('bad_request', `There are ${TOKENS_MAX} tokens already`);
      }
      return { putTokens: [token], deleteTokens: expired.map((each) => each.id) };
    });
    return { id, token: text, user, expiresAtMs };
  }

  async revokeToken(id: string): Promise<void> {
    await this.#change(({ tokens }) => {
      if (tokens.some((token) => token.id === id)) return { deleteTokens: [id] };
      throw new KvorumError('unknown_user', `There is no token ${id}: kvorum token list shows all`);
    });
  }

  /** Applies the change that `next` derives from the current users, calling it again after a conflict. */
  async #change(next: (known: KnownUsers) => UserChange | Promise<UserChange>): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { known, revision } = await this.#newest().catch((error: unknown) => {
        // Without a majority the system group has no leader, so name the replicas that are down.
        if (this.known.users.length === 0) this.#checkAllRun();
        throw error;
      });
      this.#checkRights();
      const change = await next(known);
      if (Object.keys(change).length === 0) return;
      this.#checkRights(); // Hashing passwords takes time.
      this.#checkLevel(change.put ?? []);
      const { operations } = await this.#options.submit(changeOfUsers(revision, known.secret ?? mintSecret(), change));
      const { status } = operations[0] ?? {};
      if (status !== 'created' && status !== 'replaced') continue;
      return await this.#confirm();
    }
    throw new KvorumError('busy', 'The users keep being changed concurrently: try again');
  }

  /** Waits until a change is in effect on all connected replicas; throws outcome_unknown on timeout. */
  async #confirm(): Promise<void> {
    const late = await this.#options.awaitPropagation();
    if (late.length === 0) return;
    const detail = `The change is made, but not yet confirmed by ${late.join(', ')}, which may still use the previous users and grants`;
    throw new KvorumError('outcome_unknown', detail);
  }

  #newest(): Promise<{ readonly known: KnownUsers; readonly revision: ReturnType<typeof revisionOfUsers> }> {
    return new Promise((resolve, reject) => {
      const onReadable = (_token: number, reader: KvReader): void =>
        resolve({ known: readUsers(reader), revision: revisionOfUsers(reader) });
      this.#options.store.read('linearizable', { onReadable, onError: (_token, error) => reject(error) }, 0);
    });
  }
}

/** Refuses a change that would leave no admin who can log in. */
function refuseLockOut(users: readonly User[]): void {
  if (users.some(managesUsers)) return;
  const denials = users.some(
    ({ commands, denied, grants, selectors }) =>
      selectors !== undefined || ((commands ?? denied) !== undefined && isAdmin(grants)),
  );
  const detail = 'No user with the role admin and a password would be left';
  throw new KvorumError('last_admin', denials ? `${detail} that is denied no command` : detail);
}

function unknown(name: string): never {
  throw unknownUser(name);
}

function unknownUser(name: string): KvorumError {
  return new KvorumError('unknown_user', `There is no user ${name}`);
}
