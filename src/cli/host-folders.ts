import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { parseDocument, type Document } from 'yaml';
import { KvorumError } from '../base/errors/error.js';
import { formatAddress } from '../config/address.js';
import { REPLICAS_MAX } from '../config/options.js';
import { issue, type Issued, type Validity } from '../tls/issue.js';
import { OWN_TOPOLOGY } from './own-cluster.js';
import type { NewFile } from './pem-files.js';
import {
  entriesIn,
  forgetReplicasIn,
  markJoining,
  relisted,
  sharesAddress,
  type Address,
  type Entry,
} from './replica-list.js';

/**
 * Generates the directories of a multi-host cluster: one per host, `ca`, `clients`, and a topology for CLI commands.
 */

/** The name of the client whose certificate commands use. */
export const OPERATOR = 'operator';
/** The file with the highest id so far, which outlasts that replica's entry and folder. */
const LAST_ID = 'last-id';
const PORTS = { peer: 7101, http: 8101, redis: 6101 } as const;

/** The copies of each partition when hosts run several replicas. */
const COPIES = 3;

/** A folder, and the process that runs in it. */
export interface Host {
  /** The name of the folder and of its certificate. */
  readonly id: string;
  readonly host: string;
  /** A single replica has the id of its folder. Several are numbered: `n1-1`, `n1-2`. */
  readonly replicas: readonly Replica[];
}

type Folder = Pick<Host, 'id' | 'host'> & { readonly replicas: readonly Pick<Replica, 'id'>[] };

interface Replica {
  readonly id: string;
  readonly host: string;
  /** The port offset, which separates replicas on the same host. */
  readonly shift: number;
  /** The failure domain; absent for the only replica of a folder. */
  readonly rack?: string;
}

export function hostsOfCluster(names: readonly string[], replicasPerHost: number): Host[] {
  return hostsAfter(0, names, [], replicasPerHost);
}

export function filesOfCluster(
  cluster: string,
  out: string,
  hosts: readonly Host[],
  authority: Issued,
  validity: Validity,
  hasLeaseReads: boolean,
): NewFile[] {
  const keyspace = keyspaceOf(hosts.length, hosts.flatMap(idsOf).length, hasLeaseReads);
  const operator = { cert: `clients/${OPERATOR}.crt`, key: `clients/${OPERATOR}.key`, ca: 'clients/ca.crt' };
  const intro = '# For the commands that are typed in this directory. No replica runs here.\n';
  return [
    { path: join(out, 'ca', 'ca.crt'), text: authority.cert },
    { path: join(out, 'ca', 'ca.key'), text: authority.key, secret: true },
    ...certificateFiles(join(out, 'clients'), OPERATOR, [], authority, validity),
    { path: join(out, OWN_TOPOLOGY), text: topologyOf(intro, cluster, [], operator, hosts) + keyspace },
    ...hosts.flatMap((host) => {
      const [{ id }, local] = [host, idsOf(host)];
      const intro = `# The replica${local.length > 1 ? 's' : ''} of this host. Start ${local.length > 1 ? 'them' : 'it'} in this folder: kvorum start\n`;
      return [
        ...certificateOfHost(out, host, authority, validity),
        {
          path: join(out, id, OWN_TOPOLOGY),
          text: topologyOf(intro, cluster, local, tlsFilesOf(id), hosts) + keyspace,
        },
      ];
    }),
  ];
}

export function idsOf({ replicas }: Folder): string[] {
  return replicas.map(({ id }) => id);
}

/** One certificate serves all replicas of a process, and names each, so that no other host can pose as one of them. */
function certificateOfHost(out: string, host: Folder, authority: Issued, validity: Validity): NewFile[] {
  const names = [host.host, ...idsOf(host).filter((id) => id !== host.id)];
  return certificateFiles(join(out, host.id), host.id, names, authority, validity);
}

/** The folders that `kvorum init` has made in one directory. */
interface Folders {
  readonly out: string;
  /** The topology for commands. */
  readonly own: Document;
  /** The topologies of the hosts, by folder. */
  readonly topologies: ReadonlyMap<string, Document>;
  /** The replicas that the topology for commands lists. */
  readonly known: readonly Entry[];
  /** The highest number of an id that was ever used. */
  readonly lastNumber: number;
  readonly replicasPerHost: number;
}

export function readFolders(out: string): Folders {
  const own = parseDocument(readIn(out, OWN_TOPOLOGY));
  const folders = readdirSync(out, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  const present = folders.filter((id) => existsSync(join(out, id, OWN_TOPOLOGY)));
  const topologies = new Map(present.map((id) => [id, parseDocument(readIn(out, id, OWN_TOPOLOGY))]));
  const known = entriesIn(own);
  const numbers = [...folders, ...known.map(({ id }) => id), lastIdIn(out)].map(numberOf);
  const replicasPerHost = Math.max(1, ...known.map(({ id }) => Number(/^n\d+-(\d+)$/.exec(id)?.[1] ?? 1)));
  return { out, own, topologies, known, lastNumber: Math.max(...numbers), replicasPerHost };
}

function lastIdIn(out: string): string {
  return existsSync(join(out, LAST_ID)) ? readIn(out, LAST_ID).trim() : '';
}

export function folderOf(id: string): string {
  return /^(n\d+)-\d+$/.exec(id)?.[1] ?? id;
}

/** The number of a generated id, and 0 for any other. */
export function numberOf(id: string): number {
  return Number(/^n(\d+)$/.exec(folderOf(id))?.[1] ?? 0);
}

/** Assigns ids and port offsets to new hosts. `beside` lists the replicas whose ports are taken. */
export function hostsAfter(
  lastNumber: number,
  names: readonly string[],
  beside: Folders['known'],
  replicasPerHost: number,
): Host[] {
  if (replicasPerHost > 1) checkSeveralPerHost(names, beside.length + names.length * replicasPerHost);
  const taken: Pick<Entry, 'peer'>[] = [...beside];
  const isTaken = (host: string, shift: number): boolean =>
    taken.some((other) => sharesAddress(other, addressesOf({ host, shift })));
  return names.map((host, at) => {
    const id = `n${lastNumber + at + 1}`;
    const replicas = Array.from({ length: replicasPerHost }, (_, number): Replica => {
      let shift = 0;
      while (isTaken(host, shift)) shift++;
      taken.push(addressesOf({ host, shift }));
      return replicasPerHost === 1
        ? { id, host, shift }
        : { id: `${id}-${number + 1}`, host, shift, rack: rackOf(host) };
    });
    return { id, host, replicas };
  });
}

/** Every replica votes in the system group, so a host that is named twice could take that group's majority with it. */
function checkSeveralPerHost(names: readonly string[], replicas: number): void {
  const racks = names.map(rackOf);
  const twice = names.find((host, at) => racks.indexOf(rackOf(host)) !== at);
  if (twice !== undefined) {
    throw new KvorumError(
      'usage',
      `${twice} repeats the name of another host: with several replicas per host, name each once`,
    );
  }
  if (replicas > REPLICAS_MAX) {
    throw new KvorumError(
      'usage',
      `The topology would list ${replicas} replicas, and can have at most ${REPLICAS_MAX}`,
    );
  }
}

/** A host's name in the characters and length that a rack allows. */
function rackOf(host: string): string {
  return host
    .toLowerCase()
    .replaceAll(/[^a-z0-9_-]/g, '_')
    .slice(0, 64);
}

function topologyFile(out: string, id: string, document: Document): NewFile {
  return { path: join(out, id, OWN_TOPOLOGY), text: document.toString({ lineWidth: 0 }) };
}

/** The topologies of the hosts that the topology for commands still lists. */
function listedTopologies({ known, topologies }: Folders): [string, Document][] {
  return [...topologies].filter(([folder]) => known.some(({ id }) => folderOf(id) === folder));
}

/** The files of a host: a certificate, and last a topology with the options of the first host and the replicas `listed`. */
export function filesOfHost(folders: Folders, host: Folder, listed: readonly Entry[], validity: Validity): NewFile[] {
  const { out, own } = folders;
  const authority = { cert: readIn(out, 'ca', 'ca.crt'), key: readIn(out, 'ca', 'ca.key') };
  const document = (listedTopologies(folders)[0]?.[1] ?? own).clone();
  document.set('local', document.createNode(idsOf(host), { flow: true }));
  for (const [file, path] of Object.entries(tlsFilesOf(host.id))) document.setIn(['tls', file], path);
  return [...certificateOfHost(out, host, authority, validity), topologyFile(out, host.id, relisted(document, listed))];
}

/** The files that change when the topology for commands lists `entries`, and the cluster has `used` these ids. */
export function filesOfList(
  { known, lastNumber, out, own }: Folders,
  entries: readonly Entry[],
  used: readonly string[],
): NewFile[] {
  const document = relisted(own, entries);
  const highest = Math.max(lastNumber, ...[...used, ...entries.map(({ id }) => id)].map(numberOf));
  if (highest === lastNumber && JSON.stringify(entriesIn(document)) === JSON.stringify(known)) return [];
  return [
    { ...topologyFile(out, '.', document), replaces: true },
    { path: join(out, LAST_ID), text: `n${highest}\n`, replaces: true },
  ];
}

/**
 * Marks the founders' folders `joining` once the cluster has other replicas. A copy on a fresh host lacks the founding
 * note, and could otherwise found a second cluster.
 */
export function filesOfFounders({ out, topologies }: Folders, ids: readonly string[]): NewFile[] {
  return [...topologies].flatMap(([folder, document]) => {
    const founders = entriesIn(document).flatMap(({ id, joining }) => (joining === true ? [] : id));
    if (!founders.some((id) => folderOf(id) === folder) || ids.every((id) => founders.includes(id))) return [];
    return { ...topologyFile(out, folder, markJoining(document.clone())), replaces: true };
  });
}

/** The files for adding hosts: their new directories, and the existing topologies extended by the new replicas. */
export function filesOfNewHosts(out: string, names: readonly string[], validity: Validity): [Host[], NewFile[]] {
  const folders = readFolders(out);
  const { known, lastNumber, replicasPerHost } = folders;
  const topologies = listedTopologies(folders);
  const everywhere = [...known, ...topologies.flatMap(([, document]) => entriesIn(document))];
  const beside = everywhere.filter((entry) => everywhere.find((other) => sharesAddress(entry, other)) === entry);
  const hosts = hostsAfter(lastNumber, names, beside, replicasPerHost);
  const added = entriesOf(hosts).map((entry) => ({ ...entry, joining: true }));
  const listed = [...known, ...added];
  const changed = topologies.map(([id, document]) => ({
    ...topologyFile(out, id, relisted(document, [...entriesIn(document), ...added])),
    replaces: true,
  }));
  const created = hosts.flatMap((host) => filesOfHost(folders, host, listed, validity));
  return [hosts, [...created, ...filesOfList(folders, listed, []), ...changed]];
}

export interface Successor {
  readonly hosts: readonly Host[];
  readonly files: readonly NewFile[];
  /** The folders of the hosts that are lost. */
  readonly lost: readonly string[];
}

/**
 * The files of a cluster that replaces one whose hosts are all lost. It keeps the topology's options and the
 * certificate authority, so clients keep their certificates. Replicas get fresh ids, so a lost host that returns is
 * refused.
 */
export function filesOfSuccessor(out: string, names: readonly string[], validity: Validity): Successor {
  const folders = readFolders(out);
  const { lastNumber, own, replicasPerHost, topologies } = folders;
  const hosts = hostsAfter(lastNumber, names, [], replicasPerHost);
  for (const document of [own, ...topologies.values()]) {
    document.set('replicas', document.createNode(entriesOf(hosts)));
    forgetReplicasIn(document);
  }
  const files = [
    ...hosts.flatMap((host) => filesOfHost(folders, host, entriesOf(hosts), validity)),
    { ...topologyFile(out, '.', own), replaces: true },
  ];
  return { hosts, files, lost: [...topologies.keys()] };
}

function readIn(...path: readonly string[]): string {
  try {
    return readFileSync(join(...path), 'utf8');
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const detail = `This is no directory that kvorum init has made, or its authority is kept elsewhere: ${reason}`;
    throw new KvorumError('usage', detail, { cause: error });
  }
}

function certificateFiles(
  folder: string,
  name: string,
  hosts: readonly string[],
  authority: Issued,
  validity: Validity,
): NewFile[] {
  const subject = hosts.length === 0 ? [] : [...new Set([...hosts, 'localhost', '127.0.0.1'])];
  const purpose = hosts.length === 0 ? 'client' : 'replica';
  const { cert, key } = issue(authority, { name, purpose, hosts: subject, ...validity });
  const path = join(folder, name);
  return [
    { path: `${path}.crt`, text: cert },
    { path: `${path}.key`, text: key, secret: true },
    { path: join(folder, 'ca.crt'), text: authority.cert },
  ];
}

interface TlsFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

function tlsFilesOf(id: string): TlsFiles {
  return { cert: `${id}.crt`, key: `${id}.key`, ca: 'ca.crt' };
}

/** The text of a topology file, up to its first keyspace. */
function topologyOf(
  intro: string,
  cluster: string,
  local: readonly string[],
  { ca, cert, key }: TlsFiles,
  hosts: readonly Host[],
): string {
  const replicas = hosts.flatMap((host) => host.replicas);
  const lines = replicas.map((replica) => {
    const addresses = Object.entries(addressesOf(replica)).map(([kind, address]) => {
      if (typeof address === 'string') return `    ${kind}: "${address}"\n`;
      return `    ${kind}: { listen: "${address.listen}", advertise: "${address.advertise}" }\n`;
    });
    const rack = replica.rack === undefined ? '' : `    rack: "${replica.rack}"\n`;
    return `  - id: ${replica.id}\n${rack}${addresses.join('')}`;
  });
  return `${intro}# docs/configuration.md describes every option, docs/security.md the certificates.
cluster: ${cluster}
local: [${local.join(', ')}]
# Relative to the working directory.
dataDir: ./data

# Every port is encrypted, and lets in only those who have a certificate of ca.crt. The paths are relative to this file.
tls: { cert: ${cert}, key: ${key}, ca: ${ca}, clients: required }

# In keyspaces with a replicationFactor, the partitions of a replica that has been unreachable for ten minutes are copied
# to others.
repair: { deadAfterMs: 600000 }

# How to find the cluster. Once it runs, kvorum member changes the members, and this list may be outdated.
replicas:
${lines.join('')}
keyspaces:
`;
}

/** More replicas than hosts share the work only if each holds a part of the keyspace. */
function keyspaceOf(hosts: number, replicas: number, hasLeaseReads: boolean): string {
  const reads = hasLeaseReads ? ', reads: lease' : '';
  if (replicas === hosts) return `  default: { engine: raft${reads} }\n`;
  // Each replica leads a partition. More would only shrink the batches, and a split adds them later.
  const partitions = 2 ** Math.ceil(Math.log2(replicas));
  return `  # The copies of a partition lie in different racks, which are the hosts. Give other keyspaces a replicationFactor too.
  # The keys of one script or transaction, such as those of a job queue, need a common hash tag (docs/partitions.md).
  default: { engine: raft, partitions: ${partitions}, replicationFactor: ${Math.min(COPIES, hosts)}${reads} }
`;
}

/** The entries of the topology's list of replicas. */
export function entriesOf(hosts: readonly Host[]): Entry[] {
  return hosts
    .flatMap(({ replicas }) => replicas)
    .map(({ id, rack, ...replica }) => ({ id, ...(rack !== undefined && { rack }), ...addressesOf(replica) }));
}

/**
 * A replica's addresses. With a host name the replica listens on all interfaces of both families, because the name may resolve differently
 * on the host itself (127.0.1.1).
 */
function addressesOf({ host, shift }: Pick<Replica, 'host' | 'shift'>): Readonly<Record<keyof typeof PORTS, Address>> {
  const isName = isIP(host) === 0 && host !== 'localhost';
  const from = (first: number): Address => {
    const port = first + shift;
    const advertise = formatAddress({ host, port });
    return isName ? { listen: `*:${port}`, advertise } : advertise;
  };
  return { peer: from(PORTS.peer), http: from(PORTS.http), redis: from(PORTS.redis) };
}
