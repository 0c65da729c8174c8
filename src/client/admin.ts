import { Buffer } from 'node:buffer';
import { json } from 'node:stream/consumers';
import type { SavedUsers } from '../transfer/backup/format/access.js';
import type { MoveActivity } from '../transfer/backup/format/documents.js';
import type { ClusterSettings } from '../transfer/backup/format/settings.js';
import type { KvorumError } from '../base/errors/error.js';
import type { LoadView, Measure } from '../base/load-view.js';
import type { Body } from './answers.js';
import { percentEncode, toBytes } from './bytes.js';
import { commandJson, toReplyOrError, type Command, type Reply } from './collections.js';
import { followed, rankOfView, settled, type Goal } from './member-progress.js';
import type {
  MemberChangeOptions,
  MemberIntentOptions,
  MembersChanged,
  MembersView,
  MemberWaitOptions,
  NewMember,
} from './members.js';
import { checkOptions, type CallOptions, type OptionName } from './options.js';
import type {
  PartitionRecovery,
  PlacementView,
  RebalanceOptions,
  RebalancePlan,
  RebalanceProgress,
  RecoverOptions,
} from './placement.js';
import { defined, query } from './query.js';
import type { FailoversView, Promoted, PromoteOptions, QuorumChanged, QuorumView } from './quorum.js';
import type { ClusterRequest, Requests } from './requests.js';
import type { CertificateView, Health, KeyspaceView, Status } from './status.js';
import type { NewUser, TokenCreated, TokenView, UserCreated, UserGrant, UsersLoaded, UserView } from './users.js';
import type { BoundOptions } from '../base/eviction.js';
import { databaseName } from '../base/databases.js';

/** The server's default time limit for a membership change. */
const CHANGE_MS = 8000;
/** The default time limit for a removal. It is always sent, because only then do the leaver's clients get their notice. */
const REMOVAL_MS = 16_000;
/** The server's default time limit for a learner to catch up. */
const CATCH_UP_MS = 60_000;
/** The timeout for creating a keyspace, which waits for its first leaders. */
const CREATE_MS = 20_000;
/** The timeout for a split, which copies all data on every replica. */
const SPLIT_MS = 600_000;
/** The timeout for a recovery, which waits for the elections of the survivors. */
const RECOVER_MS = 120_000;
/** The timeout for a backup's initial checkpoint, and afterwards for silence on its stream. */
const CHECKPOINT_MS = 600_000;
/** The margin by which the client's timeout exceeds the server's, so that the response arrives. */
const ANSWER_SLACK_MS = 2000;

const CALL = ['signal', 'timeoutMs'] as const satisfies OptionName[];
const MEMBER_CHANGE = [...CALL, 'onProgress'] as const satisfies OptionName[];

export interface BackupOptions extends CallOptions {
  readonly since?: number | undefined;
  readonly history?: string | undefined;
  /** Whether to include the keys that an unfinished MOVE has taken. If absent, the call waits until none is in transit. */
  readonly moving?: boolean;
  /** Whether the response may wait for hours until it is read. */
  readonly queued?: boolean;
}

export interface RestoreOptions extends CallOptions {
  /** The random id that the frames of one collection with several chunks share. */
  readonly load?: number | undefined;
  /** Whether the keyspace is in import mode, and so takes expired values too. */
  readonly importing?: boolean;
  /** Whether keys that exist are kept. */
  readonly missing?: boolean;
}

export interface TopOptions extends CallOptions {
  /** The duration of the sample, which is added to the timeout. Default: 2. */
  readonly seconds?: number;
  /** The measure that ranks the rows. Default: `time`. */
  readonly by?: Measure;
  /** The rows per table. Default: 10. */
  readonly limit?: number;
}

export interface FunctionLibrary {
  readonly name: string;
  readonly code: Uint8Array;
}

export interface RestoredItems {
  readonly keys: number;
  /** The number of items skipped because they had expired. */
  readonly expired: number;
  /** With `missing`, the number of keys that existed. */
  readonly kept?: number;
  /** The keys that `kept` counts, in base64. */
  readonly keptKeysBase64?: readonly string[];
}

/**
 * The administrative calls. Reads go to any reachable replica; changes are sent once, to the first replica that accepts
 * the connection.
 */
export class AdminClient {
  protected readonly requests: Requests;

  constructor(requests: Requests) {
    this.requests = requests;
  }

  /** Returns a replica's GET /status: its identity, keyspaces, cluster members and peer links. */
  async status(options: CallOptions = {}): Promise<Status> {
    checkOptions('status', options, CALL);
    return (await this.#ask('/status', options)) as Status;
  }

  /** Samples the load of the whole cluster by user, client, command, key and prefix, with its slowest requests. */
  async top(options: TopOptions = {}): Promise<LoadView> {
    checkOptions('top', options, [...CALL, 'by', 'limit', 'seconds']);
    const { by, limit, seconds = 2, timeoutMs = CHANGE_MS, ...call } = options;
    // A read would be repeated at the next replica while the sample is still being taken.
    const request = { kind: 'change', method: 'GET', path: `/admin/top${query({ by, limit, seconds })}` } as const;
    return (await this.requests.call(request, {
      ...call,
      timeoutMs: timeoutMs + seconds * 1000,
    })) as unknown as LoadView;
  }

  /** Whether a replica is ready, by its own checks; `detail` of a failed check is the reason. */
  async health(options: CallOptions = {}): Promise<Health> {
    checkOptions('health', options, CALL);
    return (await this.#ask('/healthz', options)) as unknown as Health;
  }

  /** Lists a replica's certificates by port; empty without TLS. */
  async certificates(options: CallOptions = {}): Promise<readonly CertificateView[]> {
    checkOptions('certificates', options, CALL);
    return (await this.#ask('/admin/certificates', options))['certificates'] as readonly CertificateView[];
  }

  /**
   * Makes the replica reload its certificate files, and lists them. Rejects with `certificate_invalid` if it refuses
   * them.
   */
  async reloadCertificates(options: CallOptions = {}): Promise<readonly CertificateView[]> {
    checkOptions('reloadCertificates', options, CALL);
    const { certificates } = await this.#change('POST', '/admin/certificates', {}, options);
    return certificates as readonly CertificateView[];
  }

  /** Lists the keyspaces of the cluster. */
  async keyspaces(options: CallOptions = {}): Promise<readonly KeyspaceView[]> {
    checkOptions('keyspaces', options, CALL);
    const { keyspaces } = await this.#ask('/admin/keyspaces', options);
    return keyspaces as readonly KeyspaceView[];
  }

  /**
   * Returns the keyspace of a Redis database number. An unwritten database from 1 to 15 is created, as by its first
   * write. Rejects with `unknown_keyspace` for another number that no keyspace has.
   */
  async database(database: number, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('database', options, CALL);
    const known = (await this.keyspaces(options)).find((view) => view.database === database);
    if (known !== undefined) return known;
    // The request is idempotent, so it is retried on any replica like a read.
    const request = { kind: 'read', method: 'POST', path: '/admin/databases', body: { database } } as const;
    return (await this.requests.call(request, { timeoutMs: CREATE_MS, ...options })) as unknown as KeyspaceView;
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
   * Streams one replica's copy of a keyspace, or of one partition (`orders/3`), as a part of a backup file
   * (src/transfer/backup/FORMAT.md), with backpressure. With the `since` and `history` of an earlier backup, only changed keys are
   * sent.
   */
  async openBackup(keyspace: string, options: BackupOptions = {}): Promise<AsyncIterable<Uint8Array>> {
    checkOptions('openBackup', options, [...CALL, 'history', 'moving', 'queued', 'since']);
    const { history, moving, queued, since, ...call } = options;
    const flags = { moving: moving?.toString(), queued: queued === true ? 'true' : undefined };
    const path = `/admin/backup${query({ keyspace, since, history, ...flags })}`;
    return await this.requests.open(path, { timeoutMs: CHECKPOINT_MS, ...call });
  }

  /** Reports the MOVE commands out of a keyspace, or out of one partition (src/transfer/backup/FORMAT.md#moves). */
  async moveActivity(keyspace: string, options: CallOptions = {}): Promise<MoveActivity> {
    checkOptions('moveActivity', options, CALL);
    return (await json(await this.requests.open(`/admin/backup/moves${query({ keyspace })}`, options))) as MoveActivity;
  }

  /** Delays new MOVE commands out of a keyspace for `pauseMs`, at most 30 s. 0 ends the pause. Idempotent. */
  async pauseMoves(keyspace: string, pauseMs: number, options: CallOptions = {}): Promise<void> {
    checkOptions('pauseMoves', options, CALL);
    const path = `/admin/backup/moves${query({ keyspace })}`;
    await this.requests.call({ kind: 'read', method: 'POST', path, body: { pause_ms: pauseMs } }, options);
  }

  /** Writes the items of one backup frame. Idempotent. */
  async restoreItems(keyspace: string, items: Uint8Array, options: RestoreOptions = {}): Promise<RestoredItems> {
    checkOptions('restoreItems', options, [...CALL, 'load', 'importing', 'missing']);
    const route = options.missing === true ? '/admin/restore/missing' : '/admin/restore';
    const path = `${route}${query({ keyspace, load: options.load, importing: options.importing === true ? 'true' : undefined })}`;
    // The request is idempotent, so it is retried on any replica like a read.
    const {
      expired,
      kept,
      kept_keys_base64: names,
      keys,
    } = await this.requests.call({ kind: 'read', method: 'POST', path, bytes: items }, options);
    return {
      keys: Number(keys),
      expired: Number(expired),
      ...(kept !== undefined && { kept: Number(kept) }),
      ...(Array.isArray(names) && { keptKeysBase64: names as string[] }),
    };
  }

  /** One step of `kvorum import --follow`, which a compare-and-swap makes idempotent. */
  async importCommands(
    keyspace: string,
    commands: readonly Command[],
    options: CallOptions = {},
  ): Promise<{ readonly replies: readonly (Reply | KvorumError)[]; readonly revision: number }> {
    checkOptions('importCommands', options, CALL);
    const [path, body] = [`/admin/import${query({ keyspace })}`, { commands: commands.map(commandJson) }];
    const { replies, revision } = await this.requests.call(
      { kind: 'read', method: 'POST', path, body, forLeader: true },
      options,
    );
    return { replies: (replies as readonly unknown[]).map(toReplyOrError), revision: Number(revision) };
  }

  /** Users, tokens and keyspace options for a backup, the hashes of passwords and tokens included. */
  async backupSettings(options: CallOptions = {}): Promise<ClusterSettings> {
    checkOptions('backupSettings', options, CALL);
    const call = { timeoutMs: CATCH_UP_MS, ...options };
    return (await this.#ask('/admin/backup/settings', call)) as unknown as ClusterSettings;
  }

  /** Adds the users and tokens of a backup that do not exist yet. Idempotent. */
  async restoreUsers({ tokens, users }: SavedUsers, options: CallOptions = {}): Promise<void> {
    checkOptions('restoreUsers', options, CALL);
    await this.#change('POST', '/admin/restore/users', { users, tokens }, options);
  }

  /** Makes the cluster forget an archive that is gone for good, and resolves to whether it knew the archive. */
  async forgetArchive(target: string, options: CallOptions = {}): Promise<boolean> {
    checkOptions('forgetArchive', options, CALL);
    return (await this.#change('DELETE', '/admin/archive', { target }, options))['forgotten'] === true;
  }

  /** The libraries of FUNCTION LOAD, in the order of their names. */
  async functionLibraries(options: CallOptions = {}): Promise<readonly FunctionLibrary[]> {
    checkOptions('functionLibraries', options, CALL);
    const { libraries } = await this.#ask('/admin/functions', { timeoutMs: CATCH_UP_MS, ...options });
    return (libraries as readonly { readonly name: string; readonly code_base64: string }[]).map((library) => ({
      name: library.name,
      code: Buffer.from(library.code_base64, 'base64'),
    }));
  }

  /** Loads a function library in place of the one with its name, and resolves to that name. Idempotent. */
  async loadFunctionLibrary(code: Uint8Array, options: CallOptions = {}): Promise<string> {
    checkOptions('loadFunctionLibrary', options, CALL);
    return (await this.loadFunctionLibraries([code], options))[0] ?? '';
  }

  /** Like `loadFunctionLibrary`, for several libraries at once: all are loaded, or none. */
  async loadFunctionLibraries(codes: readonly Uint8Array[], options: CallOptions = {}): Promise<readonly string[]> {
    checkOptions('loadFunctionLibraries', options, CALL);
    const body = { code_base64: codes.map((code) => Buffer.from(code).toString('base64')) };
    // The request is idempotent, so it is retried on any replica like a read.
    const request = { kind: 'read', method: 'POST', path: '/admin/functions', body } as const;
    const { names } = await this.requests.call(request, { timeoutMs: CATCH_UP_MS, ...options });
    return names as readonly string[];
  }

  /** Deletes the function libraries with these names, if they exist. */
  async deleteFunctionLibraries(names: readonly string[], options: CallOptions = {}): Promise<void> {
    checkOptions('deleteFunctionLibraries', options, CALL);
    const body = { code_base64: [], unload: names };
    const request = { kind: 'read', method: 'POST', path: '/admin/functions', body } as const;
    await this.requests.call(request, { timeoutMs: CATCH_UP_MS, ...options });
  }

  /** Ensures that later writes get revisions above `revision`, in every partition. Idempotent. */
  async raiseRevision(keyspace: string, revision: number, options: CallOptions = {}): Promise<void> {
    checkOptions('raiseRevision', options, CALL);
    await this.#change('POST', `/admin/restore/revision${query({ keyspace })}`, { revision }, options);
  }

  /** Splits each partition of a keyspace in two, online. */
  async splitKeyspace(name: string, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('splitKeyspace', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}/split`;
    return (await this.#change('POST', path, {}, { timeoutMs: SPLIT_MS, ...options })) as unknown as KeyspaceView;
  }

  /**
   * Cancels the split in progress, keeping the old partitions. Rejects with `split_not_cancelled` if it is too late.
   */
  async cancelSplit(name: string, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('cancelSplit', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}/split`;
    return (await this.#change('DELETE', path, {}, { timeoutMs: CREATE_MS, ...options })) as unknown as KeyspaceView;
  }

  /** Switches a `lww` or `causal` keyspace that was created at run time to `merge`, with its data. There is no way back. */
  async setConflicts(name: string, conflicts: string, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('setConflicts', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}/conflicts`;
    return (await this.#change(
      'PUT',
      path,
      { conflicts },
      { timeoutMs: CREATE_MS, ...options },
    )) as unknown as KeyspaceView;
  }

  /** Changes the bound or the policy of a keyspace, given by its name or database number. `maxBytes: 0` removes the bound. */
  async setBound(name: string, change: BoundOptions, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('setBound', options, CALL);
    const { boundScripts, eviction, maxBytes } = change;
    const keyspace = /^\d+$/.test(name) ? await this.#nameOfDatabase(name, options) : name;
    const path = `/admin/keyspaces/${percentEncode(toBytes(keyspace))}/bound`;
    const body = { max_bytes: maxBytes, eviction, bound_scripts: boundScripts };
    return (await this.#change('PUT', path, body, { timeoutMs: CREATE_MS, ...options })) as unknown as KeyspaceView;
  }

  /** The keyspace of a database, written or not. A keyspace that is named like the number goes first. */
  async #nameOfDatabase(number: string, options: CallOptions): Promise<string> {
    const all = await this.keyspaces(options);
    const found =
      all.find(({ keyspace }) => keyspace === number) ?? all.find(({ database }) => database === Number(number));
    return found?.keyspace ?? databaseName(all.find((view) => view.default)?.keyspace ?? 'default', Number(number));
  }

  /** Like `setBound`, for `maxBytes` alone. */
  async setMaxBytes(name: string, maxBytes: number, options: CallOptions = {}): Promise<KeyspaceView> {
    checkOptions('setMaxBytes', options, CALL);
    return await this.setBound(name, { maxBytes }, options);
  }

  /** Lets the placed partitions that have lost their majority go on from a survivor, which may lack the latest writes. */
  async recoverPartitions(options: RecoverOptions = {}): Promise<readonly PartitionRecovery[]> {
    checkOptions('recoverPartitions', options, [...CALL, 'dryRun', 'keyspace', 'lost']);
    const { dryRun = false, keyspace, lost, ...call } = options;
    const body = { ...defined({ keyspace, lost }), dry_run: dryRun };
    const { partitions } = await this.#change('POST', '/admin/recover', body, { timeoutMs: RECOVER_MS, ...call });
    return partitions as readonly PartitionRecovery[];
  }

  /** Deletes a keyspace with all its data. */
  async dropKeyspace(name: string, options: CallOptions = {}): Promise<void> {
    checkOptions('dropKeyspace', options, CALL);
    const path = `/admin/keyspaces/${percentEncode(toBytes(name))}`;
    await this.#change('DELETE', path, {}, { timeoutMs: CREATE_MS, ...options });
  }

  /** Returns the replicas and the leader of each partition, as known to the responding replica. */
  async placement(keyspace?: string, options: CallOptions = {}): Promise<readonly PlacementView[]> {
    checkOptions('placement', options, CALL);
    const { keyspaces } = await this.#ask(`/admin/placement${query({ keyspace })}`, options);
    return keyspaces as readonly PlacementView[];
  }

  /** Starts to spread partitions evenly over the replicas. Resolves once the plan is recorded; the moves follow. */
  async rebalance(options: RebalanceOptions = {}): Promise<RebalancePlan> {
    checkOptions('rebalance', options, [...CALL, 'drain', 'dryRun', 'keyspace', 'undrain']);
    const { drain, dryRun = false, keyspace, undrain, ...call } = options;
    const body = { ...defined({ drain, keyspace, undrain }), dry_run: dryRun };
    return (await this.#change('POST', '/admin/rebalance', body, {
      timeoutMs: CREATE_MS,
      ...call,
    })) as unknown as RebalancePlan;
  }

  /** Returns the outstanding partition moves, as known to the responding replica. */
  async rebalanceProgress(options: CallOptions = {}): Promise<RebalanceProgress> {
    checkOptions('rebalanceProgress', options, CALL);
    return (await this.#ask('/admin/rebalance', options)) as unknown as RebalanceProgress;
  }

  /** Cancels the moves that have not begun, and resolves to their number. */
  async cancelRebalance(options: CallOptions = {}): Promise<number> {
    checkOptions('cancelRebalance', options, CALL);
    return Number((await this.#change('DELETE', '/admin/rebalance', {}, options))['cancelled']);
  }

  /** Returns the cluster membership, if possible as known to a member that has a leader. */
  async members(options: CallOptions = {}): Promise<MembersView> {
    checkOptions('members', options, CALL);
    const rankOf = (body: Body): number => rankOfView(body as unknown as MembersView);
    return (await this.requests.readPreferring('/admin/members', rankOf, options)) as unknown as MembersView;
  }

  /**
   * Resolves once no replica is joining or leaving and no partition moves; with `ids`, once those replicas have joined
   * or left. Rejects with `change_pending` after `timeoutMs`, if given.
   */
  async waitForMembers(options: MemberWaitOptions & { readonly ids?: readonly string[] } = {}): Promise<MembersView> {
    checkOptions('waitForMembers', options, [...CALL, 'ids', 'onProgress']);
    return await settled((call) => this.members(call), options, options.ids);
  }

  /**
   * Adds a replica as a learner; with `promote`, makes it a voter once it has caught up. Idempotent. If any membership
   * change fails, `extra.results` of the error has the outcome per keyspace.
   */
  async addMember(
    member: NewMember,
    options: MemberIntentOptions & { readonly promote?: boolean } = {},
  ): Promise<MembersChanged> {
    checkOptions('addMember', options, [...MEMBER_CHANGE, 'detach', 'promote']);
    const { detach = false, promote = false, timeoutMs } = options;
    const body = {
      ...member,
      ...defined({ timeout_ms: timeoutMs }),
      ...(promote && { promote }),
      ...(detach && { detach }),
    };
    const goal = { id: member.id, step: promote ? 'promoted' : 'added' } as const;
    return await this.#changeMembers({ method: 'POST', path: '/admin/members', body }, goal, options, promote);
  }

  /** Adds `member` as a voter and removes the replica `id`, in the order that keeps every quorum. */
  async replaceMember(id: string, member: NewMember, options: MemberIntentOptions = {}): Promise<MembersChanged> {
    checkOptions('replaceMember', options, [...MEMBER_CHANGE, 'detach']);
    const body = { ...member, replaces: id, ...defined({ detach: options.detach, timeout_ms: options.timeoutMs }) };
    const goal = { id: member.id, step: 'promoted', replaces: id } as const;
    return await this.#changeMembers({ method: 'POST', path: '/admin/members', body }, goal, options, true);
  }

  /** Withdraws the addition or removal of a replica. Rejects with `id_removed` once a removal is final. */
  async cancelMemberChange(id: string, options: CallOptions = {}): Promise<MembersChanged> {
    checkOptions('cancelMemberChange', options, CALL);
    return (await this.#change('POST', `${memberPath(id)}/cancel`, {}, options)) as unknown as MembersChanged;
  }

  /**
   * Admits the empty data directory that the warning `peer_not_admitted` names, in place of the member's lost one. It resolves
   * once that is recorded, whether or not such a directory waits.
   */
  async admitMember(id: string, directory: string, options: CallOptions = {}): Promise<void> {
    checkOptions('admitMember', options, CALL);
    await this.#change('POST', `${memberPath(id)}/admit`, { directory }, options);
  }

  /** Makes a learner a voter; with `wait` once it has caught up. */
  async promoteMember(
    id: string,
    options: MemberChangeOptions & { readonly wait?: boolean } = {},
  ): Promise<MembersChanged> {
    checkOptions('promoteMember', options, [...MEMBER_CHANGE, 'wait']);
    const { timeoutMs, wait = false } = options;
    const body = { ...defined({ timeout_ms: timeoutMs }), ...(wait && { wait }) };
    const path = `${memberPath(id)}/promote`;
    return await this.#changeMembers({ method: 'POST', path, body }, { id, step: 'promoted' }, options, wait);
  }

  /**
   * Removes a replica permanently. Its id is never reused. A call made while the replica is unreachable gives up the
   * `lww` and `causal` writes that only it has, so await a slow removal with `waitForMembers` instead of repeating it.
   */
  async removeMember(id: string, options: MemberIntentOptions = {}): Promise<MembersChanged> {
    checkOptions('removeMember', options, [...MEMBER_CHANGE, 'detach']);
    const { detach = false, timeoutMs = detach ? undefined : REMOVAL_MS } = options;
    const path = `${memberPath(id)}${query({ timeout_ms: timeoutMs, ...(detach && { detach: 'true' }) })}`;
    return await this.#changeMembers({ method: 'DELETE', path, body: {} }, { id, step: 'removed' }, options, false);
  }

  /**
   * Announces a planned stop, so that the replica's partitions stay until it is back, for `durationMs` at most; 0 ends
   * the announcement. Resolves to its end in Unix milliseconds.
   */
  async announceDowntime(id: string, durationMs: number, options: CallOptions = {}): Promise<number> {
    checkOptions('announceDowntime', options, CALL);
    const body = await this.#change('POST', `${memberPath(id)}/downtime`, { duration_ms: durationMs }, options);
    return Number(body['until_ms']);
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

  /** Sets the write quorum of a semisync keyspace: the followers that must have a write before it is acknowledged. */
  async setWriteQuorum(writeQuorum: number, keyspace?: string, options: CallOptions = {}): Promise<QuorumChanged> {
    checkOptions('setWriteQuorum', options, CALL);
    const body = { write_quorum: writeQuorum, ...defined({ keyspace }) };
    return (await this.#change('POST', '/admin/quorum', body, options)) as unknown as QuorumChanged;
  }

  /** Returns a semisync keyspace's write quorum, and the promises that a lossless promotion needs. */
  async writeQuorum(keyspace?: string, options: CallOptions = {}): Promise<QuorumView> {
    checkOptions('writeQuorum', options, CALL);
    return (await this.#ask(`/admin/quorum${query({ keyspace })}`, options)) as unknown as QuorumView;
  }

  /**
   * Promotes the first configured replica to leader of a semisync keyspace. `force` accepts the loss of acknowledged
   * writes, and allows a new write quorum.
   */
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

  /** Lists the users and their grants. */
  async users(options: CallOptions = {}): Promise<readonly UserView[]> {
    checkOptions('users', options, CALL);
    return (await this.#ask('/admin/users', options))['users'] as readonly UserView[];
  }

  /** Creates a user, by default with the role read. The first user is an admin, and is created on a replica's host. */
  async createUser(user: NewUser, options: CallOptions = {}): Promise<UserCreated> {
    checkOptions('createUser', options, CALL);
    return (await this.#change('POST', '/admin/users', { ...user }, options)) as unknown as UserCreated;
  }

  /** Creates or replaces the users of the lines of a Redis ACL file, all or none. */
  async loadUsers(
    lines: readonly string[],
    options: CallOptions & { readonly dryRun?: boolean } = {},
  ): Promise<UsersLoaded> {
    checkOptions('loadUsers', options, [...CALL, 'dryRun']);
    const { dryRun = false, ...call } = options;
    return (await this.#change('POST', '/admin/acl', { lines, dry_run: dryRun }, call)) as unknown as UsersLoaded;
  }

  /** Deletes a user and all its tokens. Open connections lose their rights immediately. */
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

  /** Revokes the grant with the same keyspace and prefix. */
  async revoke(name: string, grant: UserGrant, options: CallOptions = {}): Promise<UserView> {
    checkOptions('revoke', options, CALL);
    return (await this.#change('DELETE', `${userPath(name)}/grants`, { ...grant }, options)) as unknown as UserView;
  }

  /** Denies a user a command despite its grants: `flush`, `dangerous`, or one command of those. */
  async deny(name: string, command: string, options: CallOptions = {}): Promise<UserView> {
    checkOptions('deny', options, CALL);
    return (await this.#change('PUT', deniedPath(name, command), {}, options)) as unknown as UserView;
  }

  /** Lifts a denial. */
  async allow(name: string, command: string, options: CallOptions = {}): Promise<UserView> {
    checkOptions('allow', options, CALL);
    return (await this.#change('DELETE', deniedPath(name, command), {}, options)) as unknown as UserView;
  }

  async tokens(options: CallOptions = {}): Promise<readonly TokenView[]> {
    checkOptions('tokens', options, CALL);
    return (await this.#ask('/admin/tokens', options))['tokens'] as readonly TokenView[];
  }

  /** Creates a bearer token with the rights of `user`, which expires after `ttlMs` if given. */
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

  #change(method: ClusterRequest['method'], path: string, body: Body, options: CallOptions): Promise<Body> {
    return this.requests.call({ kind: 'change', method, path, body }, options);
  }

  async #changeMembers(
    { body, method, path }: Required<Pick<ClusterRequest, 'body' | 'method' | 'path'>>,
    goal: Goal,
    { detach = false, onProgress, signal, timeoutMs }: MemberIntentOptions,
    catchesUp: boolean,
  ): Promise<MembersChanged> {
    const takesMs = timeoutMs ?? (catchesUp ? CATCH_UP_MS : goal.step === 'removed' && !detach ? REMOVAL_MS : null);
    const options = { ...(takesMs !== null && { timeoutMs: takesMs + ANSWER_SLACK_MS }), ...(signal && { signal }) };
    const reply = this.#change(method, path, body, options) as Promise<unknown> as Promise<MembersChanged>;
    if (detach || onProgress === undefined) return await reply;
    return await followed(reply, (call) => this.members(call), goal, {
      ...options,
      onProgress,
      timeoutMs: takesMs ?? CHANGE_MS,
    });
  }
}

function userPath(name: string): string {
  return `/admin/users/${percentEncode(toBytes(name))}`;
}

function deniedPath(name: string, command: string): string {
  return `${userPath(name)}/denied/${percentEncode(toBytes(command))}`;
}

function memberPath(id: string): string {
  return `/admin/members/${percentEncode(toBytes(id))}`;
}
