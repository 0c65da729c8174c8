import t from 'tap';
import { RELEASE_MS, testReleasedClient } from './released-clients.js';

t.setTimeout(RELEASE_MS);
t.test('the client tests of 0.7', { timeout: RELEASE_MS }, (t) =>
  testReleasedClient(t, '088b8f38', [
    {
      file: 'unit/client/lock-timing',
      reason:
        'It implements the internal LockStore, which has gained `lease` and `renew`. The file of 0.8 runs each of its scenarios, also without them.',
    },
    {
      file: 'unit/client/lock',
      tests: ['a lock is renewed, and its loss is noticed'],
      reason:
        'It waits for a renewal as the event of a watch. 0.8 has released renewals that take no revision, and programs may rely on that. Its version of this test runs.',
    },
    {
      file: 'unit/client/failover',
      tests: ['when the time is over, the error is the truth'],
      reason:
        'It moves the deadlines of calls by replacing `performance.now`, which pins that fake timers reach the client. The version of 0.8 runs.',
    },
  ]),
);
