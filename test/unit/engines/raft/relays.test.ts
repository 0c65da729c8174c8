import t from 'tap';
import type { LogIndex, ReplicaId, Term } from '../../../../src/base/brand.js';
import type { AppendRequest, RaftMessage } from '../../../../src/engines/raft/messages.js';
import { Network } from './network.js';

const IDS = ['a1', 'a2', 'b1', 'b2', 'b3'];

/** `a1` leads. The first letter of an id is its region. */
function led(seed: number, old: readonly string[] = []): Network {
  const regions = { of: (id: string) => id.charAt(0), relays: (id: string) => !old.includes(id) };
  const net = new Network(IDS, seed, { regions });
  net.elect('a1');
  net.run(4);
  net.recording = true;
  net.log.length = 0;
  return net;
}

/** The sender and receiver of each append request with entries. */
function ways(log: readonly RaftMessage[]): string[] {
  const requests = log.filter((message): message is AppendRequest => message.type === 'appendRequest');
  return requests.filter(({ entries }) => entries.length > 0).map(({ from, to }) => `${from} ${to}`);
}

function lastIndexes(net: Network): number[] {
  return IDS.map((id) => net.raft(id).lastIndex);
}

t.test('entries go to one follower of another region, which passes them on; the answers go to the leader', (t) => {
  const net = led(1);
  const last = net.raft('a1').lastIndex;
  net.propose('a1');
  net.settle();
  t.strictSame(ways(net.log), ['a1 b1', 'a1 a2', 'b1 b2', 'b1 b3']);
  t.strictSame(
    lastIndexes(net),
    IDS.map(() => last + 1),
  );
  const answers = net.log.filter(({ type }) => type === 'appendResponse');
  t.ok(answers.length === 4 && answers.every(({ to }) => to === 'a1'));
  for (let at = 0; at < 20; at++) net.propose('a1');
  net.run(10);
  t.notOk(
    net.log.some((message) => message.type === 'appendResponse' && message.rejected),
    'nothing overtakes them',
  );
  t.strictSame([...new Set(ways(net.log).filter((way) => way.startsWith('a1')))].sort(), ['a1 a2', 'a1 b1']);
  t.end();
});

t.test('a relay that fails costs a rejection; then everything is sent directly', (t) => {
  const net = led(2);
  net.lost = ({ from, type }) => from === 'b1' && type === 'appendRequest';
  net.propose('a1');
  net.settle();
  t.not(net.raft('b2').lastIndex, net.raft('a1').lastIndex);
  net.run(6);
  t.equal(new Set(lastIndexes(net)).size, 1);
  t.equal(net.log.filter((message) => message.type === 'appendResponse' && message.rejected).length, 2, 'of b2 and b3');
  net.log.length = 0;
  net.propose('a1');
  net.settle();
  t.strictSame(ways(net.log).sort(), ['a1 a2', 'a1 b1', 'a1 b2', 'a1 b3']);
  t.end();
});

t.test('a silent follower is no relay, and one that cannot relay takes no part', (t) => {
  const net = led(3, ['b3']);
  net.lost = ({ from }) => from === 'b1';
  net.run(8);
  net.log.length = 0;
  net.propose('a1');
  net.run(1);
  t.strictSame(
    ways(net.log)
      .filter((way) => /b[23]$/.test(way))
      .sort(),
    ['a1 b2', 'a1 b3'],
  );
  t.end();
});

t.test('only the leader that a follower knows speaks through others, and only through members', (t) => {
  const net = led(4);
  const { lastIndex, term } = net.raft('b1');
  const request: AppendRequest = {
    type: 'appendRequest',
    from: 'b2' as ReplicaId,
    to: 'b1' as ReplicaId,
    leader: 'a1' as ReplicaId,
    term,
    prevIndex: lastIndex,
    prevTerm: term,
    commit: lastIndex,
    entries: [{ index: (lastIndex + 1) as LogIndex, term, kind: 'commands', payload: new Uint8Array(1) }],
  };
  const refused: readonly Partial<AppendRequest>[] = [
    { from: 'x1' as ReplicaId },
    { leader: 'a2' as ReplicaId },
    { leader: 'b1' as ReplicaId },
    { term: (term + 1) as Term },
    { term: (term - 1) as Term },
  ];
  for (const change of refused) {
    net.deliver({ ...request, ...change });
    t.strictSame([net.raft('b1').lastIndex, net.raft('b1').term], [lastIndex, term], JSON.stringify(change));
  }
  t.notOk(
    net.log.some(({ from, type }) => from === 'b1' && type === 'appendResponse'),
    'nor are they answered',
  );
  net.deliver(request);
  t.equal(net.raft('b1').lastIndex, lastIndex + 1);
  t.end();
});

t.test('a relay passes on what comes from its leader, and to members only', (t) => {
  const net = led(5);
  const { lastIndex, term } = net.raft('b1');
  const relayTo = ['x1', 'a1', 'b1', 'b3'] as ReplicaId[];
  const position = { term, prevIndex: lastIndex, prevTerm: term, commit: lastIndex, entries: [] };
  net.deliver({ type: 'appendRequest', from: 'a1' as ReplicaId, to: 'b1' as ReplicaId, ...position, relayTo });
  const passed = net.log.filter((message): message is AppendRequest => message.type === 'appendRequest');
  t.strictSame(
    passed.map(({ from, leader, relayTo, to }) => ({ from, leader, relayTo, to })),
    [{ from: 'b1', leader: 'a1', relayTo: undefined, to: 'b3' }],
  );
  t.end();
});
