import t from 'tap';
import { refuseFirstFrom } from '../../../src/api/first-user.js';
import { exactly } from '../../fixtures/patterns.js';

t.test('the first user is created on the machine of a replica, at whichever address it listens', async (t) => {
  const refused = { code: exactly('forbidden'), message: /on the machine of the replica/ };
  for (const [from, to] of [
    ['127.0.0.1', '127.0.0.1'],
    ['::ffff:127.0.0.1', '::ffff:127.0.0.1'],
    ['10.0.0.1', '10.0.0.1'],
    ['2001:db8::1', '2001:db8::1'],
  ]) {
    t.doesNotThrow(() => refuseFirstFrom(from, to, true), `${from} to ${to}`);
  }
  t.throws(() => refuseFirstFrom('10.0.0.9', '10.0.0.1', true), refused);
  t.doesNotThrow(() => refuseFirstFrom('10.0.0.9', '10.0.0.1', false), 'there are users: roles decide');
});
