import t from 'tap';
import { LAST_RELEASE } from './build.js';
import { RELEASE_MS, testReleasedClient, type Exception } from './released-clients.js';

const EXCEPTIONS: readonly Exception[] = [
  { file: 'unit/client/event-stream', reason: 'It tests an internal parser, which a library has replaced.' },
  {
    file: 'unit/client/leases',
    reason: 'It imports internal modules that have moved, and expects repeated fencing tokens.',
  },
  {
    file: 'unit/client/lock',
    reason: 'It imports internal modules that have moved. The present file differs only in those paths.',
  },
  { file: 'unit/client/lock-timing', reason: 'Half of its scenarios have replicas before 0.9.' },
  {
    file: 'unit/client/ranges',
    tests: [
      'a walk that runs out of time continues at its cursor',
      'a client with a key prefix sees only its own keys',
    ],
    reason: 'They fill their keyspace with an mput across partitions, which the changelog names as breaking.',
  },
  {
    file: 'unit/client/watch',
    tests: [
      'a watch with state is not left to replicas that ignore it',
      'where replicas do not name the partitions, a watch is halved until they serve it',
    ],
    reason: 'They have replicas before 0.9.',
  },
];

t.setTimeout(RELEASE_MS);
t.test('the client tests of the last release', { timeout: RELEASE_MS }, (t) =>
  testReleasedClient(t, LAST_RELEASE, EXCEPTIONS),
);
