import type { SavedUsers } from '../backup/access.js';
import type { ClusterSettings } from '../backup/settings.js';
import type { Body } from './answers.js';
import { percentEncode, toBytes } from './bytes.js';
import type { MemberChangeOptions, MembersChanged, MembersView, NewMember } from './members.js';
import { checkOptions, type CallOptions, type OptionName } from './options.js';
import type { PlacementView, RebalanceOptions, RebalancePlan, RebalanceProgress } from './placement.js';
import { defined, query } from './query.js';
import type { FailoversView, Promoted, PromoteOptions, QuorumChanged, QuorumView } from './quorum.js';
import type { Request, Requests } from './requests.js';
import type { CertificateView, Health, KeyspaceView, Status } from './status.js';
import type { NewUser, TokenCreated, TokenView, UserCreated, UserGrant, UserView } from './users.js';

/** How long a replica takes by default where a learner is waited for. */
const CATCH_UP_MS = 60_000;
/** A new keyspace waits for its first leaders. */
const CREATE_MS = 20_000;
/** All data is copied on every replica. */
const SPLIT_MS = 600_000;
/** A backup begins with a checkpoint; later, as long may pass without a byte. */
const CHECKPOINT_MS = 600_000;
/** How much longer than the replica a client waits, so that it gets the answer. */
const ANSWER_SLACK_MS = 2000;

const CALL = ['signal', 'timeoutMs'] as const satisfies OptionName[];
const MEMBER_CHANGE = [...CALL, 'keyspace'] as const satisfies OptionName[];

export interface BackupOptions extends CallOptions {
  readonly since?: number | undefined;
  readonly history?: string | undefined;
}

export interface RestoredItems {
  readonly keys: number;
  /** Left out. */
  readonly expired: number;
}

/**
 * What operators ask of a cluster and change about it. Questions are answered by any replica that is there. Changes are sent
 * once, to the first that takes the connection.
 */
export class AdminClient {
  protected readonly requests: Requests;

  constructor(requests: Requests) {
    this.requests = requests;
  }

  /** A replica's GET /status: what it is, its keyspaces, who belongs to the cluster, its links. */
  async status(options: CallOptions = {}): Promise<Status> {
    checkOptions('status', options, CALL);
    return (await this.#ask('/status', options)) as Status;
  }

  /** Whether a replica is ready, by its own checks; `detail` of a failed check is the reason. */
  async health(options: CallOptions = {}): Promise<Health> {
    checkOptions('health', options, CALL);
    return (await this.#ask('/healthz', options)) as unknown as Health;
  }

  /** The certificates of a replica, by port; none where no port is encrypted. */
  async certificates(options: CallOptions = {}): Promise<readonly CertificateView[]> {
    checkOptions('certificates', options, CALL);
    return (await this.#ask('/admin/certificates', options))['certificates'] as readonly CertificateView[];
  }

  /** The same, after the replica has looked at its files. Rejects with `certificate_invalid` when it does not take them. */
  async reloadCertificates(options: CallOptions = {}): Promise<readonly CertificateView[]> {
    checkOptions('reloadCertificates', options, CALL);
    const { certificates } = await this.#change('POST', '/admin/certificates', {}, options);
    return certificates as readonly CertificateView[];
  }

  /** The keyspaces of the cluster. */
  async keyspaces(options: CallOptions = {}): Promise<readonly KeyspaceView[]> {
    checkOptions('keyspaces', options, CALL);
    const { keyspaces } = await this.#ask('/admin/keyspaces', options);
    return keyspaces as readonly KeyspaceView[];
  }

  /** Creates a keyspace on every replica. `settings`: as under `keyspaces.<name>` in a topology file. */
  async createKeyspace(
    name: string,
    settings: Readonly<Record<string, unknown>> = {},
    options: CallOptions = {},
  ): Promise<KeyspaceView> {
    checkOptions('createKeyspace', options, CALL);
    const body = { name, options: settings };
    const call = { timeoutMs: CREATE_MS, ...options };
    return (await this.#change('POST', '/admin/keyspaces', body, call)) as unknown as KeyspaceView;
  }

  /**
   * Everything that one replica has of a keyspace now, as a part of a backup file (docs/storage.md). `keyspace`: or one partition of it,
   * `orders/3`. What is read slowly is sent slowly. `since`, `history`: as an earlier backup has them, of whose keys only those are sent
   * that have changed.
   */
  async openBackup(keyspace: string, options: BackupOptions = {}): Promise<AsyncIterable<Uint8Array>> {
    checkOptions('openBackup', options, [...CALL, 'history', 'since']);
    const { history, since, ...call } = options;
    const path = `/admin/backup${query({ keyspace, since, history })}`;
    return await this.requests.open(path, { timeoutMs: CHECKPOINT_MS, ...call });
  }

  /** Writes the items in the body of one frame of a backup; may be repeated. */
  async restoreItems(keyspace: string, items: Uint8Array, options: CallOptions = {}): Promise<RestoredItems> {
    checkOptions('restoreItems', options, CALL);
    const path = `/admin/restore${query({ keyspace })}`;
    // Whichever replica takes it: what was written already is written again.
    const { expired, keys } = await this.requests.call({ kind: 'read', method: 'POST', path, bytes: items }, options);
    return { keys: Number(keys), expired: Number(expired) };
  }

  /** Users, tokens and keyspace options for a backup, the hashes of passwords and tokens included. */
  async backupSettings(options: CallOptions = {}): Promise<ClusterSettings> {
    checkOptions('backupSettings', options, CALL);
    const call = { timeoutMs: CATCH_UP_MS, ...options };
    return (await this.#ask('/admin/backup/settings', call)) as unknown as ClusterSettings;
  }

  /** Adds those of a backup whose name or id does not exist; may be repeated. */
  async restoreUsers({ tokens, users }: SavedUsers, options: CallOptions = {}): Promise<void> {
    checkOptions('restoreUsers', options, CALL);
    await this.#change('POST', '/admin/restore/users', { users, tokens }, options);
  }

  /** Later writes to the keyspace get revisions above `revision`, in every partition; may be repeated. */
  async raiseRevision(keyspace: string, revision: number, options: CallOptions = {}): Promise<void> {
    checkOptions('raiseRevision', options, CALL);
    await this.#change('POST', `/admin/restore/revision${query({ keyspace })}`, { revision }, options);
  }

  /** Makes two partitions of each partition of a keyspace, while it is used. */
  async splitKeyspace(name: string, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('splitKeyspace', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}/split`;
    return (await this.#change('POST', path, {}, { timeoutMs: SPLIT_MS, ...options })) as unknown as KeyspaceView;
  }

  /** Ends the split that is under way: the keyspace keeps its partitions. Rejects with `split_not_cancelled` when it is too late. */
  async cancelSplit(name: string, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('cancelSplit', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}/split`;
    return (await this.#change('DELETE', path, {}, { timeoutMs: CREATE_MS, ...options })) as unknown as KeyspaceView;
  }

  /** Deletes a keyspace with all its data. */
  async dropKeyspace(name: string, options: CallOptions = {}): Promise<void> {
    checkOptions('dropKeyspace', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}`;
    await this.#change('DELETE', path, {}, { timeoutMs: CREATE_MS, ...options });
  }

  /** Which replicas hold which partition, and which one leads it, as far as the replica knows. */
  async placement(keyspace?: string, options: CallOptions = {}): Promise<readonly PlacementView[]> {
    checkOptions('placement', options, CALL);
    const { keyspaces } = await this.#ask(`/admin/placement${query({ keyspace })}`, options);
    return keyspaces as readonly PlacementView[];
  }

  /** Spreads partitions evenly over the replicas; answered when the plan is recorded, and done after that. */
  async rebalance(options: RebalanceOptions = {}): Promise<RebalancePlan> {
    checkOptions('rebalance', options, [...CALL, 'drain', 'dryRun', 'keyspace', 'undrain']);
    const { drain, dryRun = false, keyspace, undrain, ...call } = options;
    const body = { ...defined({ drain, keyspace, undrain }), dry_run: dryRun };
    return (await this.#change('POST', '/admin/rebalance', body, {
      timeoutMs: CREATE_MS,
      ...call,
    })) as unknown as RebalancePlan;
  }

  /** The moves of partitions that are left to be done, as far as the replica knows. */
  async rebalanceProgress(options: CallOptions = {}): Promise<RebalanceProgress> {
    checkOptions('rebalanceProgress', options, CALL);
    return (await this.#ask('/admin/rebalance', options)) as unknown as RebalanceProgress;
  }

  /** Begins no further move. Resolves to the number of moves that will not be done. */
  async cancelRebalance(options: CallOptions = {}): Promise<number> {
    checkOptions('cancelRebalance', options, CALL);
    return Number((await this.#change('DELETE', '/admin/rebalance', {}, options))['cancelled']);
  }

  /** Who belongs to the cluster, as far as the replica knows. */
  async members(options: CallOptions = {}): Promise<MembersView> {
    checkOptions('members', options, CALL);
    return (await this.#ask('/admin/members', options)) as unknown as MembersView;
  }

  /**
   * Adds a replica as a learner, and with `promote` makes it a voter when it has caught up. May be repeated. When it
   * fails, `results` in the error's `extra` has what was done in each keyspace; so with the other changes.
   */
  async addMember(
    member: NewMember,
    options: MemberChangeOptions & { readonly promote?: boolean } = {},
  ): Promise<MembersChanged> {
    checkOptions('addMember', options, [...MEMBER_CHANGE, 'promote']);
    const { keyspace, promote = false, timeoutMs } = options;
    const body = { ...member, ...defined({ keyspace, timeout_ms: timeoutMs }), ...(promote && { promote }) };
    return await this.#changeMembers('POST', '/admin/members', body, options, promote);
  }

  /** Makes a learner a voter; with `wait` once it has caught up. */
  async promoteMember(
    id: string,
    options: MemberChangeOptions & { readonly wait?: boolean } = {},
  ): Promise<MembersChanged> {
    checkOptions('promoteMember', options, [...MEMBER_CHANGE, 'wait']);
    const { keyspace, timeoutMs, wait = false } = options;
    const body = { ...defined({ keyspace, timeout_ms: timeoutMs }), ...(wait && { wait }) };
    return await this.#changeMembers('POST', `${memberPath(id)}/promote`, body, options, wait);
  }

  /** Removes a replica for ever: its id is never used again. */
  async removeMember(id: string, options: MemberChangeOptions = {}): Promise<MembersChanged> {
    checkOptions('removeMember', options, MEMBER_CHANGE);
    const { keyspace, timeoutMs } = options;
    const path = `${memberPath(id)}${query({ keyspace, timeout_ms: timeoutMs })}`;
    return await this.#changeMembers('DELETE', path, {}, options, false);
  }

  /** Asks the leader to hand leadership to `target`, or to the most advanced voter. */
  async transferLeader(
    target?: string,
    keyspace?: string,
    options: CallOptions = {},
  ): Promise<{ keyspace: string; leader: string; partitions?: number }> {
    checkOptions('transferLeader', options, CALL);
    const body = await this.#change('POST', '/admin/transfer-leader', defined({ target, keyspace }), options);
    const { partitions } = body;
    return {
      keyspace: String(body['keyspace']),
      leader: String(body['leader']),
      ...(typeof partitions === 'number' && { partitions }),
    };
  }

  /** Sets how many followers have a write before it is answered, in a keyspace whose engine counts them. */
  async setWriteQuorum(writeQuorum: number, keyspace?: string, options: CallOptions = {}): Promise<QuorumChanged> {
    checkOptions('setWriteQuorum', options, CALL);
    const body = { write_quorum: writeQuorum, ...defined({ keyspace }) };
    return (await this.#change('POST', '/admin/quorum', body, options)) as unknown as QuorumChanged;
  }

  /** What a write, and a promotion without loss, take there, as far as the replica knows. */
  async writeQuorum(keyspace?: string, options: CallOptions = {}): Promise<QuorumView> {
    checkOptions('writeQuorum', options, CALL);
    return (await this.#ask(`/admin/quorum${query({ keyspace })}`, options)) as unknown as QuorumView;
  }

  /** Makes the replica (of several the one that was given first) the leader there; with `force` although acknowledged writes may be lost, or for another write quorum. */
  async promote(options: PromoteOptions & CallOptions = {}): Promise<Promoted> {
    checkOptions('promote', options, [...CALL, 'force', 'keyspace', 'writeQuorum']);
    const { force = false, keyspace, writeQuorum } = options;
    const body = { force, ...defined({ keyspace, write_quorum: writeQuorum }) };
    const request = { kind: 'here', method: 'POST', path: '/admin/promote', body } as const;
    return (await this.requests.call(request, options)) as unknown as Promoted;
  }

  /** Changes of leader that the replica knows of, newest first, and the writes that it rolled back because of them. */
  async failovers(keyspace?: string, options: CallOptions = {}): Promise<FailoversView> {
    checkOptions('failovers', options, CALL);
    return (await this.#ask(`/admin/failovers${query({ keyspace })}`, options)) as unknown as FailoversView;
  }

  /** The replica's GET /admin/failovers document of one file of lost writes. */
  async lostWrites(file: string, keyspace?: string, options: CallOptions = {}): Promise<Body> {
    checkOptions('lostWrites', options, CALL);
    return await this.#ask(`/admin/failovers${query({ file, keyspace })}`, options);
  }

  /** Who may do what. */
  async users(options: CallOptions = {}): Promise<readonly UserView[]> {
    checkOptions('users', options, CALL);
    return (await this.#ask('/admin/users', options))['users'] as readonly UserView[];
  }

  /** The first user has the role admin, and is created on the machine of a replica; without a role, others may read. */
  async createUser(user: NewUser, options: CallOptions = {}): Promise<UserCreated> {
    checkOptions('createUser', options, CALL);
    return (await this.#change('POST', '/admin/users', { ...user }, options)) as unknown as UserCreated;
  }

  /** With all tokens. Connections of the user lose their rights at once. */
  async deleteUser(name: string, options: CallOptions = {}): Promise<void> {
    checkOptions('deleteUser', options, CALL);
    await this.#change('DELETE', userPath(name), {}, options);
  }

  async setPassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    checkOptions('setPassword', options, CALL);
    await this.#change('PUT', `${userPath(name)}/password`, { password }, options);
  }

  async grant(name: string, grant: UserGrant, options: CallOptions = {}): Promise<UserView> {
    checkOptions('grant', options, CALL);
    return (await this.#change('POST', `${userPath(name)}/grants`, { ...grant }, options)) as unknown as UserView;
  }

  /** Takes away what was granted with the same keyspace and prefix. */
  async revoke(name: string, grant: UserGrant, options: CallOptions = {}): Promise<UserView> {
    checkOptions('revoke', options, CALL);
    return (await this.#change('DELETE', `${userPath(name)}/grants`, { ...grant }, options)) as unknown as UserView;
  }

  async tokens(options: CallOptions = {}): Promise<readonly TokenView[]> {
    checkOptions('tokens', options, CALL);
    return (await this.#ask('/admin/tokens', options))['tokens'] as readonly TokenView[];
  }

  /** With it a client may do what the user may. `ttlMs`: it expires after this time. */
  async createToken(
    user: string,
    options: CallOptions & { readonly ttlMs?: number; readonly label?: string } = {},
  ): Promise<TokenCreated> {
    checkOptions('createToken', options, [...CALL, 'label', 'ttlMs']);
    const { label, ttlMs, ...call } = options;
    const body = { user, ...defined({ label, ttl_ms: ttlMs }) };
    return (await this.#change('POST', '/admin/tokens', body, call)) as unknown as TokenCreated;
  }

  async revokeToken(id: string, options: CallOptions = {}): Promise<void> {
    checkOptions('revokeToken', options, CALL);
    await this.#change('DELETE', `/admin/tokens/${percentEncode(toBytes(id))}`, {}, options);
  }

  #ask(path: string, options: CallOptions): Promise<Body> {
    return this.requests.call({ kind: 'read', method: 'GET', path }, options);
  }

  #change(method: Request['method'], path: string, body: Body, options: CallOptions): Promise<Body> {
    return this.requests.call({ kind: 'change', method, path, body }, options);
  }

  async #changeMembers(
    method: 'POST' | 'DELETE',
    path: string,
    body: Body,
    { signal, timeoutMs }: MemberChangeOptions,
    catchesUp: boolean,
  ): Promise<MembersChanged> {
    const takesMs = timeoutMs ?? (catchesUp ? CATCH_UP_MS : null);
    const options = { ...(takesMs !== null && { timeoutMs: takesMs + ANSWER_SLACK_MS }), ...(signal && { signal }) };
    return (await this.#change(method, path, body, options)) as unknown as MembersChanged;
  }
}

function userPath(name: string): string {
  return `/admin/users/${percentEncode(toBytes(name))}`;
}

function memberPath(id: string): string {
  return `/admin/members/${percentEncode(toBytes(id))}`;
}
