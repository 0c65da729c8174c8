import { MOVE, streaming, TRANSFER } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const READ_ORDER_TEST = 'test/unit/api/resp/read-order.test.ts';

/** Bugs in the order of one connection's commands. */
export const ORDER_MUTANTS: readonly Mutant[] = [
  {
    name: 'arrival-overtakes-forwarded-writes',
    title: 'a partition that has moved here serves while forwarded writes are in flight',
    rule: 'none',
    plan: streaming([MOVE, MOVE, MOVE]),
    by: ['pipeline-order'],
    edits: [edit('replica/routing/route/group-route', 'if (!remote.isUsed)', 'if (this.#isArriving)')],
  },
  {
    name: 'reads-served-on-arrival',
    title: 'a pipelined read is served as soon as it is answered, also before an earlier one',
    rule: 'none',
    plan: streaming([MOVE, TRANSFER, 'split']),
    by: ['pipeline-monotonic'],
    edits: [
      edit('api/resp/read-order', 'const isFirst = ', 'return connection.serve(slot, reader, reply); const isFirst = '),
    ],
  },
  {
    name: 'read-below-floor',
    title: 'a fetched answer is served although an earlier read has seen a newer state',
    rule: 'none',
    test: READ_ORDER_TEST,
    edits: [edit('api/resp/read-order', '!this.#floor.admits(reader, moment)', 'false')],
  },
  {
    name: 'read-postponed-behind-write',
    title: 'a heavy read is postponed although a write follows it',
    rule: 'none',
    test: READ_ORDER_TEST,
    edits: [edit('api/resp/read-order', 'if (this.#isPinned(slot))', 'if (false)')],
  },
  {
    name: 'promotion-without-drain',
    title: 'a planned promotion deposes a leader that has writes in flight',
    rule: 'none',
    test: 'test/sim/streams.test.ts',
    edits: [edit('replica/groups/semisync/member', 'this.drainer.drain(leader, onEnd)', 'onEnd()')],
  },
];
