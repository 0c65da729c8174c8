import { FLUSHING } from '../directed.js';
import type { Mutant } from '../mutant.js';

function mutant(
  name: string,
  title: string,
  by: readonly string[],
  ...[file, find, replace]: readonly [string, string, string]
): Mutant {
  return { name, title, rule: 'none', mixed: true, by, edits: [{ file: `src/${file}.js`, find, replace }] };
}

/** Bugs in connections to the Redis port. */
export const REDIS_MUTANTS: readonly Mutant[] = [
  mutant(
    'read-overtakes-pipelined-write',
    'a read starts although writes of its connection are pending',
    ['pipeline-order'],
    'api/resp/data-commands',
    'if (pendingWrites > 0)',
    'if (false)',
  ),
  {
    ...mutant(
      'transaction-flushes-one-partition',
      'a transaction with FLUSHDB and a key runs in the partition of that key',
      ['flush-removes'],
      'replica/routing/partitioned/keyspace',
      'if (aboutAll !== null)',
      'if (false)',
    ),
    plan: FLUSHING,
  },
  {
    ...mutant(
      'script-flushes-one-partition',
      'a script runs FLUSHDB in one of several partitions',
      ['flush-removes'],
      'commands/script-server',
      'spec.coversShard === true && !host.seesAllKeys',
      'false',
    ),
    plan: FLUSHING,
  },
  mutant(
    'order-stays-local',
    'CLIENT KILL and PAUSE reach only the replica that gets them',
    ['client-order'],
    'replica/client-orders',
    'const ids = [self, ...',
    'const ids = [self]; void [...',
  ),
  mutant(
    'exec-ignores-watch',
    'EXEC trusts what its replica has applied, and logs no guards for the watched keys',
    ['transaction-atomic'],
    'api/resp/commands/transactions',
    '...(guards.length > 0 && { guards }),',
    '',
  ),
  mutant(
    'pop-for-closed-connection',
    'a blocked pop stays in its queue after its client has left, and takes an element',
    ['queue-wakes', 'queue-keeps'],
    'api/resp/blocking-call',
    "this.#call?.interrupt({ kind: 'abandoned' });",
    '',
  ),
  mutant(
    'flush-misses-partition',
    'FLUSHDB is not sent to the last partition',
    ['flush-removes'],
    'replica/routing/partitioned/command-parts',
    '{ length: partitions }',
    '{ length: partitions - 1 }',
  ),
  mutant(
    'unwritten-database-is-default',
    'a connection that selects an unwritten database works in database 0',
    ['database-apart', 'database-keeps'],
    'api/resp/connection',
    'this.keyspace = keyspace;',
    'this.keyspace = keyspace.unwritten?.like ?? keyspace;',
  ),
  mutant(
    'subscribe-confirmed-early',
    'SUBSCRIBE is answered before the other replicas know the subscription',
    ['pubsub-delivery'],
    'api/resp/connection',
    'this.#isAnnouncementDue = true;',
    '',
  ),
  mutant(
    'published-batch-reversed',
    'the messages of one turn are sent to a peer in reverse order',
    ['pubsub-order'],
    'replica/streams/pubsub/transport',
    'lane.envelopes.push(',
    'lane.envelopes.unshift(',
  ),
  mutant(
    'failed-reply-drops-pipeline',
    'the received requests of a client are dropped when a reply to it cannot be written',
    ['closed-pipeline-runs'],
    'api/resp/connection',
    "socket.on('error', () => this.#onSocketError());",
    "socket.on('error', () => this.destroy());",
  ),
  mutant(
    'moved-copy-doubles-messages',
    "a copy that a move has made sends a script's messages under its local group name",
    ['script-message-once'],
    'replica/groups/ordered/parts',
    'group: sharedGroupId(group),',
    'group,',
  ),
  mutant(
    'script-time-of-its-entry',
    "a script's TIME is the timestamp of its entry",
    ['script-time-order', 'told-time-order'],
    'commands/script-time',
    'this.#clock?.read(nowMs, afterUs)',
    'nowMs * 1000',
  ),
  {
    name: 'delayed-pop-for-closed-connection',
    title: 'a pop whose check is delayed takes an element that is pushed after its client has left',
    rule: 'none',
    test: 'test/unit/api/resp/closing-client.test.ts',
    edits: [
      { file: 'src/api/resp/blocking-call.js', find: 'request.spec.writes === true', replace: 'request === null' },
    ],
  },
  {
    name: 'script-ignores-told-time',
    title: "a script's TIME may be earlier than one that its connection was told",
    rule: 'none',
    test: 'test/unit/host/script-time.test.ts',
    edits: [{ file: 'src/commands/script-time.js', find: 'toldUs ?? 0', replace: '0' }],
  },
  {
    name: 'script-time-not-logged',
    title: "a new leader does not know the TIME of its predecessor's last script",
    rule: 'none',
    test: 'test/unit/host/script-time.test.ts',
    edits: [
      { file: 'src/state-machine/state-machine.js', find: 'scriptTimeUs > state.scriptTimeUs', replace: 'false' },
    ],
  },
  {
    name: 'backlog-never-sent',
    title: 'the messages that a failed leader has not sent are lost',
    rule: 'none',
    test: 'test/unit/host/script-messages.test.ts',
    edits: [{ file: 'src/replica/groups/execution/publisher.js', find: 'term === this.#appliedTerm', replace: 'true' }],
  },
  mutant(
    'committed-message-doubled',
    "the copies of a script's message that are sent after a change of leader are delivered too",
    ['script-message-once'],
    'replica/streams/pubsub/delivered',
    'order <= 0 && timeMs <= last.timeMs',
    'false',
  ),
  mutant(
    'caller-publishes-for-script',
    "the caller's replica publishes a script's messages when it has the result",
    ['script-message-order'],
    'replica/groups/execution/slice',
    'this.#logsMessages = logsMessages;',
    'this.#logsMessages = false;',
  ),
  {
    name: 'forwarded-without-position',
    title: "a connection's requests for a leaderless partition go to any holder, without what the connection has seen",
    rule: 'none',
    plan: 'test/regressions/forwarded-without-position.json',
    by: ['pipeline-order', 'pipeline-monotonic'],
    edits: [{ file: 'src/api/resp/placed-session.js', find: 'this.hasForwarded && marks.size > 0', replace: 'false' }],
  },
  {
    name: 'counted-page-unbounded',
    title: 'MEMORY USAGE with SAMPLES 0 holds 256 records at a time, whatever their size',
    rule: 'none',
    test: 'test/unit/api/resp/commands/collections.test.ts',
    edits: [{ file: 'src/commands/memory-usage.js', find: 'maxBytes: LIMITS.scanBytes', replace: '' }],
  },
];
