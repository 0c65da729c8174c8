import t from 'tap';
import type { ReplicaId } from '../../../src/base/brand.js';
import type { KeyspaceLayout } from '../../../src/base/layout.js';
import { KEYSPACES_MAX } from '../../../src/config/options.js';
import {
  decodeAnswer,
  decodeHello,
  encodeAnswer,
  encodeHello,
  helloOf,
  judgeAcceptance,
  judgeHello,
  type AdmissionCheck,
  type Hello,
  type HelloAnswer,
  type Identity,
} from '../../../src/wire/handshake.js';
import { HANDSHAKE_BODY_BYTES_MAX, HELLO_MAGIC } from '../../../src/wire/protocol.js';
import { messageType, type Fields } from '../../../src/wire/protobuf.js';
import { exactly } from '../../fixtures/patterns.js';

const nonce = Uint8Array.from({ length: 16 }, (_, at) => at);
const hello: Hello = {
  versions: { min: 1, max: 3 },
  cluster: 'demo',
  from: 'n1',
  to: 'n2',
  startNumber: Number.MAX_SAFE_INTEGER,
  nonce,
  folder: '0123456789abcdef0123456789abcdef',
};
const own: Identity = {
  cluster: 'demo',
  self: 'n2' as ReplicaId,
  versions: { min: 2, max: 4 },
  startNumber: 9,
  folder: 'ours',
};
const admits: AdmissionCheck = (id, folder) => {
  if (id === 'n6') return 'removed_replica';
  if (id !== 'n1') return 'unknown_replica';
  return folder === hello.folder ? null : 'foreign_folder';
};

t.test('a Hello comes back as it was sent', async (t) => {
  t.strictSame(decodeHello(encodeHello(hello).subarray(12)), hello);
  const volatile = { ...hello, folder: null };
  t.strictSame(decodeHello(encodeHello(volatile).subarray(12)), volatile);
});

t.test('both answers come back as they were sent', async (t) => {
  const accepted: HelloAnswer = {
    outcome: 'accepted',
    version: 3,
    cluster: 'demo',
    from: 'n2',
    startNumber: 0,
    folder: 'ours',
  };
  t.strictSame(decodeAnswer(encodeAnswer(accepted, nonce).subarray(12), nonce), accepted);
  const codes = [
    'wrong_cluster',
    'wrong_version',
    'wrong_recipient',
    'unknown_replica',
    'duplicate_replica',
    'removed_replica',
    'foreign_folder',
  ] as const;
  for (const code of codes) {
    const refused: HelloAnswer = {
      outcome: 'refused',
      code,
      text: 'why',
      from: 'n2',
      cluster: 'demo',
      versions: own.versions,
    };
    t.strictSame(decodeAnswer(encodeAnswer(refused, nonce).subarray(12), nonce), refused);
  }
});

t.test(
  'addresses travel where they are known; a later history is refused with a code that every version knows',
  async (t) => {
    const withAddress = { ...hello, address: '[::1]:7101' };
    t.strictSame(decodeHello(encodeHello(withAddress).subarray(12)), withAddress);
    const accepted = judgeHello(hello, own, admits);
    const dialled = { ...accepted, dials: '10.0.0.1:7101' } as HelloAnswer;
    t.strictSame(decodeAnswer(encodeAnswer(dialled, nonce).subarray(12), nonce), dialled);
    t.throws(() => decodeHello(encodeHello({ ...hello, address: 'x'.repeat(260) }).subarray(12)), {
      name: exactly('WireError'),
      reason: exactly('out_of_range'),
    });
    const refused = judgeHello(hello, own, () => 'left_out');
    t.matchStrict(refused, { code: exactly('left_out'), text: /n2 goes on without n1 since `kvorum recover`/ });
    t.matchStrict(decodeAnswer(encodeAnswer(refused, nonce).subarray(12), nonce), {
      code: exactly('left_out'),
      text: /kvorum recover/,
    });
  },
);

t.test('which peers a replica admits', async (t) => {
  const cases: [string, Partial<Hello>][] = [
    ['wrong_cluster', { cluster: 'other' }],
    ['wrong_cluster', { cluster: 'other', versions: { min: 9, max: 9 }, to: 'n7', from: 'n8' }],
    ['wrong_version', { versions: { min: 5, max: 6 } }],
    ['wrong_version', { versions: { min: 1, max: 1 } }],
    ['wrong_recipient', { to: 'n3' }],
    ['unknown_replica', { from: 'n9' }],
    ['unknown_replica', { from: 'n2' }],
    ['removed_replica', { from: 'n6' }],
    ['foreign_folder', { folder: 'another' }],
    ['foreign_folder', { folder: null }],
  ];
  for (const [code, change] of cases) {
    const answer = judgeHello({ ...hello, ...change }, own, admits);
    t.hasStrict(answer, { outcome: 'refused', code, from: 'n2', cluster: 'demo', versions: own.versions });
    t.matchStrict(answer, { text: /n2/ }, 'the text names this replica');
  }
  t.hasStrict(
    judgeHello(hello, own, admits),
    { outcome: 'accepted', version: 3, folder: 'ours' },
    'the highest common version',
  );
  t.matchStrict(judgeHello({ ...hello, versions: { min: 1, max: 2 } }, own, admits), { version: 2 });
});

t.test('the dialler checks who has answered', async (t) => {
  const accepted = {
    outcome: 'accepted',
    version: 2,
    cluster: 'demo',
    from: 'n1',
    startNumber: 1,
    folder: hello.folder,
  } as const;
  const n1 = 'n1' as ReplicaId;
  const judge = (change: object, dialled = n1) => judgeAcceptance({ ...accepted, ...change }, own, dialled, admits);
  t.equal(judge({}), null);
  t.matchStrict(judge({}, 'n4' as ReplicaId), { code: exactly('wrong_recipient'), text: /n1/ });
  t.matchStrict(judge({ cluster: 'x' }), { code: exactly('wrong_cluster'), text: /x/ });
  t.hasStrict(judge({ version: 1 }), { code: 'wrong_version' });
  t.matchStrict(judge({ folder: 'another' }), { code: exactly('foreign_folder'), text: /n2.*n1.*wiped/ });
  t.matchStrict(judge({ from: 'n6' }, 'n6' as ReplicaId), { code: exactly('removed_replica'), text: /n2.*n6/ });
});

t.test('bad first frames', async (t) => {
  const bytes = (fields: Fields<'peer.Hello'>): Buffer => {
    const { versions, ...names } = hello;
    const all = { magic: HELLO_MAGIC, versionMin: versions.min, versionMax: versions.max, ...names, ...fields };
    return Buffer.from(messageType('peer.Hello').encode(all).finish());
  };
  t.ok(decodeHello(bytes({})));
  t.throws(() => decodeHello(bytes({ magic: 1 })), { name: exactly('WireError'), reason: exactly('bad_magic') });
  t.throws(() => decodeHello(Buffer.alloc(0)), { name: exactly('WireError'), reason: exactly('bad_magic') });
  t.throws(() => decodeHello(bytes({ startNumber: 2 ** 53 })), {
    name: exactly('WireError'),
    reason: exactly('out_of_range'),
  });
  t.throws(() => decodeHello(bytes({ nonce: new Uint8Array(15) })), {
    name: exactly('WireError'),
    reason: exactly('protocol_violation'),
  });
  t.throws(() => decodeHello(bytes({ versionMin: 4 })), {
    name: exactly('WireError'),
    reason: exactly('protocol_violation'),
  });
  t.throws(() => decodeHello(bytes({ folder: 'f'.repeat(65) })), {
    name: exactly('WireError'),
    reason: exactly('out_of_range'),
  });
  t.throws(() => decodeHello(bytes({ from: '' })), {
    name: exactly('WireError'),
    reason: exactly('protocol_violation'),
  });
  const whole = bytes({});
  t.throws(() => decodeHello(whole.subarray(0, -1)), { name: exactly('WireError'), reason: exactly('malformed') });

  const answer = encodeAnswer(
    { outcome: 'accepted', version: 1, cluster: 'd', from: 'n2', startNumber: 1, folder: null },
    nonce,
  );
  const other = Uint8Array.from(nonce, (byte) => byte + 1);
  t.throws(
    () => decodeAnswer(answer.subarray(12), other),
    { name: exactly('WireError'), reason: exactly('protocol_violation') },
    'a replayed answer',
  );
  const empty = messageType('peer.HelloAnswer').encode({ magic: HELLO_MAGIC, nonce }).finish();
  t.throws(() => decodeAnswer(Buffer.from(empty), nonce), {
    name: exactly('WireError'),
    reason: exactly('unknown_message'),
  });
});

t.test('a handshake fits its frame, however long the names of a topology are', async (t) => {
  const long = { ...hello, cluster: 'c'.repeat(1000), from: 'f'.repeat(1000), to: 't'.repeat(1000) };
  const refused = judgeHello(long, { ...own, cluster: 'd'.repeat(1000) }, admits);
  t.ok(encodeHello(long).length <= HANDSHAKE_BODY_BYTES_MAX);
  t.ok(encodeAnswer(refused, nonce).length <= HANDSHAKE_BODY_BYTES_MAX);
});

t.test('a replica refuses a peer whose topology partitions a keyspace in another way', async (t) => {
  const ours = [
    { name: 'default', partitions: 4, hashSeed: 7 },
    { name: 'feed', partitions: 1 },
    { name: 'carts', partitions: 1, engine: 'causal' },
  ];
  const answerTo = (keyspaces: readonly KeyspaceLayout[]): HelloAnswer => {
    const sender = { ...own, self: 'n1' as ReplicaId, folder: hello.folder, keyspaces };
    const sent = decodeHello(encodeHello(helloOf(sender, 'n2', nonce)).subarray(12));
    return judgeHello(sent, { ...own, keyspaces: ours }, admits);
  };
  t.hasStrict(answerTo(ours), { outcome: 'accepted' });
  t.hasStrict(answerTo([]), { outcome: 'accepted' }, 'an older version');
  t.hasStrict(
    answerTo([{ name: 'other', partitions: 2 }]),
    { outcome: 'accepted' },
    'keyspaces are added one replica at a time',
  );
  t.hasStrict(answerTo([{ name: 'feed', partitions: 2 }]), {
    code: 'wrong_cluster',
    text: 'keyspace feed has `partitions: 1` and no `hashSeed` in the topology of n2, but `partitions: 2` and no `hashSeed` in that of n1',
  });
  t.hasStrict(answerTo([{ name: 'default', partitions: 4 }]), { code: 'wrong_cluster' });
  t.hasStrict(answerTo([{ name: 'default', partitions: 4, hashSeed: 8 }]), { code: 'wrong_cluster' });
  t.hasStrict(answerTo([{ name: 'carts', partitions: 1, engine: 'lww' }]), { outcome: 'accepted' });
  t.hasStrict(answerTo([{ name: 'carts', partitions: 1 }]), { outcome: 'accepted' }, 'a release that states no engine');
  t.hasStrict(answerTo([{ name: 'carts', partitions: 1, engine: 'raft' }]), {
    code: 'wrong_cluster',
    text: 'keyspace carts has the engine causal in the topology of n2, but raft in that of n1',
  });
  const most = Array.from({ length: KEYSPACES_MAX }, (_, at) => ({
    name: `k${at}`,
    partitions: 4096,
    hashSeed: 2 ** 53 - 1,
  }));
  t.hasStrict(answerTo(most), { outcome: 'accepted' });
  t.ok(encodeHello(helloOf({ ...own, keyspaces: most }, 'n1', nonce)).length < HANDSHAKE_BODY_BYTES_MAX / 2);
});
