import { Buffer } from 'node:buffer';
import { hasLeader } from '../../../base/engines.js';
import type { BackupItem } from '../format/items.js';
import { keyspaceIn, type ClusterSettings } from '../format/settings.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { RestoredItems } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import { hasReleasedForm } from '../../../kv/locks.js';
import { itemsOf, type BackupChain } from '../backup-chain.js';
import { collectionRefusal } from '../../shared/collection-support.js';
import { isCheckpointItem, keyspacesMarkedBy05, UNFINISHED_05 } from '../../import/follow/legacy/marks.js';
import {
  compareGrants,
  compareNumbers,
  compareRedisSettings,
  createDatabases,
  spareNumber,
  withDatabaseGrants,
} from './restore-databases.js';
import {
  alignKeyspace,
  clusterTimeOf,
  createKeyspace,
  raiseRevisions,
  savedOptions,
  type Warn,
} from './restore-keyspaces.js';
import { KeptKeys, type OnDiffering } from './kept-keys.js';
import { unfinishedWarnings } from './restore-unfinished.js';
import { planUsers, restoreUsers, type RestoreLogin, type UserPlan } from './restore-users.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import { restoreLibraries } from '../saved-libraries.js';
import { ItemSender } from '../../shared/cluster/senders.js';
import { settingsOf } from '../take-backup.js';

export interface RestoreOptions {
  /** Maps the keyspaces of the backup to their target keyspaces. */
  readonly names: ReadonlyMap<string, string>;
  /** Whether the whole backup is restored, with no keyspace or prefix selected, and no keyspace renamed. */
  readonly isWhole: boolean;
  readonly overwrite: boolean;
  /** Whether only absent keys are written. */
  readonly missing?: boolean;
  /** Selects the keys that begin with it. */
  readonly prefix?: string | undefined;
  readonly keys: boolean;
  /** Whether to restore users; if undefined, `planUsers` decides. */
  readonly users: boolean | undefined;
  /** The least increase over the backup's revisions; if undefined, the revision floor alone counts. */
  readonly bump: number | undefined;
  readonly warn: Warn;
  /** Called when the restore adds the cluster's first users. */
  readonly onProtected: () => void;
  readonly onProgress: (keys: number) => void;
  /** Called with `missing` for each key that is kept although it differs. */
  readonly onDiffering?: OnDiffering;
}

export interface Restored extends RestoredItems {
  readonly created: readonly string[];
  /** The names of the added users. */
  readonly users: readonly string[];
  readonly tokens: number;
  /** The names of the loaded function libraries. */
  readonly libraries: readonly string[];
  /** The revision to which each keyspace was raised. */
  readonly revisions: Readonly<Record<string, number>>;
}

/**
 * Restores a backup chain: users first, so that no key is ever readable without authentication, then keyspaces and
 * their revisions, then keys. Every step is idempotent.
 */
export async function restoreBackup(
  chain: BackupChain,
  login: RestoreLogin,
  options: RestoreOptions,
): Promise<Restored> {
  const { isWhole, missing = false, warn } = options;
  const { summary } = chain;
  for (const warning of chain.warnings ?? []) warn(warning);
  await clusterTimeOf(login.client());
  const { names, unwritten } = await createDatabases(login.client(), options.names);
  const { existing, filled, plan, target } = await examine(summary, login, { ...options, names });
  try {
    await restoreUsers(login, plan, !target.protected, systemClock.wallMs());
    if (!target.protected && plan.users.length > 0) options.onProtected();
    const client = login.client();
    const libraries = isWhole ? await restoreLibraries(client, summary.functions ?? [], options) : [];
    const numbers = new Map<string, number>();
    for (const [saved, name] of names) {
      const known = keyspaceIn(target.keyspaces, name);
      const wanted = savedOptions(summary, saved);
      const database = saved === name ? keyspaceIn(summary.settings, saved)?.database : undefined;
      if (database !== undefined) numbers.set(name, database);
      const stated = saved === name ? database : spareNumber(summary.settings, target.keyspaces);
      // A keyspace that was flushed is empty, but its options are newer than those of the backup.
      const isOwn = known?.lineage !== undefined && known.lineage === keyspaceIn(summary.settings, saved)?.lineage;
      const isNew = !filled.has(name) && !(isOwn && (missing || options.prefix !== undefined));
      const state = unwritten.includes(name) ? 'unwritten' : isNew ? 'empty' : 'used';
      if (existing.includes(name)) await alignKeyspace(client, name, wanted, known?.options, state, warn);
      else await createKeyspace(client, name, stated === undefined ? wanted : { ...wanted, database: stated }, warn);
    }
    const revisions = await raiseRevisions(client, summary, { ...options, names });
    await compareNumbers(client, numbers, warn);
    if (isWhole) compareRedisSettings(summary.redis, target.redis, warn);
    const counts = options.keys
      ? await restoreKeys(chain, client, (name) => login.client(name), { ...options, names })
      : { keys: 0, expired: 0 };
    for (const { keyspace } of await keyspacesMarkedBy05(client, (name) => login.client(name)))
      warn(`${keyspace}: ${UNFINISHED_05}`);
    return {
      ...counts,
      created: [...names.values()].filter((name) => !existing.includes(name) || unwritten.includes(name)),
      users: plan.users.map(({ name }) => name),
      tokens: plan.tokens.length,
      libraries,
      revisions,
    };
  } finally {
    const warning = await login.end();
    if (warning !== null) warn(warning);
  }
}

interface Examined {
  readonly target: ClusterSettings;
  /** The cluster's keyspaces, and those among the targets that hold keys. */
  readonly existing: readonly string[];
  readonly filled: ReadonlySet<string>;
  readonly plan: UserPlan;
}

/** Reads the cluster, and throws if the restore is refused. Writes nothing. */
export async function examine(
  summary: BackupChain['summary'],
  login: RestoreLogin,
  options: RestoreOptions,
): Promise<Examined> {
  const { isWhole, names, warn } = options;
  const target = await settingsOf(login.client());
  if (options.keys) await checkCollections(login.client(), summary, names);
  const views = await withRetries(RETRY_TIMEOUT_MS, () => login.client().keyspaces());
  const existing = views.map(({ keyspace }) => keyspace);
  const filled = await filledKeyspaces(
    login,
    [...names.values()].filter((name) => existing.includes(name)),
    options,
  );
  const { access } = summary;
  const carried = access && { access: { ...access, users: withDatabaseGrants(access.users, names) } };
  const plan = planUsers({ ...summary, ...carried }, { wanted: options.users, isWhole, target });
  for (const warning of plan.warnings) warn(warning);
  compareGrants(plan.users, names, warn);
  return { target, existing, filled, plan };
}

/** Finds the keyspaces that hold keys. Throws if the restore could replace one of those keys without `overwrite`. */
async function filledKeyspaces(
  login: RestoreLogin,
  names: readonly string[],
  { keys, missing = false, overwrite, prefix }: RestoreOptions,
): Promise<ReadonlySet<string>> {
  const filled = new Set<string>();
  for (const name of names) if (await holdsKeys(login.client(name))) filled.add(name);
  if (!keys || overwrite || missing) return filled;
  for (const name of filled) {
    if (prefix !== undefined && !(await holdsKeys(login.client(name), prefix))) continue;
    const detail = `Keyspace ${name} holds keys ${prefix === undefined ? '' : 'with this prefix '}already. --missing keeps them. If they are those of a restore that was interrupted, repeat it with --overwrite`;
    throw new KvorumError('keyspace_not_empty', detail);
  }
  return filled;
}

/** Whether a keyspace has any key with the prefix. One scan page would not tell: it may be empty although keys follow. */
async function holdsKeys(client: KvorumClient, prefix?: string): Promise<boolean> {
  const range = { limit: 1, ...(prefix !== undefined && { prefix: Buffer.from(prefix, 'latin1') }) };
  return (await withRetries(RETRY_TIMEOUT_MS, () => client.entries(range).next())).done !== true;
}

/** Writes all items of the backup as ordinary client writes. */
async function restoreKeys(
  chain: BackupChain,
  client: KvorumClient,
  connect: (keyspace: string) => KvorumClient,
  options: RestoreOptions,
): Promise<RestoredItems> {
  const { links, summary } = chain;
  const { missing = false, names, onProgress, prefix = '', warn } = options;
  await using kept = new KeptKeys(client);
  const sender = new ItemSender(missing ? kept : client, onProgress);
  const views = await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces());
  const merging = views.flatMap(({ conflicts, keyspace }) => (conflicts === 'merge' ? keyspace : []));
  for (const warning of unfinishedWarnings(summary.parts.filter(({ keyspace }) => names.has(keyspace)))) warn(warning);
  const leaderless = views.filter((view) => !hasLeader(view) && [...names.values()].includes(view.keyspace));
  if (missing && leaderless.length > 0) {
    const list = leaderless.map(({ keyspace }) => keyspace).join(', ');
    warn(`Without a leader, a write that has not reached the replica of the restore may be replaced: ${list}.`);
  }
  const lacksMarks = /^0\.[1-5]\./.test(summary.version);
  let reduced = 0;
  for (const [at, own] of links.entries()) {
    const saved = summary.parts[at]?.keyspace ?? '';
    const keyspace = names.get(saved);
    if (keyspace === undefined) continue;
    for await (const item of itemsOf(own)) {
      if (!item.key.startsWith(prefix)) continue;
      if (isCheckpointItem(item)) {
        // The keyspace's own checkpoint does not describe the restored keys either.
        if (!missing) await withRetries(RETRY_TIMEOUT_MS, () => connect(keyspace).delete(item.key));
        continue;
      }
      if (item.values.length > 1 && merging.includes(keyspace)) reduced++;
      await sender.add(keyspace, lacksMarks ? withLockMark(item) : item);
    }
  }
  if (reduced > 0)
    warn(`The older siblings of ${reduced} keys were left out: a keyspace with conflicts: merge takes the newest.`);
  const counts = await sender.finish();
  await kept.reportDiffering(chain, options);
  return { ...(missing && { kept: 0 }), ...counts };
}

/** Marks a possible lease of a backup from before 0.6, as an upgrade would keep it. */
function withLockMark(item: BackupItem): BackupItem {
  const [value, sibling] = item.values;
  if (value === undefined || value.expiresAtMs === null || sibling !== undefined) return item;
  return hasReleasedForm(item.key, value.end - value.start) ? { ...item, values: [{ ...value, isLock: true }] } : item;
}

/** Throws if the backup has collections for a keyspace that cannot hold them. A new keyspace gets the saved engine. */
async function checkCollections(
  client: KvorumClient,
  { parts }: BackupChain['summary'],
  names: RestoreOptions['names'],
): Promise<void> {
  const saved = parts.filter(({ collections = 0, keyspace }) => collections > 0 && names.has(keyspace));
  if (saved.length === 0) return;
  const views = await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces());
  for (const { expiring_fields: expiring = 0, keyspace, lists_and_streams: ordered = 0 } of saved) {
    const refusal = collectionRefusal(views, names.get(keyspace) ?? keyspace, expiring > 0, ordered > 0);
    if (refusal === null) continue;
    const detail = `The backup has hashes, lists, sets, sorted sets or streams in keyspace ${keyspace}, and ${refusal}. Nothing was restored`;
    throw new KvorumError('unsupported_by_engine', detail);
  }
}
