import t, { type Test } from 'tap';
import { logIndex, replicaId, term } from '../../../src/base/brand.js';
import type { EngineMessage } from '../../../src/engines/messages.js';
import { decodeMark, encodeMark } from '../../../src/storage/checkpoint/mark.js';
import { decodeUnit, encodableHeader, type SegmentHeader } from '../../../src/storage/wal/unit-decoder.js';
import { UnitEncoder, type StoredRecord } from '../../../src/storage/wal/unit-encoder.js';
import { decodeFrame, encodeFormation, encodeFrames, encodePing, encodePong } from '../../../src/wire/codec.js';
import { decodeAnswer, decodeHello, encodeAnswer, encodeHello } from '../../../src/wire/handshake.js';
import { membershipCodec } from '../../../src/wire/membership-codec.js';
import { plain, ROUTE } from './arbitraries.js';
import { RECORDED } from './recorded.js';

/**
 * The bytes on the wire and on disk, as they were recorded before: replicas of older versions are peers, and their files are read.
 * Every number of a sample differs, so that no two fields can change places.
 */
function recorded(t: Test, name: string, encoded: Uint8Array): Buffer {
  const hex = Buffer.from(encoded).toString('hex');
  t.equal(hex, RECORDED[name], name);
  return Buffer.from(RECORDED[name] ?? '', 'hex');
}

const payload = Buffer.from('payload');
const dots = [
  { origin: 'n1~a', seq: 301 },
  { origin: 'n3~b', seq: 2 ** 40 },
];
const entries = [
  { index: 13, term: 5, kind: 'noop', payload: Buffer.alloc(0) },
  { index: 14, term: 6, kind: 'commands', payload },
];
const tail = {
  lastIndex: 90,
  lastTerm: 66,
  commit: 70,
  writeQuorum: 2,
  quorums: [
    { index: 71, writeQuorum: 1, forcedTerm: 65 },
    { index: 80, writeQuorum: 3, forcedTerm: 0 },
  ],
  forcedTerm: 65,
};
const append = { prevIndex: 12, prevTerm: 4 };

/** Two of each: all fields set, and all that can be left out. */
const MESSAGES: Readonly<Record<string, readonly object[]>> = {
  appendRequest: [
    { term: 7, ...append, commit: 11, entries },
    { term: 7, prevIndex: 0, prevTerm: 0, commit: 0, entries: [] },
  ],
  appendResponse: [
    { term: 7, rejected: true, index: 300, hintIndex: 8, hintTerm: 6, diverged: true },
    { term: 7, rejected: false, index: 0, hintIndex: 0, hintTerm: 0, diverged: false },
  ],
  heartbeat: [
    { term: 7, commit: 2 ** 35, readRound: 9 },
    { term: 7, commit: 0, readRound: 0 },
  ],
  heartbeatResponse: [
    { term: 7, readRound: 9 },
    { term: 7, readRound: 0 },
  ],
  voteRequest: [
    { term: 7, preVote: true, lastIndex: 9, lastTerm: 6, transfer: true },
    { term: 7, preVote: false, lastIndex: 0, lastTerm: 0, transfer: false },
  ],
  voteResponse: [
    { term: 7, preVote: true, granted: true, acknowledged: 9 },
    { term: 0, preVote: false, granted: false, acknowledged: 0 },
  ],
  timeoutNow: [{ term: 7 }],
  readIndexRequest: [{ term: 7, id: 9 }],
  readIndexResponse: [
    { term: 7, id: 9, ok: true, index: 300 },
    { term: 7, id: 0, ok: false, index: 0 },
  ],
  forwardProposal: [
    { term: 7, id: 9, kind: 'membership', payload },
    { term: 7, id: 9, kind: 'commands', payload },
  ],
  forwardProposalResponse: [
    { term: 7, id: 9, refused: null, index: 300, entryTerm: 6 },
    ...[
      'not_leader',
      'no_leader',
      'busy',
      'transferring',
      'change_pending',
      'unknown_member',
      'already_member',
      'id_removed',
      'not_caught_up',
      'would_lose_quorum',
      'last_voter',
    ].map((refused) => ({ term: 7, id: 9, refused, index: 0, entryTerm: 0 })),
  ],
  snapshotChunk: [
    {
      term: 7,
      streamId: 8,
      index: 9,
      indexTerm: 6,
      sequence: 4,
      last: true,
      data: payload,
      replaces: true,
      forcedTerm: 5,
    },
    {
      term: 7,
      streamId: 8,
      index: 9,
      indexTerm: 6,
      sequence: 0,
      last: false,
      data: payload,
      replaces: false,
      forcedTerm: 0,
    },
  ],
  snapshotChunkResponse: [
    { term: 7, streamId: 8, sequence: 9, ok: true },
    { term: 7, streamId: 8, sequence: 0, ok: false },
  ],
  gossipDelta: [
    {
      batches: [
        { origin: 'n1~a', seq: 301, boot: 2, encoded: payload },
        { origin: 'n3~b', seq: 5, boot: 6, encoded: payload },
      ],
      more: true,
    },
    { batches: [], more: false },
  ],
  gossipAck: [{ positions: dots }, { positions: [] }],
  gossipDigest: [
    {
      origin: 'n1~a',
      boot: 2,
      respond: true,
      vector: [{ origin: 'n3~b', seq: 301, boot: 3, first: 4 }],
      counter: 5,
      watermarks: [{ origin: 'n3~b', counter: 6 }],
      creditBytes: 7,
      syncing: true,
      root: { hash: 'abcdef', collectedTo: 8 },
      clock: 9,
      pull: dots,
      round: 10,
      answers: 11,
      pending: ['n1~a', 'n2~c'],
      wallMs: 1_700_000_000_000,
      timeMs: 1_700_000_000_001,
    },
    {
      origin: 'n1~a',
      boot: 0,
      respond: false,
      vector: [],
      counter: 0,
      watermarks: [],
      creditBytes: 0,
      syncing: false,
      root: null,
      clock: 0,
      pull: [],
      round: 0,
      answers: 0,
      pending: [],
    },
  ],
  needFullSync: [{ origins: ['n1~a', 'n3~b'] }],
  fullSyncRequest: [{ id: 7, have: dots }],
  fullSyncItems: [
    { id: 7, position: 8, items: payload },
    { id: 7, position: 0, items: Buffer.alloc(0) },
  ],
  fullSyncEnd: [{ id: 7, position: 8, vector: [{ origin: 'n3~b', seq: 9, boot: 3 }], counter: 10, collectedTo: 11 }],
  fullSyncAck: [
    { id: 7, position: 8, aborted: true },
    { id: 7, position: 0, aborted: false },
  ],
  versionProbe: [{ id: 7, keys: ['key', '\u00ff\u0000', ''] }],
  versionAnswer: [{ id: 7, versions: [dots, []] }],
  scrubLeaves: [{ vector: dots, collectedTo: 7, leaves: payload }],
  scrubItems: [
    { vector: dots, leaves: [0, 7, 300], items: payload, respond: true },
    { vector: [], leaves: [], items: Buffer.alloc(0), respond: false },
  ],
  epochHeartbeat: [
    { term: 7, round: 8, commit: 9, acked: 10, freshCommit: 6, freshClock: 300 },
    { term: 7, round: 0, commit: 0, acked: 0, freshCommit: 0, freshClock: 0 },
  ],
  epochHeartbeatResponse: [{ term: 7, round: 8, clock: 9 }],
  promiseRequest: [
    { term: 7, ask: true, wanted: true, lastTerm: 6 },
    { term: 7, ask: false, wanted: false, lastTerm: 0 },
  ],
  promiseResponse: [
    { term: 194, ask: true, granted: true, tail },
    {
      term: 194,
      ask: false,
      granted: false,
      tail: { lastIndex: 0, lastTerm: 0, commit: 0, writeQuorum: 0, quorums: [], forcedTerm: 0 },
    },
  ],
  fetchRequest: [{ term: 7, ...append }],
  fetchResponse: [
    { term: 7, rejected: false, ...append, hintIndex: 0, hintTerm: 0, entries },
    { term: 7, rejected: true, ...append, hintIndex: 10, hintTerm: 3, entries: [] },
  ],
  fenced: [{ term: 7 }],
  clientRequest: [{ id: 7, body: payload }],
  clientAnswer: [{ id: 7, body: payload }],
  published: [{ id: 7, body: payload }],
  subscribed: [
    { anew: true, ask: true, names: [{ kind: 2, name: payload, subscribers: 300 }], sequence: 0, acknowledged: 0 },
    { anew: false, ask: false, names: [], sequence: 0, acknowledged: 0 },
  ],
};

t.test('messages between members', async (t) => {
  for (const [type, samples] of Object.entries(MESSAGES)) {
    for (const [at, fields] of samples.entries()) {
      const message = { type, ...ROUTE, ...fields } as unknown as EngineMessage;
      const envelopes = [{ group: 'feed/0' as const, message }] as unknown as Parameters<typeof encodeFrames>[0];
      const name = at === 0 ? type : `${type} ${at + 1}`;
      const body = recorded(t, name, Buffer.concat(encodeFrames(envelopes).buffers).subarray(12));
      t.strictSame(plain(decodeFrame(body, ROUTE).envelopes), plain(envelopes), name);
    }
  }
});

const nonce = Uint8Array.from({ length: 16 }, (_, at) => at);
const versions = { min: 1, max: 3 };
const folder = '0123456789abcdef0123456789abcdef';

t.test('what comes before them, and keeps the connection alive', async (t) => {
  const hello = {
    versions,
    cluster: 'demo',
    from: 'n1',
    to: 'n2',
    startNumber: 2 ** 52,
    nonce,
    folder,
    address: 'h:1',
  };
  t.strictSame(decodeHello(recorded(t, 'Hello', encodeHello(hello)).subarray(12)), hello);
  const accepted = {
    outcome: 'accepted',
    version: 3,
    cluster: 'demo',
    from: 'n2',
    startNumber: 4,
    folder,
    dials: 'h:1',
  } as const;
  t.strictSame(decodeAnswer(recorded(t, 'HelloAccepted', encodeAnswer(accepted, nonce)).subarray(12), nonce), accepted);
  const refused = {
    outcome: 'refused',
    code: 'foreign_folder',
    text: 'né',
    from: 'n2',
    cluster: 'demo',
    versions,
  } as const;
  t.strictSame(decodeAnswer(recorded(t, 'HelloRefused', encodeAnswer(refused, nonce)).subarray(12), nonce), refused);
  const formation = {
    replicas: [
      { id: replicaId('n1'), folder },
      { id: replicaId('n2'), folder: null },
    ],
    prepared: true,
    formed: true,
    members: [
      { id: replicaId('n1'), folder, peer: 'h:1' },
      { id: replicaId('n3'), folder: null, peer: null, learner: true as const },
    ],
  };
  t.strictSame(
    decodeFrame(recorded(t, 'Formation', encodeFormation(formation)).subarray(12), ROUTE).formation,
    formation,
  );
  t.equal(decodeFrame(recorded(t, 'Ping', encodePing(300)).subarray(12), ROUTE).ping, 300);
  t.equal(decodeFrame(recorded(t, 'Pong', encodePong(2 ** 40)).subarray(12), ROUTE).pong, 2 ** 40);
});

const group = 'feed/0' as StoredRecord['group'];
const ids = ['n1', 'n2', 'n3', 'n4', 'n5'].map((id) => replicaId(id));
const [first, second, third, fourth, fifth] = ids as [
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
];
const member = { id: first, folder, peer: 'h:1', http: 'h:2', redis: 'h:3', region: 'eu' };
const membership = {
  voters: [first, second],
  outgoing: [third],
  learners: [fourth],
  removed: [fifth],
  members: [member, { id: second, folder: null, peer: null, http: null, redis: null, region: null }],
};
const committed = { index: logIndex(3), membership };
const latest = { index: logIndex(4), membership: { ...membership, outgoing: [] } };
const hardState = { term: term(5), vote: second, commit: logIndex(2) };

t.test('records of the log, and checkpoints', async (t) => {
  t.strictSame(membershipCodec.decode(recorded(t, 'Membership', membershipCodec.encode(membership))), membership);
  for (const change of [
    { op: 'add', member },
    { op: 'promote', replica: first, folder },
    { op: 'remove', replica: first },
  ] as const) {
    const bytes = recorded(t, `MembershipChange ${change.op}`, membershipCodec.encodeChange(change));
    t.strictSame(membershipCodec.decodeChange(bytes), change);
  }
  const records: StoredRecord[] = [
    { kind: 'entry', group, entry: { index: logIndex(9), term: term(5), kind: 'commands', payload } },
    { kind: 'hardState', group, hardState, memberships: { committed, latest } },
    { kind: 'hardState', group, hardState: { ...hardState, vote: null }, memberships: null },
    { kind: 'checkpoint', group, index: logIndex(9), term: term(5) },
    { kind: 'checkpoint', group, index: logIndex(9), term: term(5), replaces: true },
    { kind: 'cut', group, index: logIndex(9), term: term(5) },
  ];
  const encoder = new UnitEncoder();
  encoder.unit(2, 1, 3, records);
  t.strictSame(
    plain(decodeUnit(recorded(t, 'Unit', Buffer.concat(encoder.parts())).subarray(32)).records),
    plain(records),
  );
  const header: SegmentHeader = {
    formatVersion: 1,
    cluster: 'demo',
    replica: 'n1',
    firstSeq: 300,
    previous: { lastSeq: 299, bytes: 1000, lastCrc: 0xffff_fffe },
    groups: [
      {
        group,
        hardState,
        memberships: { committed, latest: committed },
        base: { index: logIndex(7), term: term(4) },
        lastIndex: logIndex(9),
      },
      {
        group,
        hardState: null,
        memberships: null,
        base: { index: logIndex(0), term: term(0) },
        lastIndex: logIndex(0),
      },
    ],
    createdBy: '0.1.0',
  };
  encoder.reset();
  encoder.segmentHeader(300, 299, encodableHeader(header));
  t.strictSame(decodeUnit(recorded(t, 'SegmentHeader', Buffer.concat(encoder.parts())).subarray(32)).header, header);
  const quorum = { index: logIndex(8), writeQuorum: 2, forcedTerm: term(4) };
  const mark = { index: logIndex(9), term: term(5), membership: committed, meta: Uint8Array.from([1, 2]), quorum };
  t.strictSame(decodeMark(recorded(t, 'CheckpointMark', encodeMark(mark))), mark);
});
