import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { GroupId, OriginId, ReplicaId, Revision } from '../../../../../src/base/brand.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { ClientMessage } from '../../../../../src/engines/messages.js';
import {
  encodeAnswer,
  type Answered,
  type EncodableAnswer,
} from '../../../../../src/replica/routing/forwarding/answer.js';
import { Forwarder } from '../../../../../src/replica/routing/forwarding/forwarder.js';
import { decodeRequest } from '../../../../../src/replica/routing/forwarding/request.js';

const GROUP = 'carts/3' as GroupId;
const [SELF, N1, N2, N3] = ['n4', 'n1', 'n2', 'n3'] as [ReplicaId, ReplicaId, ReplicaId, ReplicaId];
const DONE: EncodableAnswer = { kind: 'put', created: true, revision: 1 as Revision };

function refusal(code: 'not_leader' | 'draining' | 'no_leader', leader?: ReplicaId): EncodableAnswer {
  return { kind: 'error', error: new KvorumError(code, 'No', leader === undefined ? {} : { extra: { leader } }) };
}

/** Links of which the test decides what becomes of each message. */
class Links {
  nowMs = 0;
  readonly up = new Set([N1, N2, N3]);
  readonly sent: ClientMessage[] = [];
  /** Name of a request → its answer. */
  readonly answers = new Map<string, Answered>();
  readonly forwarder: Forwarder;

  constructor(seed = 1) {
    this.forwarder = new Forwarder({
      self: SELF,
      clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
      prng: createPrng(seed),
      requestTimeoutMs: 5000,
      sessionWaitMs: 1000,
      holders: () => [N1, N2, N3],
      isUp: (replica) => this.up.has(replica),
      send: (_group, message) => void this.sent.push(message),
    });
  }

  write(name: string): void {
    this.forwarder.write(GROUP, Buffer.from(name), undefined, (answer) => void this.answers.set(name, answer));
  }

  read(name: string): void {
    this.forwarder.read(GROUP, Buffer.from(name), undefined, (answer) => void this.answers.set(name, answer));
  }

  /** What was sent since the last call: `name>replica`. */
  take(): readonly string[] {
    return this.sent.splice(0).map((message) => {
      this.#last.push(message);
      return `${Buffer.from(message.body).toString()}>${message.to}`;
    });
  }

  readonly #last: ClientMessage[] = [];

  /** Answers the oldest request that was taken and has no answer. */
  answer(answer: EncodableAnswer): void {
    const { from, id, to } = this.next();
    this.forwarder.onAnswer({ type: 'clientAnswer', from: to, to: from, id, body: encodeAnswer(answer) });
  }

  next(): ClientMessage {
    return assertDefined(this.#last.shift(), 'a request was taken');
  }

  tick(ms: number): void {
    this.nowMs += ms;
    this.forwarder.tick();
  }

  codeOf(name: string): string | undefined {
    const answer = this.answers.get(name);
    return answer?.kind === 'error' ? answer.error.code : answer?.kind;
  }
}

/** Links on which n1 has accepted a write, so that it gets further ones without a pause. */
function established(): Links {
  const links = new Links();
  links.write('first');
  links.take();
  links.answer(DONE);
  return links;
}

t.test('a holder that announces its shutdown gets no further request until it has restarted', async (t) => {
  const links = new Links();
  links.write('a');
  links.take();
  links.answer(DONE);
  links.write('b');
  links.forwarder.onPeerStopping(N1);
  links.write('c');
  links.read('r');
  t.strictSame(links.take(), ['b>n1', 'r>n2'], 'c must not overtake b');
  links.answer(DONE);
  t.strictSame(links.take(), ['c>n2']);
  links.forwarder.onPeerDown(N1);
  links.read('s');
  t.strictSame(links.take(), ['s>n1']);
  links.forwarder.onPeerStopping(N1);
  links.tick(5000);
  links.read('t');
  t.strictSame(links.take(), ['t>n1'], 'a notice that no shutdown follows expires');
});

t.test('a request goes to the first member that is connected, and its answer comes back', async (t) => {
  const links = new Links();
  links.up.delete(N1);
  links.write('w');
  links.read('r');
  t.strictSame(links.take(), ['w>n2', 'r>n2']);
  links.answer(DONE);
  t.hasStrict(links.answers.get('w'), DONE);
  t.equal(links.forwarder.pending, 1);
  links.answer(refusal('draining'));
  t.strictSame(links.take(), ['r>n3'], 'a refusal is tried elsewhere');
});

t.test('a partition that has moved is found by what a replica knows that held it', async (t) => {
  const links = new Links();
  links.up.add('n5' as ReplicaId);
  links.read('r');
  for (const asked of [N1, N2, N3]) {
    t.strictSame(links.take(), [`r>${asked}`]);
    links.answer({ kind: 'error', error: new KvorumError('not_member', 'No', { extra: { members: ['n5'] } }) });
  }
  t.strictSame(links.take(), ['r>n5']);
});

t.test('writes find the leader, in the order in which they came', async (t) => {
  const links = established();
  links.write('a');
  links.write('b');
  t.strictSame(links.take(), ['a>n1', 'b>n1']);
  links.answer(refusal('not_leader', N3));
  links.write('c');
  t.strictSame(links.take(), [], 'b may still be refused');
  links.answer(refusal('not_leader', N3));
  t.strictSame(links.take(), ['a>n3'], 'if n3 refused a and then took b, a could not be retried');
  t.equal(links.forwarder.leaderOf(GROUP), N3);
  for (const name of ['a', 'b', 'c']) {
    links.answer(DONE);
    t.strictSame(links.take(), name === 'a' ? ['b>n3', 'c>n3'] : []);
    t.equal(links.codeOf(name), 'put');
  }
  links.write('d');
  t.strictSame(links.take(), ['d>n3'], 'it is asked first from now on');
});

t.test('a write that was refused is not done after a later one', async (t) => {
  const links = established();
  links.write('a');
  links.write('b');
  links.take();
  links.answer(refusal('no_leader'));
  links.answer(DONE);
  t.equal(links.codeOf('b'), 'put');
  t.equal(links.codeOf('a'), 'no_leader');
  t.strictSame(links.take(), []);
});

t.test('a write that may have happened is not sent again, a read is', async (t) => {
  const links = new Links();
  links.write('w');
  links.read('r');
  links.take();
  links.up.delete(N1);
  links.forwarder.onPeerDown(N1);
  t.equal(links.codeOf('w'), 'outcome_unknown');
  t.strictSame(links.take(), ['r>n2']);
  links.write('late');
  links.take();
  links.tick(7000);
  t.equal(links.codeOf('late'), 'outcome_unknown');
  t.equal(links.codeOf('r'), 'read_timeout');
  t.equal(links.forwarder.pending, 0);
});

t.test('a write that the link did not take goes to another member', async (t) => {
  const links = new Links();
  links.write('w');
  links.take();
  links.forwarder.onDropped(links.next());
  t.strictSame(links.take(), ['w>n2']);
});

t.test('without a leader all members are asked again, for as long as writes wait for one', async (t) => {
  const links = new Links();
  links.write('w');
  links.read('r');
  for (let asked = 0; asked < 6; asked++) {
    links.take();
    links.answer(refusal('no_leader'));
  }
  t.strictSame(links.take(), []);
  links.tick(100);
  t.strictSame(links.take(), ['w>n1', 'r>n1']);
  for (let asked = 0; asked < 6; asked++) {
    links.answer(refusal('no_leader'));
    links.take();
  }
  links.tick(1900);
  t.equal(links.codeOf('w'), 'no_leader');
  t.equal(links.codeOf('r'), 'no_leader');
});

t.test('no member can be reached', async (t) => {
  const links = new Links();
  links.up.clear();
  links.write('w');
  links.read('r');
  links.tick(1000);
  t.equal(links.answers.size, 0);
  links.tick(1000);
  t.hasStrict(links.answers.get('w'), { error: { code: 'not_member', extra: { members: [N1, N2, N3] } } });
  t.equal(links.codeOf('r'), 'not_member');
});

t.test('a replica that stops answers everything', async (t) => {
  const links = new Links();
  links.write('sent');
  links.read('read');
  links.forwarder.stop(new KvorumError('draining'));
  links.write('after');
  t.strictSame(['sent', 'read', 'after'].map((name) => links.codeOf(name)), ['outcome_unknown', 'read_timeout', 'draining']); // prettier-ignore
});

t.test('an answer to what the replica had forwarded before its restart is no answer to another request', async (t) => {
  const [before, after] = [new Links(1), new Links(2)];
  before.write('old');
  after.write('new');
  before.take();
  after.take();
  const { from, id, to } = before.next();
  after.forwarder.onAnswer({ type: 'clientAnswer', from: to, to: from, id, body: encodeAnswer(DONE) });
  t.equal(after.answers.size, 0);
  after.answer(DONE);
  t.hasStrict(after.answers.get('new'), DONE);
});

t.test('each answer restarts the timeout of the writes behind it, and of no earlier one', async (t) => {
  const links = established();
  for (const name of ['lost', 'a', 'b', 'c']) links.write(name);
  links.take();
  links.next();
  for (const name of ['a', 'b']) {
    links.tick(4000);
    links.answer(DONE);
    t.equal(links.codeOf(name), 'put');
  }
  t.equal(links.codeOf('lost'), 'outcome_unknown');
  links.tick(4000);
  t.equal(links.codeOf('c'), undefined);
  links.tick(4000);
  t.equal(links.codeOf('c'), 'outcome_unknown');
});

t.test('damage ends a read only if all holders report it', async (t) => {
  const damage: EncodableAnswer = { kind: 'error', error: new KvorumError('checkpoint_corrupt', 'wrong checksum') };
  const links = new Links();
  const answerAll = (): void => {
    while (links.take().length > 0) links.answer(damage);
  };
  links.read('all');
  answerAll();
  t.equal(links.codeOf('all'), 'checkpoint_corrupt');

  links.up.delete(N3);
  links.read('cut');
  answerAll();
  t.equal(links.codeOf('cut'), undefined, 'the read waits for the unreachable holder');
  links.tick(60_000);
  t.matchStrict(links.answers.get('cut'), { error: { code: /^not_member$/, message: /wrong checksum/ } });
});

for (const hasIt of [true, false]) {
  t.test(
    `a leaderless write is ${hasIt ? 'sent to' : 'kept from'} another holder by the write before it`,
    async (t) => {
      const links = established();
      const dot = { origin: 'n1~0123456789abcdef' as OriginId, seq: 7 };
      links.write('a');
      links.write('b');
      links.take();
      links.answer({ kind: 'put', created: true, revision: 1 as Revision, dot });
      links.answer(refusal('draining'));
      t.hasStrict(
        links.sent.map(({ body, to }) => [to, decodeRequest(body)]),
        [[N2, { options: { seen: { dots: [dot] } } }]],
      );
      links.take();
      const error = new KvorumError('dependencies_not_satisfied');
      links.answer(hasIt ? { kind: 'state', state: {} } : { kind: 'error', error });
      t.strictSame([links.take(), links.codeOf('b')], hasIt ? [['b>n2'], undefined] : [[], error.code]);
    },
  );
}

t.test('a slow first write delays the others only briefly', async (t) => {
  const links = new Links();
  for (const name of ['slow', 'b']) links.write(name);
  t.strictSame(links.take(), ['slow>n1']);
  links.tick(300);
  t.strictSame(links.take(), ['b>n1']);
});
