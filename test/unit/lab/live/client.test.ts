import t from 'tap';
import { RecordingClient } from '../../../../src/lab/live/client.js';
import type { History } from '../../../../src/lab/live/history.js';
import type { Send } from '../../../../src/lab/live/requests.js';

t.test('a new session takes no token from the one before it, not even from a late reply', async (t) => {
  const sent: unknown[] = [];
  const send: Send = async (_replica, { session }) => ({
    error: null,
    body: {},
    session: `token ${sent.push(session)}`,
  });
  const history = { invoke: () => () => ({}) } as unknown as History;
  const client = new RecordingClient('n1', 'lww', send);
  await client.get(history, 'n1', 'k');
  const late = client.get(history, 'n1', 'k');
  client.beginSession();
  await late;
  await client.get(history, 'n1', 'k');
  await client.get(history, 'n1', 'k');
  t.strictSame(sent, [null, 'token 1', null, 'token 3']);
});
