import { readdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { isMap, isSeq, parseDocument, type Document } from 'yaml';
import { assertDefined } from '../base/assert.js';
import { KvorumError } from '../base/errors/error.js';
import { formatAddress, parseAddress } from '../config/address.js';
import { REPLICAS_MAX } from '../config/options.js';
import { issue, type Issued, type Validity } from '../tls/issue.js';
import { OWN_TOPOLOGY } from './own-cluster.js';
import type { NewFile } from './pem-files.js';

/**
 * Generates the directories of a multi-host cluster: one per host, `ca`, `clients`, and a topology for CLI commands.
 */

/** The name of the client whose certificate commands use. */
const OPERATOR = 'operator';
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
): NewFile[] {
  const operator = { cert: `clients/${OPERATOR}.crt`, key: `clients/${OPERATOR}.key`, ca: 'clients/ca.crt' };
  const intro = '# For the commands that are typed in this folder. No replica runs here.\n';
  return [
    { path: join(out, 'ca', 'ca.crt'), text: authority.cert },
    { path: join(out, 'ca', 'ca.key'), text: authority.key, secret: true },
    ...certificateFiles(join(out, 'clients'), OPERATOR, [], authority, validity),
    { path: join(out, OWN_TOPOLOGY), text: topologyOf(intro, cluster, [], operator, hosts) },
    ...hosts.flatMap((host) => {
      const [{ id }, local] = [host, idsOf(host)];
      const intro = `# The replica${local.length > 1 ? 's' : ''} of this host. Start ${local.length > 1 ? 'them' : 'it'} in this folder: kvorum start\n`;
      return [
        ...certificateOfHost(out, host, authority, validity),
        { path: join(out, id, OWN_TOPOLOGY), text: topologyOf(intro, cluster, local, tlsFilesOf(id), hosts) },
      ];
    }),
  ];
}

export function idsOf({ replicas }: Host): string[] {
  return replicas.map(({ id }) => id);
}

/** One certificate serves all replicas of a process, and names each, so that no other host can pose as one of them. */
function certificateOfHost(out: string, host: Host, authority: Issued, validity: Validity): NewFile[] {
  const names = [host.host, ...idsOf(host).filter((id) => id !== host.id)];
  return certificateFiles(join(out, host.id), host.id, names, authority, validity);
}

/** The folders that `kvorum init` has made in one directory. */
interface Folders {
  readonly authority: Issued;
  /** The topologies by replica id; `.` is the one for CLI commands. */
  readonly topologies: ReadonlyMap<string, Document>;
  /** The replicas that the topology for commands lists. */
  readonly known: readonly Pick<Host, 'id' | 'host'>[];
  /** The highest number of an id that was ever used. */
  readonly lastNumber: number;
  readonly replicasPerHost: number;
}

function readFolders(out: string): Folders {
  const authority = { cert: readIn(out, 'ca', 'ca.crt'), key: readIn(out, 'ca', 'ca.key') };
  const folders = readdirSync(out, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  const present = folders.filter((id) => readdirSync(join(out, id)).includes(OWN_TOPOLOGY));
  const topologies = new Map(['.', ...present].map((id) => [id, parseDocument(readIn(out, id, OWN_TOPOLOGY))]));
  const [own] = topologies.values();
  const known = own === undefined ? [] : replicasIn(own);
  const numbers = [...folders, ...known.map(({ id }) => id)].map((id) =>
    Number(/^n(\d+)(?:-\d+)?$/.exec(id)?.[1] ?? 0),
  );
  const replicasPerHost = Math.max(1, ...known.map(({ id }) => Number(/^n\d+-(\d+)$/.exec(id)?.[1] ?? 1)));
  return { authority, topologies, known, lastNumber: Math.max(0, ...numbers), replicasPerHost };
}

/** Assigns ids and port offsets to new hosts. `beside` lists the replicas whose ports are taken. */
function hostsAfter(
  lastNumber: number,
  names: readonly string[],
  beside: Folders['known'],
  replicasPerHost: number,
): Host[] {
  if (replicasPerHost > 1) checkSeveralPerHost(names, beside.length + names.length * replicasPerHost);
  const taken = beside.map(({ host }) => host);
  return names.map((host, at) => {
    const id = `n${lastNumber + at + 1}`;
    const replicas = Array.from({ length: replicasPerHost }, (_, number): Replica => {
      const shift = taken.filter((other) => other === host).length;
      taken.push(host);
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

/** The files of each host: a certificate, and a copy of `model` with its own id and TLS paths. */
function foldersOf(
  out: string,
  hosts: readonly Host[],
  model: Document,
  authority: Issued,
  validity: Validity,
): NewFile[] {
  return hosts.flatMap((host) => {
    const { id } = host;
    const document = model.clone();
    document.set('local', document.createNode(idsOf(host), { flow: true }));
    for (const [file, path] of Object.entries(tlsFilesOf(id))) document.setIn(['tls', file], path);
    return [...certificateOfHost(out, host, authority, validity), topologyFile(out, id, document)];
  });
}

/** The topology of the first host, or else the one for commands. */
function modelOf({ topologies }: Folders): Document {
  const [own, first = own] = topologies.values();
  return assertDefined(first, 'there is a topology for commands');
}

/** The files for adding hosts: their new directories, and the existing topologies extended by the new replicas. */
export function filesOfNewHosts(out: string, names: readonly string[], validity: Validity): [Host[], NewFile[]] {
  const folders = readFolders(out);
  const { authority, known, lastNumber, replicasPerHost, topologies } = folders;
  const hosts = hostsAfter(lastNumber, names, known, replicasPerHost);
  for (const document of topologies.values()) {
    for (const entry of entriesOf(hosts)) document.addIn(['replicas'], { ...entry, joining: true });
  }
  const changed = [...topologies].map(([id, document]) => ({ ...topologyFile(out, id, document), replaces: true }));
  return [hosts, [...foldersOf(out, hosts, modelOf(folders), authority, validity), ...changed]];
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
  const { authority, lastNumber, replicasPerHost, topologies } = folders;
  const hosts = hostsAfter(lastNumber, names, [], replicasPerHost);
  for (const document of topologies.values()) {
    document.set('replicas', document.createNode(entriesOf(hosts)));
    forgetReplicasIn(document);
  }
  const own = assertDefined(topologies.get('.'), 'there is a topology for commands');
  const files = [
    ...foldersOf(out, hosts, modelOf(folders), authority, validity),
    { ...topologyFile(out, '.', own), replaces: true },
  ];
  return { hosts, files, lost: [...topologies.keys()].filter((id) => id !== '.') };
}

/** Removes the options of keyspaces that name a replica. */
function forgetReplicasIn(document: Document): void {
  const keyspaces = document.get('keyspaces');
  for (const { value } of isMap(keyspaces) ? keyspaces.items : []) {
    if (isMap(value)) for (const option of ['leader', 'forwardTo']) value.delete(option);
  }
}

function readIn(...path: readonly string[]): string {
  try {
    return readFileSync(join(...path), 'utf8');
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const detail = `This is no folder that kvorum init has made, or its authority is kept elsewhere: ${reason}`;
    throw new KvorumError('usage', detail, { cause: error });
  }
}

function replicasIn(document: Document): { readonly id: string; readonly host: string }[] {
  const replicas = document.get('replicas');
  if (!isSeq(replicas)) throw new KvorumError('usage', `${OWN_TOPOLOGY} lists no replicas`);
  return replicas.items.flatMap((item) => {
    if (!isMap(item)) return [];
    const { id, peer } = item.toJSON() as { id: unknown; peer: string | { advertise: string } };
    const address = parseAddress(typeof peer === 'string' ? peer : peer.advertise);
    return [{ id: String(id), host: typeof address === 'string' ? '' : address.host }];
  });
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

# A lost or damaged disk is rebuilt from the other replicas. In keyspaces with a replicationFactor, the partitions of a
# replica that has been unreachable for ten minutes are copied to others.
repair: { auto: true, deadAfterMs: 600000 }

# Redis clients see a standalone server. Cluster clients need \`redisCluster: true\` instead.
api: { redisStandalone: true }

# The same on all hosts.
replicas:
${lines.join('')}
keyspaces:
${keyspaceOf(hosts.length, replicas.length)}`;
}

/** More replicas than hosts share the work only if each holds a part of the keyspace. */
function keyspaceOf(hosts: number, replicas: number): string {
  if (replicas === hosts) return '  default: { engine: raft }\n';
  // Each replica leads a partition. More would only shrink the batches, and a split adds them later.
  const partitions = 2 ** Math.ceil(Math.log2(replicas));
  return `  # The copies of a partition lie in different racks, which are the hosts. Give other keyspaces a replicationFactor too.
  # The keys of one script or transaction, such as those of a job queue, need a common hash tag (docs/partitions.md).
  default: { engine: raft, partitions: ${partitions}, replicationFactor: ${Math.min(COPIES, hosts)} }
`;
}

/** The entries of the topology's list of replicas. */
function entriesOf(hosts: readonly Host[]): object[] {
  return hosts
    .flatMap(({ replicas }) => replicas)
    .map(({ id, rack, ...replica }) => ({ id, ...(rack !== undefined && { rack }), ...addressesOf(replica) }));
}

type Address = string | { readonly listen: string; readonly advertise: string };

/**
 * A replica's addresses. With a host name the replica listens on all interfaces, because the name may resolve differently
 * on the host itself (127.0.1.1).
 */
function addressesOf({ host, shift }: Pick<Replica, 'host' | 'shift'>): Readonly<Record<string, Address>> {
  const isName = isIP(host) === 0 && host !== 'localhost';
  const addresses = Object.entries(PORTS).map(([kind, first]): [string, Address] => {
    const port = first + shift;
    const advertise = formatAddress({ host, port });
    return [kind, isName ? { listen: `0.0.0.0:${port}`, advertise } : advertise];
  });
  return Object.fromEntries(addresses);
}
