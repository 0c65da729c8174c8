import { readdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { isMap, isSeq, parseDocument, type Document } from 'yaml';
import { assertDefined } from '../base/assert.js';
import { KvorumError } from '../base/errors/error.js';
import { formatAddress, parseAddress } from '../config/address.js';
import { issue, type Issued, type Validity } from '../tls/issue.js';
import { OWN_TOPOLOGY } from './own-cluster.js';
import type { NewFile } from './pem-files.js';

/**
 * Generates the directories of a multi-host cluster: one per host, `ca`, `clients`, and a topology for CLI commands.
 */

/** The name of the client whose certificate commands use. */
const OPERATOR = 'operator';
const PORTS = { peer: 7101, http: 8101, redis: 6101 } as const;

export interface Host {
  readonly id: string;
  readonly host: string;
  /** The port offset, which separates replicas on the same host. */
  readonly shift: number;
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
    ...hosts.flatMap(({ host, id }) => [
      ...certificateFiles(join(out, id), id, [host], authority, validity),
      { path: join(out, id, OWN_TOPOLOGY), text: topologyOf(HOST_INTRO, cluster, [id], tlsFilesOf(id), hosts) },
    ]),
  ];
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
  const numbers = [...folders, ...known.map(({ id }) => id)].map((id) => Number(/^n(\d+)$/.exec(id)?.[1] ?? 0));
  return { authority, topologies, known, lastNumber: Math.max(0, ...numbers) };
}

/** Assigns ids and port offsets to new hosts. `beside` lists the replicas whose ports are taken. */
function hostsAfter(lastNumber: number, names: readonly string[], beside: Folders['known']): Host[] {
  const hosts: Host[] = [];
  for (const host of names) {
    const shift = [...beside, ...hosts].filter((other) => other.host === host).length;
    hosts.push({ id: `n${lastNumber + hosts.length + 1}`, host, shift });
  }
  return hosts;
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
  return hosts.flatMap(({ host, id }) => {
    const document = model.clone();
    document.set('local', document.createNode([id], { flow: true }));
    for (const [file, path] of Object.entries(tlsFilesOf(id))) document.setIn(['tls', file], path);
    return [...certificateFiles(join(out, id), id, [host], authority, validity), topologyFile(out, id, document)];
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
  const { authority, known, lastNumber, topologies } = folders;
  const hosts = hostsAfter(lastNumber, names, known);
  for (const document of topologies.values()) {
    for (const { id, ...host } of hosts) document.addIn(['replicas'], { id, ...addressesOf(host), joining: true });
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
  const { authority, lastNumber, topologies } = folders;
  const hosts = hostsAfter(lastNumber, names, []);
  for (const document of topologies.values()) {
    document.set('replicas', document.createNode(hosts.map(({ id, ...host }) => ({ id, ...addressesOf(host) }))));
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

const HOST_INTRO = `# The replica of this host. Start it in this folder: kvorum start
`;

function topologyOf(
  intro: string,
  cluster: string,
  local: readonly string[],
  { ca, cert, key }: TlsFiles,
  hosts: readonly Host[],
): string {
  const lines = hosts.map((host) => {
    const addresses = Object.entries(addressesOf(host)).map(([kind, address]) => {
      if (typeof address === 'string') return `    ${kind}: "${address}"\n`;
      return `    ${kind}: { listen: "${address.listen}", advertise: "${address.advertise}" }\n`;
    });
    return `  - id: ${host.id}\n${addresses.join('')}`;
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

# The same on all hosts.
replicas:
${lines.join('')}
keyspaces:
  default: { engine: raft }
`;
}

type Address = string | { readonly listen: string; readonly advertise: string };

/**
 * A host's addresses. With a host name the replica listens on all interfaces, because the name may resolve differently
 * on the host itself (127.0.1.1).
 */
function addressesOf({ host, shift }: Pick<Host, 'host' | 'shift'>): Readonly<Record<string, Address>> {
  const isName = isIP(host) === 0 && host !== 'localhost';
  const addresses = Object.entries(PORTS).map(([kind, first]): [string, Address] => {
    const port = first + shift;
    const advertise = formatAddress({ host, port });
    return [kind, isName ? { listen: `0.0.0.0:${port}`, advertise } : advertise];
  });
  return Object.fromEntries(addresses);
}
