/**
 * Samples of the messages and records that are newer than those of test/unit/wire/recorded.ts. All numbers and texts of a
 * sample differ, and each flag is set in a sample of its own, so that no two fields can change places.
 */
import { logIndex, replicaId, term, type GroupId, type Revision } from '../../../src/base/brand.js';
import type { Command, CommandResult } from '../../../src/kv/types.js';
import { RETRANSMIT } from '../../../src/replica/groups/ordered/snapshot-probes.js';
import type { ForwardedRead } from '../../../src/replica/routing/forwarding/request.js';
import { ROUTE } from '../../unit/wire/arbitraries.js';
import type { Modules } from './modules.js';

export interface Sample {
  readonly name: string;
  readonly value: unknown;
  encode(build: Modules): Uint8Array;
  decode(build: Modules, bytes: Buffer): unknown;
}

function sample<T>(
  name: string,
  value: T,
  encode: (build: Modules, value: T) => Uint8Array,
  decode: Sample['decode'],
): Sample {
  return { name, value, encode: (build) => encode(build, value), decode };
}

const FRAME_HEAD_BYTES = 12;
const UNIT_HEAD_BYTES = 32;
const GROUP = 'feed/0' as GroupId;
const payload = Buffer.from('payload');
const nonce = Uint8Array.from({ length: 16 }, (_, at) => at);
const [folder, retired] = ['0123456789abcdef'.repeat(2), 'fedcba9876543210'.repeat(2)];
const tail = { lastIndex: 90, lastTerm: 66, commit: 70, writeQuorum: 2, quorums: [], forcedTerm: 65, isFloor: true };
const survivingLog = { index: 290, term: 5, ballot: 6, witnesses: ['n1', 'n3'], slots: 4, slotMin: 3 };
const termStarts = [
  { index: logIndex(200), term: term(5), id: 2 ** 31 },
  { index: logIndex(290), term: term(6), id: 77 },
];
const sizes = ['isCounted', 'isExhausted', 'isImporting'].map((flag, at) => ({
  partition: 1 + at,
  bytes: 2 ** 35 + at,
  largeBytes: 2 ** 34 + at,
  keyCount: 300 + at,
  isCounted: false,
  isExhausted: false,
  isImporting: false,
  [flag]: true,
}));

/** The fields of each message, and the group that its envelope names. A name begins with the type of the message. */
const MESSAGES: Readonly<Record<string, readonly [fields: object, group?: string]>> = {
  diskReport: [{ writeBytes: 7, drainBytes: 8, deleteBytes: 2 ** 35, isLagging: false, isCongested: false }, '~disk/0'],
  incarnations: [
    { epoch: 7, replicas: [{ id: 'n3', folder, retired: [retired] }], asks: false, claims: false, refusal: 'full' },
    '~incarnations/0',
  ],
  rebuildRequest: [{ id: 7, isDamaged: false, needsFloor: false, handsOver: false, lastIndex: 300 }],
  rebuildResponse: [
    {
      id: 7,
      isSound: false,
      ballot: 9,
      index: 300,
      term: 8,
      founders: payload,
      vector: [{ origin: 'n1~a', seq: 301 }],
      isVerified: false,
      isInEveryQuorum: false,
    },
  ],
  digestRequest: [{ id: 7, index: 300, entryTerm: 8, pageStart: payload, digest: 2 ** 52, agreed: ['n1', 'n3'] }],
  digestResponse: [{ id: 7, digest: 2 ** 52, versions: [8, 2 ** 51], isCopy: false }],
  digestVerdict: [{ id: 7, index: 300, majority: ['n1', 'n3'], differing: ['n2'] }],
  replayRequest: [{ index: 300, term: 7 }],
  replayResponse: [{ index: 300, term: 7, results: payload }],
  promiseResponse: [{ term: 194, ask: false, granted: true, tail }],
  'heartbeatResponse with the length of its promise': [{ term: 7, readRound: 9, promiseMs: 1500 }],
  keyUses: [{ hashes: nonce }],
  'rebuildRequest of a survey': [{ id: 7, lastIndex: 300, isSurvey: true }],
  'rebuildRequest about a replica': [{ id: 7, lastIndex: 300, about: 'n3' }],
  'rebuildResponse to a survey': [
    { id: 7, ballot: 9, index: 300, term: 8, founders: payload, vector: [], bytes: 2 ** 35, loneWrites: 'feed/0' },
  ],
  'snapshotChunk as a probe': [
    { term: 7, streamId: 8, index: 300, indexTerm: 6, sequence: 9, last: false, data: Buffer.alloc(0) },
  ],
  'snapshotChunkResponse that asks for a retransmission': [{ term: 7, streamId: 8, sequence: RETRANSMIT, ok: false }],
  drain: [{ isDone: false }],
  sizeReport: [{ keyspace: 'pages', partitions: 8, policy: 'allkeys-lru', sizes, round: 9 }, '~sizes/0'],
  sizeQuery: [{ keyspace: 'pages', created: 300, partitions: 8, round: 9, wanted: [2, 5] }, '~sizes/0'],
  fullSyncEnd: [
    {
      id: 7,
      position: 8,
      vector: [{ origin: 'n1~a', seq: 301, boot: 9 }],
      counter: 300,
      collectedTo: 200,
      coversCollected: false,
    },
  ],
  'rebuildRequest about a new address': [
    { id: 7, lastIndex: 300, about: 'n3', handsOver: true, declarationsRevision: 2 ** 35 },
  ],
  ...Object.fromEntries(
    [false, true].map((needsRequester) => [
      `rebuildResponse with a surviving log${needsRequester ? ' that needs the requester' : ''}`,
      [
        {
          id: 7,
          ballot: 9,
          index: 300,
          term: 8,
          founders: payload,
          vector: [],
          survivingLog: { ...survivingLog, needsRequester },
        },
      ],
    ]),
  ),
  'gossipDigest with the hash of its members': [
    {
      origin: 'n1~a',
      boot: 7,
      vector: [],
      counter: 300,
      watermarks: [],
      creditBytes: 8,
      clock: 301,
      pull: [],
      round: 9,
      answers: 6,
      pending: [],
      root: null,
      wallMs: 2 ** 41,
      timeMs: 2 ** 40,
      respond: false,
      syncing: false,
      membersHash: 2 ** 32,
    },
  ],
  compareRequest: [{ term: 7, commit: 300, starts: termStarts, forcedTerm: 4 }],
  compareResponse: [{ term: 7, index: 300, isForced: false, isConfirmed: false }],
  healthReport: [
    { asks: false, syncMs: 300, isSlow: false, isReady: false, keyspaces: ['feed', 'pages'] },
    '~health/0',
  ],
  progress: [{ term: 7, asks: false, matched: [300, 2 ** 35] }],
  numberClaims: [{ claims: [{ name: 'feed', database: 17, claimedAtMs: 2 ** 41 }] }, '~numbers/0'],
};

function envelopeSamples([title, [fields, group = GROUP]]: [string, (typeof MESSAGES)[string]]): Sample[] {
  const [type] = title.split(' ');
  const flags = Object.entries(fields).flatMap(([name, value]) => (value === false ? name : []));
  return ['', ...flags].map((flag) =>
    sample(
      `${title} ${flag}`.trim(),
      [{ group, message: { type, ...ROUTE, ...fields, ...(flag !== '' && { [flag]: true }) } }],
      ({ codec }, envelopes) => Buffer.concat(codec.encodeFrames(envelopes as never).buffers),
      ({ codec }, bytes) => codec.decodeFrame(bytes.subarray(FRAME_HEAD_BYTES), ROUTE).envelopes,
    ),
  );
}

const peer = {
  cluster: 'demo',
  from: 'n1',
  startNumber: 5,
  folder,
  levels: { current: 2, supported: 3 },
  heapMib: 128,
};

/** The encoders of releases up to 0.7 read the start number from the field `incarnation`. */
function forAnyRelease<T extends { readonly startNumber: number }>(message: T): T {
  return { ...message, incarnation: message.startNumber };
}

const LINK_SAMPLES: readonly Sample[] = [
  sample(
    'Blocked',
    { blockedMs: 300, intervalMs: 50, repeatMs: 9000 },
    ({ codec }, blocked) => codec.encodeBlocked(blocked),
    ({ codec }, bytes) => codec.decodeFrame(bytes.subarray(FRAME_HEAD_BYTES), ROUTE).blocked,
  ),
  sample(
    'Hello',
    { ...peer, versions: { min: 4, max: 9 }, to: 'n2', nonce },
    ({ handshake }, hello) => handshake.encodeHello(forAnyRelease(hello)),
    ({ handshake }, bytes) => handshake.decodeHello(bytes.subarray(FRAME_HEAD_BYTES)),
  ),
  sample(
    'Hello with engines and the directory of the recipient',
    {
      ...peer,
      versions: { min: 4, max: 10 },
      to: 'n2',
      nonce,
      toFolder: retired,
      layouts: [{ nameHash: 77, partitions: 8, hashSeed: 9, protocol: 1 }],
    },
    ({ handshake }, hello) => handshake.encodeHello(forAnyRelease(hello)),
    ({ handshake }, bytes) => handshake.decodeHello(bytes.subarray(FRAME_HEAD_BYTES)),
  ),
  sample(
    'Hello to a member',
    { ...peer, versions: { min: 4, max: 11 }, to: 'n2', nonce, toMember: true },
    ({ handshake }, hello) => handshake.encodeHello(forAnyRelease(hello)),
    ({ handshake }, bytes) => handshake.decodeHello(bytes.subarray(FRAME_HEAD_BYTES)),
  ),
  sample(
    'Hello with the revision of the declarations',
    { ...peer, versions: { min: 4, max: 12 }, to: 'n2', nonce, declarationsRevision: 2 ** 35 },
    ({ handshake }, hello) => handshake.encodeHello(forAnyRelease(hello)),
    ({ handshake }, bytes) => handshake.decodeHello(bytes.subarray(FRAME_HEAD_BYTES)),
  ),
  ...Object.entries({ history: retired, listed: [77, 2 ** 31], endsTunnel: true }).map(([field, value]) =>
    sample(
      `Hello with ${field}`,
      { ...peer, versions: { min: 4, max: 13 }, to: 'n2', nonce, [field]: value },
      ({ handshake }, hello) => handshake.encodeHello(hello),
      ({ handshake }, bytes) => handshake.decodeHello(bytes.subarray(FRAME_HEAD_BYTES)),
    ),
  ),
  sample(
    'HelloAccepted with history',
    { ...peer, outcome: 'accepted', version: 13, history: retired } as const,
    ({ handshake }, answer) => handshake.encodeAnswer(answer, nonce),
    ({ handshake }, bytes) => handshake.decodeAnswer(bytes.subarray(FRAME_HEAD_BYTES), nonce),
  ),
  ...(['other_history', 'unproven_claim', 'left_out'] as const).map((code) =>
    sample(
      `HelloRefused ${code}`,
      {
        outcome: 'refused',
        code,
        text: `by ${code}`,
        from: 'n1',
        cluster: 'demo',
        versions: { min: 4, max: 13 },
      } as const,
      ({ handshake }, answer) => handshake.encodeAnswer(answer, nonce),
      ({ handshake }, bytes) => handshake.decodeAnswer(bytes.subarray(FRAME_HEAD_BYTES), nonce),
    ),
  ),
  sample(
    'HistoryNotice',
    retired,
    ({ handshake }, id) => handshake.encodeHistory(id),
    ({ codec }, bytes) => codec.decodeFrame(bytes.subarray(FRAME_HEAD_BYTES), ROUTE).history,
  ),
  ...(['probe', 'probeReply', 'open', 'data', 'end', 'reset'] as const).map((kind) =>
    sample(
      `TunnelSegment ${kind}`,
      { kind, peer: replicaId('n3'), isForwarded: kind === 'data', tunnel: 77, offset: 2 ** 35, data: payload },
      ({ tunnel }, segment) => tunnel.encodeSegment(segment),
      ({ codec }, bytes) => codec.decodeFrame(bytes.subarray(FRAME_HEAD_BYTES), ROUTE).segment,
    ),
  ),
  sample(
    'AddressBook',
    [
      {
        id: replicaId('n2'),
        version: 7,
        current: { peer: 'b:1', http: 'b:2', redis: 'b:3', region: 'eu' },
        former: [{ peer: 'a:4', http: null, redis: null, region: 'us' }],
      },
    ],
    ({ codec }, statements) => codec.encodeStatements(statements),
    ({ codec }, bytes) => codec.decodeFrame(bytes.subarray(FRAME_HEAD_BYTES), ROUTE).statements,
  ),
  sample(
    'HelloAccepted',
    { ...peer, outcome: 'accepted', version: 9 } as const,
    ({ handshake }, answer) => handshake.encodeAnswer(forAnyRelease(answer), nonce),
    ({ handshake }, bytes) => handshake.decodeAnswer(bytes.subarray(FRAME_HEAD_BYTES), nonce),
  ),
];

const script = { sha: 'ab'.repeat(20), caller: { database: 5, rights: null } };
const limits = { keyBytes: 1024, valueBytes: 4096, level: 3, isForwarded: true };
const fcall = { name: 'fcall', args: [payload], script: { ...script, target: { name: 'run', revision: 11 } } };
const result: CommandResult = { revision: 8 as Revision, operations: [], error: 'stale_seq', duplicate: false };

const longDigits = { ...fcall, script: { ...fcall.script, caller: { ...script.caller, uses17Digits: true } } } as const;
const read = { name: 'get', args: [payload] };

function batchSample(name: string, command: Command): Sample {
  return sample(
    name,
    command,
    ({ machine }, value) => {
      const builder = new machine.BatchBuilder(true);
      builder.addCommand(value);
      return builder.take(true);
    },
    ({ batchReader }, bytes) => {
      const reader = new batchReader.BatchReader(bytes);
      reader.next();
      return reader.decode();
    },
  );
}

function readSample(name: string, options: ForwardedRead['options']): Sample {
  return sample(
    name,
    { kind: 'read', consistency: 'stale', options } as const,
    ({ forwarded }, value) => forwarded.encodeRequest(value),
    ({ forwarded }, bytes) => forwarded.decodeRequest(bytes),
  );
}

/** The encodings within the opaque fields of messages. */
const BODY_SAMPLES: readonly Sample[] = [
  sample(
    'Request',
    {
      ticket: 7,
      commands: [true, false].map((precedesRead) => ({ precedesRead, calls: { list: [fcall], ...limits } })),
    },
    ({ machine, request }, { commands, ticket }) => {
      const builder = new machine.BatchBuilder(true);
      builder.addCommand({ operations: [{ op: 'delete', key: 'skipped' }] });
      for (const { calls } of commands) builder.addCommand({ operations: [], calls });
      return request.encodeRequest(ticket, 1, builder.take(true), [2]);
    },
    ({ request }, bytes) => {
      const { commands = [], ticket } = request.decodeRequest(bytes) ?? {};
      return { ticket, commands: commands.map(({ command, precedesRead }) => ({ precedesRead, ...command })) };
    },
  ),
  sample(
    'ClientWrite that ignores the bound of a cache',
    { kind: 'write', batch: payload, countsMembers: false, options: { ignoresBound: true } } as const,
    ({ forwarded }, write) => forwarded.encodeRequest(write),
    ({ forwarded }, bytes) => forwarded.decodeRequest(bytes),
  ),
  sample(
    'ClientWrite of a rewind',
    { kind: 'write', batch: payload, countsMembers: false, options: { rewindId: 2 ** 41 } } as const,
    ({ forwarded }, write) => forwarded.encodeRequest(write),
    ({ forwarded }, bytes) => forwarded.decodeRequest(bytes),
  ),
  readSample('ClientRead', {
    call: { ...fcall, name: 'fcall_ro', script: { ...script, target: { name: 'run', revision: 0 } } },
  }),
  readSample('ClientRead with 17 digits', {
    call: { name: 'eval_ro', args: [payload], script: { ...script, caller: longDigits.script.caller } },
  }),
  readSample('ClientRead that touches no key', { call: read, noTouch: true }),
  readSample('ClientRead that wants a footprint', { call: { ...read, wantsFootprint: true } }),
  batchSample('Calls with 17 digits, without a touch, and with a footprint', {
    operations: [],
    calls: { list: [{ ...read, wantsFootprint: true }, { ...read, noTouch: true }, longDigits], ...limits, level: 5 },
  }),
  batchSample('Operation that writes a lock', {
    operations: [{ op: 'put', key: 'held', value: payload, ttlMs: 9000, isLock: true }],
  }),
  ...(['queued', 'registered'] as const).map((lease) =>
    batchSample(`Operation that writes a ${lease} lease`, {
      operations: [{ op: 'put', key: 'held~0000000000000000', value: payload, ttlMs: 9000, isLock: true, lease }],
      level: 7,
    }),
  ),
  batchSample('Operation that renews a lease', {
    operations: [{ op: 'renew', key: 'held', revision: 300 as Revision, ttlMs: 9000 }],
    level: 7,
  }),
  batchSample('Guard of a key that was never written', {
    operations: [],
    calls: { list: [read], ...limits, level: 9 },
    guards: [{ key: 'watched', condition: { kind: 'absent' }, unwrittenFrom: 300 as Revision }],
  }),
  sample(
    'ClientResult with the time of its execution',
    { kind: 'result', result: { ...result, executedMs: 1.5 } } as const,
    ({ answers }, answer) => answers.encodeAnswer(answer),
    ({ answers }, bytes) => answers.decodeAnswer(bytes),
  ),
  batchSample('Command with a downtime', { operations: [], downtimeMs: 9000, level: 7 }),
  sample(
    'a batch with a lead',
    { timeMs: 2 ** 41, leadMs: 9000 },
    ({ time }, { leadMs, timeMs }) => time.withLead(time.withTime(Buffer.alloc(0), timeMs), leadMs),
    ({ time }, bytes) => ({ timeMs: time.timeOf(bytes), leadMs: time.leadOf(bytes) }),
  ),
  sample(
    'PublishedBody with a position',
    {
      kind: 'shard',
      channel: 'news',
      payload,
      position: { group: GROUP, term: 7, index: 2 ** 35, ordinal: 3, timeMs: 2 ** 41, ageMs: 90 },
    } as const,
    ({ pubsub }, { position, ...message }) => pubsub.encodePublished(message, position),
    ({ pubsub }, bytes) => pubsub.decodePublished(bytes),
  ),
  sample(
    'KeyPoll',
    { kind: 'keys', log: 'a1', next: 2 ** 35 },
    ({ forwarded }, poll) => forwarded.encodeKeyPoll(poll),
    ({ forwarded }, bytes) => forwarded.decodeRequest(bytes),
  ),
  sample(
    'a stop notice',
    { kind: 'stopping' },
    ({ forwarded }) => forwarded.encodeStopNotice(),
    ({ forwarded }, bytes) => forwarded.decodeRequest(bytes),
  ),
  readSample('ClientRead as a catch-up probe', {}),
  readSample('ClientRead that counts expiries', { call: { name: 'expiry-count', args: [payload] } }),
  ...[false, true].map((isGap) =>
    sample(
      isGap ? 'ChangedKeys isGap' : 'ChangedKeys',
      {
        kind: 'keys',
        changed: { log: 'a1', next: 2 ** 35, isGap, keys: [{ key: 'k\xff', revision: 300, origin: 'n1~a' }] },
      } as const,
      ({ answers }, answer) => answers.encodeAnswer(answer),
      ({ answers }, bytes) => answers.decodeAnswer(bytes),
    ),
  ),
  sample(
    'the results of a ReplayResponse',
    [
      { kind: 'put', created: true, revision: 7 },
      { kind: 'result', result: { ...result, replies: [9, { double: 1.5, text: '1.50' }] } },
      { kind: 'error', error: { code: 'internal', message: 'failed' } },
    ] as const,
    ({ results }, [put, other, { error }]) => {
      const encoder = new results.ResultEncoder();
      encoder.onPut(0, put.created, put.revision as Revision);
      encoder.onResult(1, other.result);
      encoder.onFailed(2, error as never);
      return encoder.take();
    },
    ({ results }, bytes) => results.decodeResults(bytes),
  ),
  sample(
    'a Receipt with refusals',
    {
      ticket: 7,
      answers: ['busy', 'checkpoint_corrupt', 'disk_full'].map((code) => ({
        refusal: { code, message: `by ${code}` },
      })),
    },
    ({ receipt, writer }, value) =>
      Buffer.concat(receipt.withReceipt(value as never, Buffer.alloc(0), new writer.ByteWriter())),
    ({ receipt }, bytes) => {
      const chunk = receipt.readChunk(bytes);
      return chunk && new receipt.ReceiptAssembler().add(chunk);
    },
  ),
];

const meta = {
  revision: 9 as Revision,
  size: 8,
  sessionClock: 7,
  evictions: 6,
  hasForgotten: true,
  closed: 2,
  timeMs: 2 ** 41,
  level: 3,
  lag: 500,
};

const STORED_SAMPLES: readonly Sample[] = [
  sample(
    'the WAL record reset',
    [{ kind: 'checkpoint', group: GROUP, index: logIndex(0), term: term(0), replaces: true, resets: true }] as const,
    ({ unitEncoder }, records) => {
      const encoder = new unitEncoder.UnitEncoder();
      encoder.unit(2, 1, 3, records);
      return Buffer.concat(encoder.parts());
    },
    ({ unitDecoder }, bytes) => unitDecoder.decodeUnit(bytes.subarray(UNIT_HEAD_BYTES)).records,
  ),
  sample(
    'a checkpoint mark with term ids',
    {
      index: logIndex(300),
      term: term(6),
      membership: {
        index: logIndex(2),
        membership: { voters: [replicaId('n1')], outgoing: [], learners: [], removed: [] },
      },
      meta: nonce,
      termStarts,
    },
    ({ mark }, value) => mark.encodeMark(value as never),
    ({ mark }, bytes) => mark.decodeMark(bytes),
  ),
  ...Object.entries({
    'checkpoint metadata with a lag': meta,
    'checkpoint metadata with lock marks': { ...meta, level: 5, unmarkedRevision: 4 },
    'checkpoint metadata with a script time': {
      ...meta,
      level: 8,
      unmarkedRevision: 4,
      downtimeMs: 9000,
      scriptTimeUs: 2 ** 50,
    },
    'checkpoint metadata with a downtime': { ...meta, level: 7, unmarkedRevision: 4, downtimeMs: 9000 },
  }).map(([name, value]) =>
    sample(
      name,
      value,
      ({ records }, stored) => records.encodeMeta(stored),
      ({ records }, bytes) => records.decodeMeta(bytes),
    ),
  ),
];

export const SAMPLES: readonly Sample[] = [
  ...Object.entries(MESSAGES).flatMap(envelopeSamples),
  ...LINK_SAMPLES,
  ...BODY_SAMPLES,
  ...STORED_SAMPLES,
];
