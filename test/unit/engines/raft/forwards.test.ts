import t from 'tap';
import type { LogIndex, Term } from '../../../../src/base/brand.js';
import type { Entry } from '../../../../src/engines/raft/messages.js';
import { membershipOf, Solo } from './solo.js';
import { batchKeysOf, compressBatch, isSameBatch } from '../../../../src/kv/compressed-batch.js';
import { withLead, withTime } from '../../../../src/kv/batch-time.js';

const PAYLOAD = new Uint8Array([1, 2, 3]);

/** Follows b in term 1, and has forwarded a batch to it. */
function waiting(): Solo {
  const solo = new Solo({ terms: [1] });
  solo.append('b', 1, [1, 1], [], 1);
  solo.raft.step({ type: 'propose', id: 7, payload: Uint8Array.from(PAYLOAD) });
  solo.drain();
  solo.persist();
  return solo;
}

function entry(index: number, term: number, payload: Uint8Array | null): Entry {
  const kind = payload === null ? 'noop' : 'commands';
  return { index: index as LogIndex, term: term as Term, kind, payload: payload ?? new Uint8Array(0) };
}

const REFUSED = [{ id: 7, accepted: null, refused: 'no_leader' }];

t.test('proposals leave in order while the term becomes durable', (t) => {
  const solo = new Solo({ terms: [1] });
  solo.append('b', 2, [1, 1], [], 1);
  const ofTerm = solo.batch;
  solo.append('b', 2, [1, 1], [2], 1);
  solo.raft.step({ type: 'propose', id: 7, payload: Uint8Array.of(1) });
  solo.drain();
  solo.persist(ofTerm);
  solo.raft.step({ type: 'propose', id: 8, payload: Uint8Array.of(2) });
  solo.drain();
  solo.persist();
  t.strictSame(
    solo.sent('forwardProposal').map(({ payload }) => payload[0]),
    [1, 2],
  );
  t.end();
});

t.test('what the link did not take was not appended', (t) => {
  const solo = waiting();
  const [message] = solo.sent('forwardProposal');
  solo.raft.step({ type: 'forwardDropped', id: message?.id ?? 0 });
  solo.drain();
  t.strictSame(solo.proposals, REFUSED);
  solo.raft.step({ type: 'forwardDropped', id: message?.id ?? 0 });
  solo.drain();
  t.equal(solo.proposals.length, 1, 'reported once');
  t.end();
});

t.test('what is not in the log before the next leader began will never be', (t) => {
  const solo = waiting();
  solo.appendEntries('c', 2, [1, 1], [entry(2, 1, new Uint8Array([1, 2, 4])), entry(3, 2, null)], 2);
  t.strictSame(solo.proposals, [], 'the first entry of the new term is not committed yet');
  solo.appendEntries('c', 2, [3, 2], [], 3);
  t.strictSame(solo.proposals, REFUSED);
  t.end();
});

t.test('what may have been appended stays unknown, until the leader answers', (t) => {
  const solo = waiting();
  const [message] = solo.sent('forwardProposal');
  solo.appendEntries('c', 2, [1, 1], [entry(2, 1, PAYLOAD), entry(3, 2, null)], 3);
  t.strictSame(solo.proposals, []);
  const answer = { id: message?.id ?? 0, refused: null, index: 2, entryTerm: 1 };
  solo.receive('b', 1, 'forwardProposalResponse', answer);
  t.strictSame(solo.proposals, [{ id: 7, accepted: { index: 2, term: 1 }, refused: null }]);
  t.end();
});

t.test('a snapshot hides what became of it', (t) => {
  const solo = waiting();
  solo.receive('c', 2, 'snapshotChunk', {
    streamId: 1,
    index: 5,
    indexTerm: 2,
    sequence: 0,
    last: true,
    data: new Uint8Array(1),
  });
  const membership = { index: 0 as LogIndex, membership: membershipOf('abc') };
  const installed = { index: 5 as LogIndex, indexTerm: 2 as Term, membership };
  solo.raft.step({ type: 'snapshotInstalled', from: 'c' as never, ...installed });
  solo.drain();
  solo.appendEntries('c', 2, [5, 2], [entry(6, 2, null)], 6);
  t.equal(solo.raft.commitIndex, 6);
  t.strictSame(solo.proposals, []);
  t.end();
});

/** The batches that are compared or indexed per committed entry, while `backlog` forwarded ones have no answer. */
function stepsPerEntry(backlog: number): number {
  let steps = 0;
  const solo = new Solo({
    terms: [1],
    limits: { forwardedProposals: 2000 },
    options: {
      isSameBatch: (a, b) => (steps++, isSameBatch(a, b)),
      batchKeys: (payload, isEntry) => (steps++, batchKeysOf(payload, isEntry)),
    },
  });
  const payloadOf = (id: number): Uint8Array => Uint8Array.of(0x0a, 0, 0x30, id & 0xff, id >> 8);
  solo.append('b', 1, [1, 1], [], 1);
  for (let id = 1; id <= backlog; id++) solo.raft.step({ type: 'propose', id, payload: payloadOf(id) });
  solo.drain();
  solo.persist();
  for (let id = 1; id <= 51; id++) {
    if (id === 2) steps = 0; // The first entry builds the index.
    solo.appendEntries('b', 1, [id, 1], [entry(id + 1, 1, payloadOf(id))], id + 1);
  }
  const perEntry = steps / 50;
  solo.appendEntries('c', 2, [52, 1], [entry(53, 2, null)], 53);
  t.strictSame([solo.proposals.length, solo.proposals[0]?.id], [backlog - 51, 52], 'only unseen batches are refused');
  return perEntry;
}

t.test('an entry costs the same under ten times the backlog', (t) => {
  t.equal(stepsPerEntry(1000), stepsPerEntry(100));
  t.end();
});

t.test('a batch and its entry share a key, whichever is compressed', (t) => {
  const plain = new Uint8Array(5000).fill(0x0a);
  const forms = [plain, compressBatch(plain) ?? plain];
  t.not(forms[0], forms[1]);
  for (const forwarded of forms)
    for (const logged of forms.flatMap((form) => [form, withLead(withTime(form, 5), 7)]))
      t.ok(
        isSameBatch(logged, forwarded) &&
          batchKeysOf(logged, true).some((key) => batchKeysOf(forwarded, false).includes(key)),
      );
  t.end();
});
