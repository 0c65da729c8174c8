import { Buffer } from 'node:buffer';
import t from 'tap';
import { LIMITS } from '../../../src/base/limits.js';
import { bytesMember } from '../../../src/client/bytes.js';

t.test('a value of any content up to the default limit fits the body of a request', async (t) => {
  for (const bytes of [LIMITS.requestBytes / 8, LIMITS.valueBytes]) {
    const body = JSON.stringify(bytesMember('value', Buffer.alloc(bytes)));
    t.ok(body.length < LIMITS.requestBytes, `${bytes} zero bytes`);
  }
});
