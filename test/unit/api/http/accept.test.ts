import t from 'tap';
import { preferredForm } from '../../../../src/api/http/format/accept.js';

t.test('Accept selects by quality, then by exactness, then JSON', async (t) => {
  for (const [accept, form] of [
    [undefined, 'json'],
    ['', 'json'],
    ['image/png', 'json'],
    ['text/plain', 'text'],
    ['Text/Plain; charset=UTF-8', 'text'],
    ['text/plain; charset=ISO-8859-1', 'text'],
    ['application/octet-stream;charset=utf-8', 'bytes'],
    ['application/json; version="1,2"; q=0.5, text/plain;charset=utf8;q=0.6', 'text'],
    ['text/*', 'text'],
    ['application/*', 'json'],
    ['*/*, application/octet-stream', 'bytes'],
    ['application/json;q=0.5, text/plain', 'text'],
    ['application/json;q=0, */*', 'bytes'],
    ['text/plain, application/json, application/*+json, */*', 'json'],
    ['text/plain, application/octet-stream', 'bytes'],
    ['text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2', 'json'],
    ['"\u0001;;=,', 'json'],
  ] as const) {
    t.equal(preferredForm(accept), form, String(accept));
  }
});
