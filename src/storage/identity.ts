import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { isAddressEntry, type AddressEntry } from '../base/addresses.js';
import { assert } from '../base/assert.js';
import { replicaId } from '../base/brand.js';
import { isNumberClaim, type NumberClaim } from '../base/databases.js';
import { KvorumError } from '../base/errors/error.js';
import { LOWEST_LEVEL } from '../kv/feature-level.js';
import { VERSION } from '../version.js';
import { DirectoryDamage } from './damage.js';
import { readFileSync, replaceFileSync, type FileSystem } from './file-system.js';
import { readLayouts, type StoredKeyspace } from './layouts.js';
import type { BootstrapRecord, FirstReplica, StorageIdentity } from './storage.js';
import { readWriting, type WritingRecord } from './writer-identity.js';
import { isRepairRecord, type RepairRecord } from './repair-record.js';

export const IDENTITY_FILE = 'IDENTITY';
/** The format of a new data directory. One of an older version gets it before its migration. */
const RUNS_FORMAT_VERSION = 3;

/** Begins the value of the field `checksum`, and reveals that field even if its key is damaged. */
const CHECKSUM_PREFIX = 'crc32:';

export interface IdentityFile {
  readonly formatVersion: number;
  readonly cluster: string;
  readonly replica: string;
  /** The version of Kvorum that gave the data directory its format. */
  readonly createdBy: string;
  /** The unique id of the data directory; null if it was created before such ids existed. */
  readonly folder: string | null;
  readonly formation: BootstrapRecord | null;
  /** The id of the cluster's history; absent until it is known. Older versions drop it, and it is then learned again. */
  readonly history?: string;
  /** The replica's writer identity; null until a leaderless group first writes. */
  readonly writing: WritingRecord | null;
  /** Layouts of the topology's keyspaces; absent in files of older versions. */
  readonly layouts?: readonly StoredKeyspace[];
  /** The database numbers of a cluster without a system group. Malformed ones are left out, since peers state them again. */
  readonly numberClaims?: readonly NumberClaim[];
  /** The feature level that the data may use; absent until all members have been up (ClusterLevel). */
  readonly featureLevel?: number;
  /** The heap limit that each peer has last reported; absent if none has. */
  readonly peerHeapsMiB?: Readonly<Record<string, number>>;
  /** The addresses that the replicas have last stated. Malformed entries are left out, since peers state them again. */
  readonly addresses?: readonly AddressEntry[];
  /** The longest time for which a lease promise of this replica may hold; absent means 0. */
  readonly promiseMs?: number;
  /** The state of self-repair; absent until the first repair or `kvorum recover` in the cluster. */
  readonly repair?: RepairRecord;
}

/** Reads the IDENTITY file; null for a new data directory. Throws data_dir_mismatch if the file is invalid. */
export function readIdentity(fs: FileSystem, dir: string): IdentityFile | null {
  const path = join(dir, IDENTITY_FILE);
  if (!fs.existsSync(path)) return null;
  const text = readFileSync(fs, path).toString('utf8');
  const parsed = parse(text);
  if (!matchesChecksum(parsed)) {
    throw new DirectoryDamage(
      'data_dir_mismatch',
      `${path} has a wrong checksum. Restore the file, or delete its field "checksum" if it was edited on purpose`,
    );
  }
  const isNewer = typeof parsed['formatVersion'] === 'number' && parsed['formatVersion'] > RUNS_FORMAT_VERSION;
  const Invalid = isNewer ? KvorumError : DirectoryDamage;
  const { formatVersion, cluster, replica, createdBy, folder = null, formation = null, writing = null } = parsed;
  const { addresses, featureLevel, history, numberClaims, promiseMs } = parsed;
  const layouts = readLayouts(parsed['layouts'] ?? []);
  const record = readBootstrap(formation);
  const writer = readWriting(writing);
  const named = folder === null || (typeof folder === 'string' && folder !== '');
  if (typeof formatVersion !== 'number' || typeof cluster !== 'string' || typeof replica !== 'string') {
    throw new Invalid('data_dir_mismatch', `${path} does not say whose data directory this is: ${text.slice(0, 200)}`);
  }
  if (!named || record === undefined) {
    // There is no safe default: without its bootstrap record a replica could bootstrap a second cluster.
    throw new Invalid('data_dir_mismatch', `${path} has an invalid bootstrap record: ${text.slice(0, 500)}`);
  }
  if (writer === undefined) {
    // There is no safe default: without its writer identity the replica could reuse positions of earlier writes.
    throw new Invalid('data_dir_mismatch', `${path} has an invalid writer identity: ${text.slice(0, 500)}`);
  }
  if (layouts === undefined) {
    throw new Invalid('data_dir_mismatch', `${path} has invalid keyspace layouts: ${text.slice(0, 500)}`);
  }
  const { repair } = parsed;
  if (repair !== undefined && !isRepairRecord(repair)) {
    // There is no safe default: without the record a replica could vote with an incomplete log.
    throw new KvorumError('data_dir_mismatch', `${path} has an invalid repair record: ${text.slice(0, 500)}`);
  }
  const by = typeof createdBy === 'string' ? createdBy : 'unknown';
  return {
    formatVersion,
    cluster,
    replica,
    createdBy: by,
    folder,
    formation: record,
    ...(typeof history === 'string' && history !== '' && { history }),
    writing: writer,
    ...(layouts.length > 0 && { layouts }),
    ...(typeof featureLevel === 'number' && { featureLevel }),
    ...(typeof promiseMs === 'number' && { promiseMs }),
    ...(Array.isArray(addresses) && { addresses: addresses.filter(isAddressEntry) }),
    ...(Array.isArray(numberClaims) && { numberClaims: numberClaims.filter(isNumberClaim) }),
    ...readPeerHeaps(parsed['peerHeapsMiB']),
    ...(repair !== undefined && { repair }),
  };
}

/** The checksum of the other fields as compact JSON, in the file's order. */
function checksumOf(fields: object): string {
  return `${CHECKSUM_PREFIX}${crc32(JSON.stringify(fields)).toString(16).padStart(8, '0')}`;
}

/** True also without a checksum: older releases write none, and drop it when they rewrite the file. */
function matchesChecksum({ checksum, ...fields }: Readonly<Record<string, unknown>>): boolean {
  if (checksum !== undefined) return checksum === checksumOf(fields);
  return !Object.values(fields).some((value) => typeof value === 'string' && value.startsWith(CHECKSUM_PREFIX));
}

/** True if the IDENTITY file, which must exist, has a checksum. */
export function hasChecksum(fs: FileSystem, dir: string): boolean {
  return 'checksum' in parse(readFileSync(fs, join(dir, IDENTITY_FILE)).toString('utf8'));
}

/** Parses the heap limits of the peers. Malformed ones are left out, since the next handshake tells them again. */
function readPeerHeaps(value: unknown): Pick<IdentityFile, 'peerHeapsMiB'> {
  const isLimit = (pair: [string, unknown]): pair is [string, number] => typeof pair[1] === 'number' && pair[1] > 0;
  const limits = Object.entries(recordOf(value)).filter(isLimit);
  return limits.length === 0 ? {} : { peerHeapsMiB: Object.fromEntries(limits) };
}

export function withFeatureLevel(file: IdentityFile, featureLevel: number): IdentityFile {
  return { ...withRunsFormat(file), featureLevel };
}

/**
 * Gives a directory the current format, and at least the lowest feature level if an older version has used it. From then on
 * such a version refuses the directory. Returns `file` itself if nothing changes.
 */
export function upgradedIdentity(file: IdentityFile, isUsed: boolean): IdentityFile {
  const { createdBy, featureLevel = 0 } = file;
  const hasServed = featureLevel > 0 || (isUsed && createdBy !== VERSION);
  if (hasServed && featureLevel < LOWEST_LEVEL) return withFeatureLevel(file, LOWEST_LEVEL);
  return allowsRuns(file) ? file : withRunsFormat(file);
}

function withRunsFormat(file: IdentityFile): IdentityFile {
  return { ...file, formatVersion: RUNS_FORMAT_VERSION, createdBy: VERSION };
}

/** True if checkpoints may be written as runs, because no version that would misread them opens the directory. */
export function allowsRuns({ formatVersion }: IdentityFile): boolean {
  return formatVersion >= RUNS_FORMAT_VERSION;
}

/** Parses the bootstrap record of the IDENTITY file; undefined if it is malformed. */
function readBootstrap(value: unknown): BootstrapRecord | null | undefined {
  if (value === null) return null;
  const { prepared, formed, joining, refused, removed } = recordOf(value);
  if (!Array.isArray(prepared) || typeof formed !== 'boolean' || typeof joining !== 'boolean') return undefined;
  const folders: FirstReplica[] = [];
  for (const item of prepared) {
    const { id, folder } = recordOf(item);
    if (typeof id !== 'string' || id === '' || (typeof folder !== 'string' && folder !== null)) return undefined;
    folders.push({ id: replicaId(id), folder });
  }
  if (refused !== undefined && typeof refused !== 'string') return undefined;
  const record = { prepared: folders, formed, joining, ...(refused === undefined ? {} : { refused }) };
  if (removed === undefined) return record;
  if (!Array.isArray(removed) || !removed.every((id) => typeof id === 'string' && id !== '')) return undefined;
  return { ...record, removed: removed.map((id) => replicaId(String(id))) };
}

/** Throws data_dir_newer unless this version can read the directory (rule F5). */
export function checkFormat(dir: string, found: IdentityFile): void {
  if (found.formatVersion <= RUNS_FORMAT_VERSION) return;
  throw new KvorumError(
    'data_dir_newer',
    `${dir} has format ${found.formatVersion}, written by Kvorum ${found.createdBy}; ` +
      `this is Kvorum ${VERSION}, which knows formats up to ${RUNS_FORMAT_VERSION}`,
  );
}

/** Throws data_dir_mismatch or data_dir_newer unless this replica and version may use the directory (rule F5). */
export function checkIdentity(dir: string, found: IdentityFile, wanted: StorageIdentity): void {
  checkFormat(dir, found);
  if (found.cluster === wanted.cluster && found.replica === wanted.replica) return;
  throw new KvorumError(
    'data_dir_mismatch',
    `${dir} belongs to replica '${found.replica}' of cluster '${found.cluster}', ` +
      `not to replica '${wanted.replica}' of cluster '${wanted.cluster}'`,
  );
}

/** Durably replaces the IDENTITY file, and returns its content. */
export function writeIdentity(fs: FileSystem, dir: string, { writing, ...identity }: IdentityFile): Buffer {
  const fields = writing === null ? identity : { ...identity, writing };
  const bytes = Buffer.from(`${JSON.stringify({ ...fields, checksum: checksumOf(fields) }, null, 2)}\n`);
  replaceFileSync(fs, dir, join(dir, IDENTITY_FILE), bytes);
  return bytes;
}

/**
 * Completes the identity of a data directory, assigning an id if it has none. `used` says that its log holds records on
 * which peers may rely.
 */
export function completeIdentity(
  found: IdentityFile | null,
  wanted: StorageIdentity,
  used: boolean,
  mintDirectoryId: () => string,
): IdentityFile {
  if (found !== null && found.folder !== null) return found;
  assert(found !== null || !used, 'a log in use without an identity is refused');
  const folder = mintDirectoryId();
  assert(/^[0-9a-f]{32}$/.test(folder), 'the name of a data directory is 16 bytes in hexadecimal');
  // A log that predates bootstrap records belongs to an existing cluster whose data directory ids are unknown.
  const formation = used ? { prepared: [], formed: true, joining: false } : null;
  const { formatVersion, createdBy } = found ?? { formatVersion: RUNS_FORMAT_VERSION, createdBy: VERSION };
  return { formatVersion, ...wanted, createdBy, folder, formation, writing: found?.writing ?? null };
}

/** Asserts that an update of the bootstrap record takes back nothing that was recorded before. */
export function checkBootstrapStep(before: BootstrapRecord | null, after: BootstrapRecord): void {
  if (before === null) return;
  const same = (a: FirstReplica, b: FirstReplica | undefined): boolean =>
    a.id === b?.id && (a.folder === b.folder || (a.folder === null && before.formed));
  const kept = before.prepared.every((named, at) => same(named, after.prepared[at]));
  const whole = before.prepared.length === 0 || before.prepared.length === after.prepared.length;
  assert(kept && whole, 'prepared founders never change; only unknown directory ids are filled in');
  assert(after.formed || !before.formed, 'a bootstrapped cluster stays bootstrapped');
  const isReplacement = before.refused !== undefined && before.prepared.length === 0;
  assert(after.joining === before.joining || isReplacement, 'a founder never becomes a joiner, nor the reverse');
  assert(before.refused === undefined || after.refused !== undefined, 'a refused data directory stays refused');
}

function parse(text: string): Readonly<Record<string, unknown>> {
  try {
    return recordOf(JSON.parse(text));
  } catch {
    return {};
  }
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? { ...value } : {};
}
