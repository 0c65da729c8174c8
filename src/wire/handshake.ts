import { keyHash } from '../../native-like/key-hash/index.js';
import { assert } from '../base/assert.js';
import type { ReplicaId } from '../base/brand.js';
import { describeLayout, isSameLayout, type KeyspaceLayout } from '../base/layout.js';
import { CURRENT_RELEASE, PREVIOUS_RELEASE, releaseOf, type VersionRange } from '../base/releases.js';
import { decodeChecked } from './checked.js';
import { frameOf } from './encode.js';
import { enumNames, messageType, type Messages } from './protobuf.js';
import { HELLO_MAGIC, NONCE_BYTES } from './protocol.js';
import { WireError } from './wire-error.js';

/** The feature level at which a replica writes, and the highest one that its build supports. */
export interface FeatureLevels {
  readonly current: number;
  readonly supported: number;
}

/** The feature levels assumed for a peer whose handshake names none. */
export const NO_LEVELS: FeatureLevels = { current: 0, supported: 0 };

/** The recipient of a Hello that only asks for the peer's versions. No replica has this id, so every release refuses the Hello, and states them. */
export const VERSION_INQUIRY = '(version inquiry)';

/** The first frame of the dialling replica. Fields as in peer.proto. */
export interface Hello {
  readonly versions: VersionRange;
  readonly cluster: string;
  readonly from: string;
  readonly to: string;
  readonly startNumber: number;
  readonly nonce: Uint8Array;
  /** The identity of the sender's data directory; null for an in-memory replica. */
  readonly folder: string | null;
  /** The sender's advertised peer address. */
  readonly address?: string;
  /** The layouts of the keyspaces in the sender's topology. */
  readonly layouts?: readonly Messages['peer.Layout'][];
  readonly levels?: FeatureLevels;
  /** The sender's heap limit. */
  readonly heapMib?: number;
  /** The data directory to which the sender has bound the recipient, if any. */
  readonly toFolder?: string;
  /** Set if the sender is a member, and knows the recipient as a member or as joining. */
  readonly toMember?: boolean;
  /** Set if this direct connection continues the sender's tunnel. */
  readonly endsTunnel?: boolean;
  /** The revision of the sender's record of declared keyspaces. */
  readonly declarationsRevision?: number;
  /** The id of the sender's history. Absent if it has none yet. */
  readonly history?: string;
  /** Sent without `history`: the `listingOf` each peer in the sender's topology. */
  readonly listed?: readonly number[];
}

/** The evidence, besides its id and data directory, with which a peer asks to connect. */
export interface Credentials {
  /** Null if the peer has no history yet. */
  readonly history: string | null;
  /** Set for a dialling peer without a history. A peer that answers has proved its address. */
  readonly claim?: { readonly address: string | null; readonly listed: readonly number[] };
}

/** The reason for refusing a peer (rules M4, M5), or null to admit it. `left_out` marks an id that `kvorum recover` gave up. */
export type Admission =
  | 'left_out'
  | 'other_history'
  | 'removed_replica'
  | 'unknown_replica'
  | 'unproven_claim'
  | 'foreign_folder'
  | null;
export type RefusalCode =
  | 'wrong_cluster'
  | 'wrong_version'
  | 'wrong_recipient'
  | 'duplicate_replica'
  | 'wrong_certificate'
  | Exclude<Admission, null>;

export interface HelloAccepted {
  readonly outcome: 'accepted';
  readonly version: number;
  readonly cluster: string;
  readonly from: string;
  readonly startNumber: number;
  readonly folder: string | null;
  /** The address at which the acceptor dials the sender of the Hello. */
  readonly dials?: string;
  readonly levels?: FeatureLevels;
  /** The acceptor's heap limit. */
  readonly heapMib?: number;
  /** As `Hello.history`. */
  readonly history?: string;
}

export interface HelloRefused {
  readonly outcome: 'refused';
  readonly code: RefusalCode;
  /** An explanation that names both sides, for the dialler's log. */
  readonly text: string;
  readonly from: string;
  readonly cluster: string;
  readonly versions: VersionRange;
}

export type HelloAnswer = HelloAccepted | HelloRefused;

/** This replica's identity, against which a Hello is checked. */
export interface Identity {
  readonly cluster: string;
  readonly self: ReplicaId;
  readonly versions: VersionRange;
  readonly startNumber: number;
  readonly folder: string | null;
  /** This replica's advertised peer address. */
  readonly address?: string;
  readonly keyspaces?: readonly KeyspaceLayout[];
}

const HelloType = messageType('peer.Hello');
const AnswerType = messageType('peer.HelloAnswer');
const FrameType = messageType('peer.PeerFrame');
const CODES = enumNames('peer.HelloRefused.Code');

/** Maximum length of a refusal text, which leaves room in the frame for ids and the cluster name. */
const TEXT_CHARS_MAX = 512;

/** The engines by `Layout.protocol`. Replicas with different ones would each serve a keyspace of their own under one name. */
const PROTOCOLS = ['', 'raft', 'semisync', 'lww or causal'] as const;

function protocolOf(engine: string | undefined): number {
  return engine === undefined ? 0 : PROTOCOLS.findIndex((names) => names.split(' or ').includes(engine));
}

/** Builds this replica's Hello to the replica `to`. */
export function helloOf({ keyspaces, self: from, ...identity }: Identity, to: string, nonce: Uint8Array): Hello {
  const layouts = keyspaces?.map(({ engine, hashSeed = 0, name, partitions }) => ({
    nameHash: keyHash(name, 0),
    partitions,
    hashSeed,
    protocol: protocolOf(engine),
  }));
  return { ...identity, from, to, nonce, ...(layouts !== undefined && { layouts }) };
}

/** A topology's entry as it stands in `Hello.listed`. The entries themselves would not fit into a Hello. */
export function listingOf(id: string, address: string): number {
  return keyHash(`${id} ${address}`, 0);
}

/** The credentials in a Hello or an acceptance. */
export function credentialsIn(stated: Hello | HelloAccepted): Credentials {
  if ('version' in stated || stated.history !== undefined) return { history: stated.history ?? null };
  return { history: null, claim: { address: stated.address ?? null, listed: stated.listed ?? [] } };
}

/** Encodes a HistoryNotice as a complete frame. */
export function encodeHistory(id: string): Buffer {
  return frameOf(FrameType.encode({ history: { id } }).finish());
}

/** Encodes a Hello as a complete frame. */
export function encodeHello({ versions, ...fields }: Hello): Buffer {
  assert(fields.nonce.length === NONCE_BYTES, 'a nonce has 16 bytes');
  assert(Number.isSafeInteger(fields.startNumber) && fields.startNumber >= 0, 'a start number is a safe integer');
  const hello = { ...fields, magic: HELLO_MAGIC, versionMin: versions.min, versionMax: versions.max };
  return frameOf(HelloType.encode(hello).finish());
}

/** Decodes and validates a Hello. Throws WireError. */
export function decodeHello(body: Buffer): Hello {
  const hello = decodeChecked(HelloType, body);
  if (hello.magic !== HELLO_MAGIC) throw new WireError('bad_magic', 'the first frame is not a Hello');
  const { address, cluster, folder, from, startNumber, layouts, to, versionMax: max, versionMin: min } = hello;
  if (min === 0 || min > max) throw new WireError('protocol_violation', `versions ${min} to ${max}`);
  if (cluster === '' || from === '' || to === '') throw new WireError('protocol_violation', 'a Hello without names');
  const names = { cluster, from, to, folder: folder || null, ...(address === '' ? {} : { address }) };
  return {
    versions: { min, max },
    startNumber,
    nonce: checkedNonce(hello.nonce),
    ...names,
    ...(layouts.length > 0 && { layouts }),
    ...levelsOf(hello.levels),
    ...(hello.heapMib > 0 && { heapMib: hello.heapMib }),
    ...(hello.toFolder !== '' && { toFolder: hello.toFolder }),
    ...(hello.toMember && { toMember: true }),
    ...(hello.endsTunnel && { endsTunnel: true }),
    ...(typeof hello.declarationsRevision === 'number' && { declarationsRevision: hello.declarationsRevision }),
    ...(hello.history !== '' && { history: hello.history }),
    ...(hello.listed.length > 0 && { listed: hello.listed }),
  };
}

function levelsOf(decoded: FeatureLevels | null | undefined): { readonly levels?: FeatureLevels } {
  return decoded ? { levels: { current: decoded.current, supported: decoded.supported } } : {};
}

/** Encodes an answer as a complete frame, echoing the `nonce` of the Hello. */
export function encodeAnswer(answer: HelloAnswer, nonce: Uint8Array): Buffer {
  const head = { magic: HELLO_MAGIC, nonce };
  if (answer.outcome === 'accepted') return frameOf(AnswerType.encode({ ...head, accepted: answer }).finish());
  const { cluster, from, versions } = answer;
  const code = CODES.indexOf(answer.code);
  const text = answer.text.slice(0, TEXT_CHARS_MAX);
  const refused = { code, text, from, cluster, versionMin: versions.min, versionMax: versions.max };
  return frameOf(AnswerType.encode({ ...head, refused }).finish());
}

/** Decodes an answer. Throws WireError if it is invalid or does not echo `nonce`. */
export function decodeAnswer(body: Buffer, nonce: Uint8Array): HelloAnswer {
  const answer = decodeChecked(AnswerType, body);
  if (answer.magic !== HELLO_MAGIC) throw new WireError('bad_magic', 'the first frame is not an answer to a Hello');
  if (Buffer.compare(checkedNonce(answer.nonce), nonce) !== 0) {
    throw new WireError('protocol_violation', 'the answer to another Hello');
  }
  if (answer.accepted) {
    const { dials, folder, heapMib, history, levels, ...fields } = answer.accepted;
    return {
      outcome: 'accepted',
      ...fields,
      folder: folder || null,
      ...(dials === '' ? {} : { dials }),
      ...levelsOf(levels),
      ...(heapMib > 0 && { heapMib }),
      ...(history !== '' && { history }),
    };
  }
  if (answer.refused) return readRefused(answer.refused);
  throw new WireError('unknown_message', 'an answer without an outcome that is known here');
}

function readRefused({
  cluster,
  code,
  from,
  text,
  versionMax,
  versionMin,
}: Messages['peer.HelloRefused']): HelloRefused {
  if (code === 0 || code >= CODES.length) throw new WireError('unknown_message', `refusal ${code}`);
  const versions = { min: versionMin, max: versionMax };
  return {
    outcome: 'refused',
    code: CODES[code] as RefusalCode,
    text: text.slice(0, TEXT_CHARS_MAX),
    from,
    cluster,
    versions,
  };
}

/**
 * Accepts or refuses a Hello; the caller detects duplicate replicas. `admits` checks the sender's id and data
 * directory. Cluster and version are checked first, because no other field is meaningful if they differ.
 */
export function judgeHello(hello: Hello, own: Identity, admits: AdmissionCheck): HelloAnswer {
  const { cluster, self: from, versions, startNumber, folder } = own;
  const refuse = (code: RefusalCode, text: string): HelloRefused => {
    return { outcome: 'refused', code, text, from, cluster, versions };
  };
  if (hello.cluster !== cluster) {
    return refuse('wrong_cluster', `replica ${from} belongs to cluster ${cluster}, not to ${hello.cluster}`);
  }
  if (hello.versions.max < versions.min) return refuse('wrong_version', olderPeerText(hello, from));
  const version = Math.min(hello.versions.max, versions.max);
  if (version < hello.versions.min) {
    const theirs = `${hello.versions.min} to ${hello.versions.max}`;
    return refuse('wrong_version', `replica ${from} speaks versions ${versions.min} to ${versions.max}, not ${theirs}`);
  }
  if (hello.to !== from) return refuse('wrong_recipient', `this is replica ${from}, not ${hello.to}`);
  const difference = otherLayout(hello, own);
  if (difference !== null) return refuse('wrong_cluster', difference);
  const refusal = hello.from === from ? 'unknown_replica' : admits(hello.from, hello.folder);
  if (refusal === null) return { outcome: 'accepted', version, cluster, from, startNumber, folder };
  return refuse(refusal, admissionText(refusal, from, hello.from));
}

/** A replica with the versions that it has stated in a Hello or a refusal. */
export type StatedVersions = Pick<HelloRefused, 'from' | 'versions'>;

/** States that a peer's release is too old for `self`. */
export function releaseGapText({ from, versions }: StatedVersions, self: string): string {
  return (
    `replica ${from} runs Kvorum ${releaseOf(versions.max).name}, and replica ${self} runs ${CURRENT_RELEASE.name}, ` +
    `which needs peers of ${PREVIOUS_RELEASE.name} or later`
  );
}

/** Explains to both sides why the running replica `self` has no link to an older peer. The directory of `self` cannot go back. */
export function olderPeerText(peer: StatedVersions, self: string): string {
  const advice = `stop all replicas that are older than ${PREVIOUS_RELEASE.name}, then start them with ${CURRENT_RELEASE.name}`;
  return `${releaseGapText(peer, self)}: ${advice}`;
}

/** Describes the first keyspace whose layout differs between the two topologies; null if all agree. */
function otherLayout({ from, layouts = [] }: Hello, { keyspaces = [], self }: Identity): string | null {
  for (const own of keyspaces) {
    const sent = layouts.find(({ nameHash }) => nameHash === keyHash(own.name, 0));
    const protocols = [protocolOf(own.engine), sent?.protocol ?? 0] as const;
    if (!protocols.includes(0) && protocols[0] !== protocols[1])
      return `keyspace ${own.name} has the engine ${own.engine} in the topology of ${self}, but ${PROTOCOLS[protocols[1]] ?? 'another'} in that of ${from}`;
    const theirs = sent && { partitions: sent.partitions, hashSeed: sent.hashSeed || undefined };
    if (theirs === undefined || isSameLayout(own, theirs)) continue;
    return `keyspace ${own.name} has ${describeLayout(own)} in the topology of ${self}, but ${describeLayout(theirs)} in that of ${from}`;
  }
  return null;
}

export type AdmissionCheck = (peer: string, folder: string | null) => Admission;

/** Explains why `self` refuses `peer`, for the logs of both. */
export function admissionText(refusal: Exclude<Admission, null>, self: string, peer: string): string {
  if (refusal === 'unknown_replica') return `replica ${self} knows no replica ${peer}`;
  if (refusal === 'removed_replica') {
    return `replica ${self} knows that replica ${peer} was removed from the cluster: its id is never used again`;
  }
  // Neither text advises: the refused replica may be the one that belongs here (replica/control/admission/refusals.ts).
  if (refusal === 'other_history') return `replicas ${self} and ${peer} hold different histories of the cluster`;
  if (refusal === 'unproven_claim')
    return `replica ${self} knows replica ${peer} at another address, and the topology of ${peer} has the addresses of no majority of the members`;
  if (refusal === 'left_out') {
    return (
      `replica ${self} goes on without ${peer} since \`kvorum recover\`: what ${peer} holds is of the cluster before. ` +
      'Keep its data directory aside, and add a replica under a new id with an empty one'
    );
  }
  return (
    `replica ${self} knows replica ${peer} with another data directory: its disk was wiped or replaced, so it has no vote ` +
    `any more. Mount its disk or, if that is lost, bring its host back under a new id with \`kvorum member replace ${peer}\``
  );
}

/** Checks an acceptance against the replica that was dialled. Returns the mismatch, or null. */
export function judgeAcceptance(
  accepted: HelloAccepted,
  own: Identity,
  dialled: ReplicaId,
  admits: AdmissionCheck,
): { readonly code: RefusalCode; readonly text: string } | null {
  const text = `replica ${accepted.from} of cluster ${accepted.cluster} answered`;
  if (accepted.cluster !== own.cluster) return { code: 'wrong_cluster', text };
  const { min, max } = own.versions;
  if (accepted.version < min || accepted.version > max) return { code: 'wrong_version', text };
  if (accepted.from !== dialled) return { code: 'wrong_recipient', text };
  const refusal = admits(dialled, accepted.folder);
  return refusal === null ? null : { code: refusal, text: admissionText(refusal, own.self, dialled) };
}

function checkedNonce(nonce: Uint8Array): Uint8Array {
  if (nonce.length !== NONCE_BYTES) throw new WireError('protocol_violation', `a nonce of ${nonce.length} bytes`);
  return Uint8Array.from(nonce);
}
