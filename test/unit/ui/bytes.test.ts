import t from 'tap';
import {
  escape,
  fromJson,
  parse,
  percentEncode,
  preview,
  toBase64,
  unescape,
  write,
} from '../../../src/ui/views/keys/bytes.js';
import * as fc from '../../fixtures/fast-check.js';

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const PIECES = ['\\', 'x', '4', 'f', '\r\n', '\n', '\t', '\ufeff', '\u202e', 'é', '😀', ' '].map(utf8);
const BYTES = fc
  .array(fc.oneof(fc.uint8Array({ maxLength: 3 }), fc.constantFrom(...PIECES)))
  .map((pieces) => Uint8Array.from(pieces.flatMap((piece) => [...piece])));

t.test('every notation gives back the bytes that it was written from', async (t) => {
  const holds = fc.property(BYTES, fc.constantFrom('text', 'escaped', 'hex'), (bytes, notation) => {
    const text = write(bytes, notation);
    if (text === null) return notation === 'text';
    // A text area turns carriage returns into line feeds.
    return Buffer.from(bytes).equals(parse(text.replaceAll(/\r\n?/g, '\n'), notation) ?? Buffer.from('invalid'));
  });
  t.doesNotThrow(() => fc.assert(holds, { seed: 1, numRuns: 1000 }));
});

t.test('hidden characters and invalid bytes become visible', async (t) => {
  t.equal(escape(utf8('é 😀 <b>')), 'é 😀 <b>');
  t.equal(escape(utf8('a\\b\n\u202e\u200b')), 'a\\\\b\\x0a\\xe2\\x80\\xae\\xe2\\x80\\x8b');
  t.equal(escape(Uint8Array.of(0xc3, 0x28, 0xff, 0xe2, 0x82)), '\\xc3(\\xff\\xe2\\x82');
  t.strictSame(
    unescape('C:\\dir\\x4'),
    utf8('C:\\dir\\x4'),
    'a backslash without an escape sequence stands for itself',
  );
  t.equal(preview(utf8(`a${'é'.repeat(200)}`)), `a${'é'.repeat(79)}…`);
});

t.test('invalid hex is refused', async (t) => {
  t.strictSame([parse('0', 'hex'), parse('0g', 'hex'), parse('00 Ff\n', 'hex')], [null, null, Uint8Array.of(0, 255)]);
});

t.test('bytes reach the API unchanged', async (t) => {
  t.equal(percentEncode(utf8('a/+.%é')), 'a%2f%2b%2e%25%c3%a9');
  t.strictSame(fromJson(null, toBase64(Uint8Array.of(0, 128, 255))), Uint8Array.of(0, 128, 255));
});
