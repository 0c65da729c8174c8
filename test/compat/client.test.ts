import t from 'tap';
import { LAST_RELEASE } from './build.js';
import { RELEASE_MS, testReleasedClient, type Exception } from './released-clients.js';

/** The tests of LAST_RELEASE that no longer apply. The list begins empty with each release. */
const EXCEPTIONS: readonly Exception[] = [
  {
    file: 'unit/client/lock-timing',
    tests: ['registering again deletes nothing, however late the answer is'],
    reason: 'It has a replica of 0.9, which refuses a lease until it has learned the feature level.',
  },
];

t.setTimeout(RELEASE_MS);
t.test('the client tests of the last release', { timeout: RELEASE_MS }, (t) =>
  testReleasedClient(t, LAST_RELEASE, EXCEPTIONS),
);
