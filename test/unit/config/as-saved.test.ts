import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { ConfigError } from '../../../src/config/errors.js';
import { loadTopology, type LoadRequest } from '../../../src/config/load.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const TEXT = readFileSync('configs/local.yaml', 'utf8');
const SMALL = 'cluster: demo\nreplicas: [{ id: n1, peer: 127.0.0.1:7101 }]\n';

/** `line: message` of everything that is wrong. */
function errors(request: LoadRequest): readonly string[] {
  try {
    loadTopology(request);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.diagnostics.map(({ at, message }) => `${at.kind === 'file' ? at.line : at.kind}: ${message}`);
  }
}

t.test('files as editors and shells save them', async (t) => {
  const { file: _file, ...expected } = loadTopology({ text: TEXT }).topology;
  const utf16 = Buffer.from(`\ufeff${TEXT}`, 'utf16le');
  const forms: Readonly<Record<string, string | Buffer>> = {
    'UTF-8 with a mark': `\ufeff${TEXT}`,
    'UTF-16': utf16,
    'UTF-16, big endian': Buffer.from(utf16).swap16(),
    'Latin-1 in a comment': Buffer.concat([Buffer.from('# Zürich\n', 'latin1'), Buffer.from(TEXT)]),
    'Windows line ends': TEXT.replaceAll('\n', '\r\n'),
    'old Mac line ends': TEXT.replaceAll('\n', '\r'),
  };
  for (const [form, bytes] of Object.entries(forms)) {
    const file = join(testDirectory(t), 'a.yaml');
    writeFileSync(file, bytes);
    const { file: _name, ...topology } = loadTopology({ file }).topology;
    t.strictSame(topology, expected, form);
  }
});

t.test('a value in another encoding is refused, and not misread', async (t) => {
  const file = join(testDirectory(t), 'a.yaml');
  for (const value of ['/srv/zürich', '"/srv/zürich"']) {
    writeFileSync(file, `${SMALL}dataDir: ${value}\n`, 'latin1');
    t.strictSame(errors({ file }), ['3: this text is not UTF-8; save the file as UTF-8']);
  }
  for (const text of [SMALL, TEXT]) {
    writeFileSync(file, text, 'utf16le');
    t.matchStrict(
      errors({ file }).join('\n'),
      /^\d+: this text has zero bytes, as UTF-16 without a byte-order mark .*$/,
    );
  }
});

t.test('text copied from elsewhere: one error, which names the cause', async (t) => {
  const cases: readonly (readonly [string, RegExp])[] = [
    [TEXT.replace(/^cluster: /m, 'cluster:\u00a0'), /^\d+: here is a no-break space \(U\+00A0\), as web pages have it/],
    [TEXT.replaceAll(/^( +)- /gm, '\u00a0\u00a0- '), /^\d+: here is a no-break space .* \(also on \d more lines\)$/],
    [SMALL.replace('{ id: n1', '{ id:\u3000n1'), /^2: here is an ideographic space/],
    [SMALL.replace('demo', '\u201cdemo\u201d'), /^1: here is the quote \u201c, which is an ordinary character in YAML/],
    [SMALL.replace('demo', '\u201edemo\u201c'), /^1: here is the quote \u201e/],
    [SMALL.replace('demo', 'de\u200bmo'), /^1: here is an invisible character \(U\+200B\), .*: remove it$/],
    [SMALL.replace('cluster:', 'cluster\uff1a'), /^1: here is \uff1a: write :$/],
    [TEXT.replaceAll(/^( +)- /gm, '$1\u2022 '), /^\d+: here is \u2022: write - \(also on \d more lines\)$/],
    [SMALL.replace('cluster: ', 'cluster:'), /^1: here is cluster: without a space behind the colon/],
    [SMALL.replace('id: ', 'id:'), /^2: here is id: without a space behind the colon/],
    [`\`\`\`yaml\n${TEXT}\`\`\`\n`, /^1: here is a line of Markdown: remove it \(also on 1 more line\)$/],
    [
      `<<<<<<< HEAD\n${SMALL}=======\n${SMALL}>>>>>>> other\n`,
      /^1: here is a mark of a merge conflict: keep one of its sides \(also on 2 more lines\)$/,
    ],
  ];
  for (const [text, message] of cases) {
    const found = errors({ text });
    t.equal(found.length, 1, text.slice(0, 40));
    t.matchStrict(found[0], message);
  }
  const json = errors({ text: '{"cluster":"demo","replicas":[],"nobody":1}' });
  t.notMatch(json.join(), /without a space/, 'JSON needs none');
  const legal = `# \u201cquoted\u201d\u00a0comment\n${SMALL}dataDir: "/srv/\u201ca\u201d b\u00a0c" # \u00a0\n`;
  t.strictSame(errors({ text: legal }), [], 'where they mean themselves they are left alone');
  t.ok(errors({ text: 'a: b: c\n'.repeat(300) }).length <= 5, 'consequences are not listed');
});

t.test('the data directory means the same from a file, the environment and a flag', async (t) => {
  const dir = testDirectory(t, { file: 'x' });
  mkdirSync(join(dir, 'folder'));
  const env = { HOME: join(dir, 'home') };
  const all = (written: string): readonly LoadRequest[] => [
    { text: `${SMALL}dataDir: ${JSON.stringify(written)}\n`, env, workingDir: dir },
    { text: SMALL, env: { ...env, KVORUM_DATA_DIR: written }, workingDir: dir },
    { text: SMALL, env, flags: { dataDir: written }, workingDir: dir },
  ];
  const read: Readonly<Record<string, string>> = {
    'data/a': join(dir, 'data/a'),
    '~/kvorum data': join(dir, 'home/kvorum data'),
    '~': join(dir, 'home'),
    '$HOME/data': join(dir, 'home/data'),
    '${HOME}/data': join(dir, 'home/data'),
    '"/x/y"': '/x/y',
    "'~/y'": join(dir, 'home/y'),
    '/srv/a$b~c': '/srv/a$b~c',
    './~backup': join(dir, '~backup'),
    folder: join(dir, 'folder'),
    '/srv/x\u00a0': '/srv/x',
    ' "/srv/x" ': '/srv/x',
  };
  for (const [written, path] of Object.entries(read)) {
    for (const request of all(written)) t.equal(loadTopology(request).topology.dataDir, path, written);
  }
  const refused: Readonly<Record<string, RegExp>> = {
    file: /dataDir is "file": .*file is a file, not a directory$/,
    'file/below': /is a file, not a directory$/,
    '\u201c/var/lib/kvorum\u201d': /the typographic quotes would be part of its name; write \/var\/lib\/kvorum$/,
    '~ann/data': /only ~\/ is replaced/,
    '$DATA/x': /no variable but HOME is replaced; write the whole path$/,
    '/srv/${HOST}': /no variable but HOME is replaced/,
    '%APPDATA%\\kvorum': /no variable but HOME is replaced/,
    'file:///srv': /not a URL$/,
    'C:\\kvorum': /this is a path of Windows$/,
  };
  for (const [written, message] of Object.entries(refused)) {
    for (const request of all(written)) {
      const found = errors(request);
      t.equal(found.length, 1, written);
      t.matchStrict(found[0], message);
    }
  }
  t.equal(
    loadTopology({ text: `${SMALL}dataDir: ~/x\n` }).topology.dataDir,
    join(homedir(), 'x'),
    'without an environment',
  );
  t.strictSame(
    errors({ text: `${SMALL}dataDir: file\nmemory: true\n`, workingDir: dir }),
    [],
    'not when it is not used',
  );
});

t.test('quotes of an environment file are no part of any value', async (t) => {
  const env = {
    KVORUM_TIMING_TICK_MS: '"5"',
    KVORUM_LOG_LEVEL: "'info'",
    KVORUM_MEMORY: '"true"',
    KVORUM_LOCAL: '"n1"',
  };
  const { local, log, memory, timing } = loadTopology({ text: SMALL, env }).topology;
  t.hasStrict(
    { local, log, memory, tickMs: timing.tickMs },
    { local: ['n1'], log: { level: 'info' }, memory: true, tickMs: 5 },
  );
});

t.test('hints are values that are allowed', async (t) => {
  const hint = (more: string, text = SMALL): string | undefined => errors({ text: `${text}${more}` })[0];
  t.matchStrict(
    hint('', SMALL.replace('demo', '1.10')),
    /cluster is 1\.10: allowed is a text of 1 to 64 characters [^;]*$/,
  );
  t.matchStrict(hint('', SMALL.replace('id: n1', 'id: 01')), /is 01: .*; write "01" in quotes$/);
  for (const written of ['1MiB', '1_048_576', '1,048,576', '1024KiB', '1 mib']) {
    t.matchStrict(hint(`limits: { valueBytes: "${written}" }\n`), /; write 1048576$/, written);
  }
  t.matchStrict(hint('limits: { valueBytes: 1PiB }\n'), /allowed is a whole number from \d+ to \d+ bytes$/);
  t.matchStrict(hint('timing: { requestTimeoutMs: 5s }\n'), /; write 5000$/);
  t.matchStrict(hint('timing: { heartbeatMs: 50ms }\n'), /; write 50$/);
  t.matchStrict(hint('timing: { electionTimeoutMs: 150-300 }\n'), /; write \[150, 300\]$/);
  t.matchStrict(hint('timing: { electionTimeoutMs: [150ms, 300ms] }\n'), /; write \[150, 300\]$/);
  t.matchStrict(
    hint('', SMALL.replace('peer: 127', 'peer: http://127')),
    /an address is no URL; write 127\.0\.0\.1:7101$/,
  );
});
