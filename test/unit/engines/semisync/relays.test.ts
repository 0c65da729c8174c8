import t from 'tap';
import type { LogIndex, ReplicaId, Term } from '../../../../src/base/brand.js';
import type { AppendRequest, SemisyncMessage } from '../../../../src/engines/semisync/messages.js';
import { Network } from './network.js';

const IDS = ['a1', 'a2', 'b1', 'b2', 'b3'];

/** `a1` leads. The first letter of an id is its region. `log` has every message that is delivered from now on. */
function led(writeQuorum: number, old: readonly string[] = []): { net: Network; log: SemisyncMessage[] } {
  const regions = { of: (id: string) => id.charAt(0), relays: (id: string) => !old.includes(id) };
  const net = new Network(IDS, 1, { regions, writeQuorum, promotion: 'manual' });
  net.run(4);
  const log: SemisyncMessage[] = [];
  const deliver = net.deliver.bind(net);
  net.deliver = (message) => {
    log.push(message);
    deliver(message);
  };
  return { net, log };
}

/** The sender and receiver of each append request with entries. */
function ways(log: readonly SemisyncMessage[]): string[] {
  const requests = log.filter((message): message is AppendRequest => message.type === 'appendRequest');
  return requests.filter(({ entries }) => entries.length > 0).map(({ from, to }) => `${from} ${to}`);
}

const isRejection = (message: SemisyncMessage): boolean => message.type === 'appendResponse' && message.rejected;

t.test(
  'entries go to one follower of another region, which passes them on; every follower counts by its own answer',
  async (t) => {
    const { log, net } = led(4);
    const before = net.member('a1').state.length;
    net.propose('a1');
    net.settle();
    t.strictSame(ways(log), ['a1 b1', 'a1 a2', 'b1 b2', 'b1 b3']);
    t.equal(net.member('a1').state.length, before + 1, 'committed with all four');
    for (let at = 0; at < 20; at++) net.propose('a1');
    net.run(10);
    t.notOk(log.some(isRejection), 'nothing overtakes them');
    t.strictSame([...new Set(ways(log).filter((way) => way.startsWith('a1')))].sort(), ['a1 a2', 'a1 b1']);
  },
);

t.test('when a relay fails, the others get everything directly, and no write is refused meanwhile', async (t) => {
  const { log, net } = led(3);
  const before = net.member('a1').state.length;
  net.crash('b1');
  net.propose('a1');
  net.settle();
  t.equal(net.member('a1').state.length, before, 'only a2 has it');
  while (!log.some(isRejection)) {
    net.tick('a1');
    net.persist('b2');
    net.persist('b3');
    net.deliverAll();
  }
  t.hasStrict(net.engine('a1').status().followers, [
    {},
    {},
    { peer: 'b2', state: 'probe' },
    { peer: 'b3', state: 'probe' },
  ]);
  t.equal(net.engine('a1').status().available, 4);
  net.propose('a1');
  net.settle();
  t.equal(net.member('a1').state.length, before + 2);
  log.length = 0;
  net.propose('a1');
  net.settle();
  t.strictSame(ways(log).sort(), ['a1 a2', 'a1 b1', 'a1 b2', 'a1 b3']);
});

t.test('a follower that cannot relay is sent everything directly', async (t) => {
  const { log, net } = led(1, ['b1']);
  net.propose('a1');
  net.settle();
  t.strictSame(ways(log).sort(), ['a1 a2', 'a1 b1', 'a1 b2', 'b2 b3']);
});

t.test(
  'a follower takes a relayed request only from its leader, through a member; a relay sends to members only',
  async (t) => {
    const { net } = led(1);
    const { lastIndex, term } = net.engine('b1');
    const position = { type: 'appendRequest', term, prevIndex: lastIndex, prevTerm: term, commit: lastIndex } as const;
    const [a1, a2, b1, b2, b3, x1] = [...IDS, 'x1'] as [
      ReplicaId,
      ReplicaId,
      ReplicaId,
      ReplicaId,
      ReplicaId,
      ReplicaId,
    ];
    net.deliver({ ...position, from: a1, to: b1, entries: [], relayTo: [x1, a1, b1, b3] });
    t.strictSame(
      net.wire.filter(({ type }) => type === 'appendRequest'),
      [{ ...position, from: b1, to: b3, entries: [], leader: a1 }],
    );
    net.settle();
    net.propose('a1');
    const sent = net.wire.find(({ to }) => to === b1) as AppendRequest;
    const request: AppendRequest = { ...position, from: b2, to: b1, leader: a1, entries: sent.entries };
    const refused: readonly Partial<AppendRequest>[] = [
      { from: x1 },
      { leader: a2 },
      { leader: b1 },
      { term: (term + 64) as Term },
      { term: (term - 1) as Term },
    ];
    for (const change of refused) {
      net.deliver({ ...request, ...change });
      t.strictSame([net.engine('b1').lastIndex, net.engine('b1').term], [lastIndex, term], JSON.stringify(change));
    }
    net.deliver(request);
    t.equal(net.engine('b1').lastIndex, (lastIndex + 1) as LogIndex);
  },
);
