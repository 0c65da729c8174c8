import t from 'tap';
import { LAST_RELEASE } from './build.js';
import { RELEASE_MS, testReleasedClient } from './released-clients.js';

t.setTimeout(RELEASE_MS);
t.test('the client tests of the last release', { timeout: RELEASE_MS }, (t) => testReleasedClient(t, LAST_RELEASE, []));
