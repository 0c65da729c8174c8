import { hasLeader } from '../../../base/engines.js';
import type { BackupSummary } from '../format/checker.js';
import { keyspaceIn, type KeyspaceOptions } from '../format/settings.js';
import { isKvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { checkClock, revisionFloor } from '../../../base/revision-floor.js';
import type { BoundOptions } from '../../../base/eviction.js';

/** Options that may not fit the replicas, regions or topology of another cluster, in the order in which they are given up. */
const CLUSTER_BOUND = [
  'leader',
  'forwardTo',
  'leaderRegion',
  'writeQuorum',
  'replicationFactor',
  'replicasPerRegion',
  'maxLagMs',
  'reads',
  'writes',
] as const;

/** The values of the options that a keyspace states only if they deviate. */
const IMPLIED: KeyspaceOptions = { boundScripts: true };

export type Warn = (warning: string) => void;

/** A keyspace's options at the time of the backup. Older backups only have those that determine the layout. */
export function savedOptions({ parts, settings }: BackupSummary, keyspace: string): KeyspaceOptions {
  const own = parts.filter((part) => part.keyspace === keyspace);
  const { conflicts, engine = 'raft', hash_seed: hashSeed, partitions = 1 } = own[0] ?? {};
  const quorums = own.flatMap(({ write_quorum: writeQuorum }) => writeQuorum ?? []);
  const saved = keyspaceIn(settings, keyspace);
  return {
    ...saved?.options,
    ...(saved?.options['reads'] === 'leader' && saved.chose_leader_reads !== true && { reads: 'strong' }),
    engine,
    partitions,
    ...(conflicts !== undefined && conflicts !== 'lww' && { conflicts }),
    ...(hashSeed !== undefined && { hashSeed }),
    ...(quorums.length > 0 && { writeQuorum: Math.max(...quorums) }),
  };
}

/** Creates the keyspace. Options that this cluster refuses are left at their defaults, each with a warning. */
export async function createKeyspace(
  client: Pick<KvorumClient, 'createKeyspace'>,
  name: string,
  options: KeyspaceOptions,
  warn: Warn,
): Promise<void> {
  try {
    await withRetries(RETRY_TIMEOUT_MS, () => client.createKeyspace(name, options));
  } catch (error) {
    if (!isKvorumError(error)) throw error;
    if (error.code === 'keyspace_exists') return; // The response to an earlier attempt was lost.
    const { database, ...unnumbered } = options;
    // The number is taken. `compareNumbers` warns of the one that the keyspace gets.
    if (database !== undefined && /database/i.test(error.message))
      return await createKeyspace(client, name, unnumbered, warn);
    if (error.code === 'bad_request' && !('writeQuorum' in options) && error.message.includes(`${name}.writeQuorum`)) {
      // Even the default needs a follower.
      await createKeyspace(client, name, { ...options, writeQuorum: 0, allowAsync: true }, warn).catch(() =>
        Promise.reject(error),
      );
      return warn(
        `Keyspace ${name} has no follower here, and so a write quorum of 0. Raise that once it has followers.`,
      );
    }
    const given = CLUSTER_BOUND.filter((option) => option in options);
    const refused = given.find((option) => new RegExp(`\\b${name}\\.${option}\\b`).test(error.message)) ?? given[0];
    if (error.code !== 'bad_request' || refused === undefined) throw error;
    const { [refused]: value, ...rest } = options;
    await createKeyspace(client, name, rest, warn);
    warn(`Keyspace ${name} was created without ${refused}: ${JSON.stringify(value)}. ${error.message}`);
  }
}

/**
 * The saved options that an empty keyspace takes; null for none. A topology lacks the changes of `keyspace alter`, so its
 * bound, or `maxmemory`, could evict keys that the saved bound kept.
 */
function boundToRestore(name: string, saved: BoundOptions, present: BoundOptions): BoundOptions | null {
  const { boundScripts = true, eviction, maxBytes } = saved;
  if (eviction === undefined || present.eviction === 'noeviction') return null;
  if (present.eviction === undefined) {
    if (parseDatabaseName(name) !== null) return { boundScripts, eviction, maxBytes };
    return eviction === 'noeviction' ? { eviction } : null;
  }
  const sparesKeys =
    eviction === 'noeviction' || (eviction.startsWith('volatile-') && present.eviction.startsWith('allkeys-'));
  return sparesKeys || (maxBytes ?? 0) > (present.maxBytes ?? 0) ? { eviction, maxBytes: maxBytes ?? 0 } : null;
}

/** Returns the names of the restored options. */
async function restoreBound(
  client: KvorumClient,
  name: string,
  saved: BoundOptions,
  present: BoundOptions,
  warn: Warn,
): Promise<readonly string[]> {
  const bound = boundToRestore(name, saved, present);
  if (bound === null) return [];
  try {
    await withRetries(RETRY_TIMEOUT_MS, () => client.setBound(name, bound));
    if (present.eviction !== undefined)
      warn(
        `Keyspace ${name} takes its saved bound and policy, which evict less. To change them: kvorum keyspace alter ${name}`,
      );
    return Object.keys(bound);
  } catch (error) {
    if (!isKvorumError(error)) throw error;
    return []; // The engine or the feature level takes no bound. The caller warns of the difference.
  }
}

/**
 * Compares an existing keyspace with its saved options and warns of differences. An empty one gets the saved write
 * quorum, and may get the saved bound. `present` is undefined if the cluster is too old to report its options.
 * A database that was `unwritten` has just been created like the default keyspace.
 */
export async function alignKeyspace(
  client: KvorumClient,
  name: string,
  saved: KeyspaceOptions,
  present: KeyspaceOptions | undefined,
  state: 'unwritten' | 'empty' | 'used',
  warn: Warn,
): Promise<void> {
  const isEmpty = state !== 'used';
  const subject = `Keyspace ${name} ${state === 'unwritten' ? 'was created with the options of the default keyspace' : 'exists, and keeps its options'}`;
  if (present === undefined) return warn(`${subject}.`);
  const restored = isEmpty ? await restoreBound(client, name, saved, present, warn) : [];
  // The first leader means nothing once the keyspace runs. Options of another engine are not compared.
  // A database always begins with the partitions of the default keyspace.
  const ignored = ['leader', 'writeQuorum', ...restored, ...(state === 'unwritten' ? ['partitions', 'hashSeed'] : [])];
  const compared = Object.keys({ ...saved, ...('reads' in saved && present) }).filter(
    (option) => !ignored.includes(option),
  );
  const differing = (saved['engine'] === present['engine'] ? compared : ['engine']).filter(
    (option) => (saved[option] ?? IMPLIED[option]) !== (present[option] ?? IMPLIED[option]),
  );
  const shown = (value: unknown): string => (value === undefined ? 'not set' : JSON.stringify(value));
  const list = differing.map((option) => `${option} is ${shown(present[option])} (was ${shown(saved[option])})`);
  if (list.length > 0) warn(`${subject}: ${list.join(', ')}.`);
  const { writeQuorum } = saved;
  if (typeof writeQuorum !== 'number' || present['engine'] !== 'semisync') return;
  try {
    const now = (await withRetries(RETRY_TIMEOUT_MS, () => client.writeQuorum(name))).write_quorum;
    if (now === writeQuorum) return;
    if (isEmpty) await withRetries(RETRY_TIMEOUT_MS, () => client.setWriteQuorum(writeQuorum, name));
    else warn(`Keyspace ${name} keeps its write quorum of ${now} (was ${writeQuorum}).`);
  } catch (error) {
    if (!isKvorumError(error)) throw error;
    warn(`The write quorum of keyspace ${name} was ${writeQuorum}, and could not be set: ${error.message}`);
  }
}

/**
 * The revision from which a keyspace goes on after a restore at the cluster time `nowMs`: the revision floor, and at least
 * `bump` above the backup. Every partition gets the highest, since the target may spread the keys differently.
 */
export function revisionAfter(
  { parts }: BackupSummary,
  keyspace: string,
  { bump = 0, nowMs }: { readonly bump: number | undefined; readonly nowMs: number },
): number {
  const own = parts.filter((part) => part.keyspace === keyspace && hasLeader(part));
  const highest = Math.max(0, ...own.map(({ revision }) => revision));
  return Math.max(revisionFloor(nowMs, highest), highest + bump);
}

/** The time by the clocks of the cluster, which are more often right than the operator's. Throws if it is certainly wrong. */
export async function clusterTimeOf(client: KvorumClient): Promise<number> {
  const { cluster_time_ms: nowMs } = await withRetries(RETRY_TIMEOUT_MS, () => client.status());
  checkClock(nowMs, 'the cluster');
  return nowMs;
}

/** Raises the revision of each keyspace that has fencing tokens, and returns the new revisions. `names` maps the saved ones. */
export async function raiseRevisions(
  client: KvorumClient,
  summary: BackupSummary,
  {
    bump,
    isWhole,
    names,
  }: { readonly bump: number | undefined; readonly isWhole: boolean; readonly names: ReadonlyMap<string, string> },
): Promise<Readonly<Record<string, number>>> {
  const revisions: [string, number][] = [];
  const savedAs = new Map([...names].map(([saved, name]) => [name, saved]));
  for (const view of await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces())) {
    const { keyspace } = view;
    // A keyspace that the backup lacks may have been created after it.
    if (!hasLeader(view) || !(isWhole || savedAs.has(keyspace))) continue;
    const nowMs = await clusterTimeOf(client);
    const revision = revisionAfter(summary, savedAs.get(keyspace) ?? keyspace, { bump, nowMs });
    await withRetries(RETRY_TIMEOUT_MS, () => client.raiseRevision(keyspace, revision));
    revisions.push([keyspace, revision]);
  }
  return Object.fromEntries(revisions);
}
