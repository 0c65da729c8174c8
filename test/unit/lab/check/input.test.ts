import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { checkCausal } from '../../../../src/lab/check/causal/check.js';
import { checkVersions } from '../../../../src/lab/check/causal/versions.js';
import { checkLinearizable } from '../../../../src/lab/check/check.js';
import { createModel, MODEL_NAMES } from '../../../../src/lab/check/model.js';
import { readHistory } from '../../../../src/cli/commands/check-input.js';
import { exactly } from '../../../fixtures/patterns.js';
import { projectRoot } from '../../../fixtures/project-root.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { parseHistory } from './fixtures.js';

const HISTORY = readFileSync(join(projectRoot(), 'test/fixtures/histories/bad-stale-read.ndjson'), 'utf8');
const KINDS = createModel('kv').kinds;

t.test('a history as editors, PowerShell and spreadsheets save it', async (t) => {
  const expected = parseHistory(HISTORY);
  const utf16 = Buffer.from(`\ufeff${HISTORY}`, 'utf16le');
  const quoted = HISTORY.replaceAll(/"(call|return|ok)":\s*(\w+)/g, '"$1":"$2"');
  const forms: Readonly<Record<string, string | Buffer>> = {
    'UTF-8 with a mark': `\ufeff${HISTORY}`,
    'UTF-16': utf16,
    'UTF-16, big endian': Buffer.from(utf16).swap16(),
    'Windows line ends': HISTORY.replaceAll('\n', '\r\n'),
    'old Mac line ends': HISTORY.replaceAll('\n', '\r'),
    'numbers in quotes': quoted,
    capitals: HISTORY.replaceAll('"put"', '"PUT"').replaceAll('"get"', '"Get"'),
  };
  const dir = testDirectory(t);
  for (const [form, bytes] of Object.entries(forms)) {
    const file = join(dir, 'history.ndjson');
    writeFileSync(file, bytes);
    t.strictSame(await readHistory(file, 'h', KINDS, false), expected, form);
  }
  t.not(quoted, HISTORY);
  const packed = join(dir, 'history.ndjson.gz');
  writeFileSync(packed, gzipSync(HISTORY));
  await t.rejects(readHistory(packed, 'h', KINDS, false), {
    message: exactly('h is packed: zcat FILE | kvorum check -'),
  });
  const latin = join(dir, 'latin1.ndjson');
  writeFileSync(latin, HISTORY.replace('"x"', '"\u00fc"'), 'latin1');
  await t.rejects(readHistory(latin, 'h', KINDS, false), { message: /^h:1: the line is not UTF-8; save the file as/ });
  writeFileSync(latin, utf16.subarray(2));
  await t.rejects(readHistory(latin, 'h', KINDS, false), { message: /^h:1: the line has zero bytes, as UTF-16/ });
});

t.test('no model takes neighbours of nanoseconds since 1970 for concurrent', async (t) => {
  const at = (ns: bigint): string => String(1_734_557_600_123_456_789n + ns);
  const line = (client: string, op: string, value: string, from: bigint, version = 'null'): string =>
    `{"client":${client},"op":"${op}","key":"x","value":"${value}","version":${version},"call":${at(from)},"return":${at(from + 45n)},"ok":true}`;
  const stale = [line('1', 'put', '1', 0n), line('1', 'put', '2', 90n), line('1', 'get', '1', 180n)].join('\n');
  for (const name of MODEL_NAMES) {
    t.equal(checkLinearizable(parseHistory(stale), createModel(name)).verdict, 'violation', name);
  }
  t.equal(checkCausal(parseHistory(stale, 'h', true)).verdict, 'violation', 'causal');
  const [newer, older] = ['[9007199254740993,"n1"]', '[9007199254740992,"n1"]'];
  const versions = [line('1', 'put', '2', 0n, newer), line('1', 'get', '1', 90n, older)].join('\n');
  t.hasStrict(checkVersions(parseHistory(versions, 'h', true)), {
    verdict: 'violation',
    violation: { sentences: [`[1] wrote version ${newer}.`, `Later in the same session [2] read version ${older}.`] },
  });
  const clients = ['9007199254740992', '9007199254740993'].map((client) => line(client, 'put', client, 0n));
  t.equal(parseHistory(clients.join('\n')).length, 2, 'two clients');
});
