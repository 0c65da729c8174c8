import t from 'tap';
import { RELEASE_MS, testReleasedClient } from './released-clients.js';

t.setTimeout(RELEASE_MS);
t.test('the client tests of 0.8', { timeout: RELEASE_MS }, (t) => testReleasedClient(t, '777a6918', []));
