import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { textLines } from '../../../../src/base/text-lines.js';
import type { BackupItem } from '../../../../src/transfer/backup/format/items.js';
import { lineOf, readLine, type ExportedItem } from '../../../../src/transfer/shared/json/json-lines.js';
import { exactly } from '../../../fixtures/patterns.js';

async function read(file: Buffer, pieceBytes = 7): Promise<ExportedItem[]> {
  async function* pieces(): AsyncGenerator<Buffer> {
    for (let at = 0; at < file.length; at += pieceBytes) yield file.subarray(at, at + pieceBytes);
  }
  const all: ExportedItem[] = [];
  for await (const line of textLines(pieces(), 'f')) {
    const item = readLine(line, 'f');
    if (item !== null) all.push(item);
  }
  return all;
}

function plain({ item: { key, values }, keyspace }: ExportedItem): unknown {
  const shown = values.map(({ expiresAtMs, source }) => [Buffer.from(source).toString('latin1'), expiresAtMs]);
  return { keyspace, key, values: shown };
}

function randomItem(prng: Prng): BackupItem {
  const texts = ['a', 'ü', '\n', '"', '\u2028', '😀', '\\', ' '];
  const bytes = (): Buffer => {
    if (prng.between(0, 3) === 0) return Buffer.from([0xff, prng.between(0, 255)]);
    return Buffer.from(Array.from({ length: prng.between(1, 6) }, () => texts[prng.between(0, 7)]).join(''));
  };
  const expiresAtMs = prng.between(0, 1) === 0 ? null : 1_900_000_000_000;
  const values = Array.from({ length: prng.between(1, 2) }, () => {
    const source = bytes();
    return { source, start: 0, end: source.length, expiresAtMs };
  });
  return { key: bytes().toString('latin1'), revision: 3, values };
}

t.test('what is exported is imported, however the file was saved since', async (t) => {
  for (let seed = 1; seed <= 100; seed++) {
    const prng = createPrng(seed);
    const items = Array.from({ length: 5 }, () => ({ keyspace: 'k', item: randomItem(prng) }));
    const text = items.map(({ item, keyspace }) => lineOf(keyspace, item)).join('');
    const end = ['\n', '\r\n', '\r'][prng.between(0, 2)] ?? '';
    const saved = text.replaceAll('\n', end + (prng.between(0, 1) === 0 ? '' : end));
    const whole = prng.between(0, 1) === 0 ? saved : saved.trimEnd();
    const bom = prng.between(0, 1) === 0 ? '' : '\ufeff';
    const utf16 = prng.between(0, 1) === 0 && bom !== '';
    const bytes = Buffer.from(bom + whole, utf16 ? 'utf16le' : 'utf8');
    const file = utf16 && prng.between(0, 1) === 0 ? Buffer.from(bytes).swap16() : bytes;
    t.strictSame((await read(file, prng.between(1, 50))).map(plain), items.map(plain), `seed ${seed}`);
  }
});

t.test('what is wrong is named with its line', async (t) => {
  const wrong: [string, RegExp][] = [
    ['[{"key":"a","value":"1"},', /f:2 begins a JSON array/],
    ['{"key":"a","value":"1"},', /f:2 ends with a comma/],
    ['key,value', /f:2 is not JSON/],
    ['"a"', /f:2 is the string 'a', and not an object/],
    ['{"value":"1"}', /f:2 has no "key", nor "key_base64"/],
    ['{"key":"a"}', /f:2 has no "value"/],
    ['{"key":"","value":"1"}', /f:2 has an empty key/],
    ['{"key":"a","value":1}', /f:2 has the number 1 as "value": write it as a string/],
    ['{"key":"a","value":"1","value_base64":"MQ=="}', /f:2 has both/],
    ['{"key":"a","value_base64":"!"}', /f:2 .* not base64/],
    ['{"key":"a","value":"1","ttl":60}', /f:2 has "ttl".*expires_at_ms/],
    ['{"key":"a","value":"1","expires_at_ms":"soon"}', /f:2 .*milliseconds since 1970/],
    ['{"key":"a","value":"\\ud800"}', /f:2 has half of a surrogate pair/],
  ];
  for (const [line, message] of wrong) {
    const file = Buffer.from(`{"key":"x","value":"y"}\r\n${line}\r\n`);
    await t.rejects(read(file), { code: exactly('usage'), message }, line);
  }
  await t.rejects(read(Buffer.from([0x7b, 0x0a, 0xe9, 0x0a])), /f:1 is not JSON/);
  await t.rejects(read(Buffer.from('{"key":"é","value":"1"}', 'latin1')), /f:1: the line is not UTF-8/);
  await t.rejects(read(Buffer.from('{"key":"a","value":"1"}', 'utf16le')), /f:1: the line has zero bytes, as UTF-16/);
  await t.rejects(read(Buffer.from('\ufeff{"key":"a"}', 'utf16le').subarray(0, -1)), /f begins as UTF-16, but is not/);
});
