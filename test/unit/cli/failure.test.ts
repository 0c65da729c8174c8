import { spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { failureOf } from '../../../src/base/errors/failure.js';
import { withoutPasswords } from '../../../src/cli/masked-passwords.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const KVORUM = fileURLToPath(new URL('../../../src/cli/kvorum.cjs', import.meta.url));

function failureIn(action: () => unknown): KvorumError | null {
  try {
    action();
    return null;
  } catch (error) {
    return failureOf(error);
  }
}

t.test('errors of the system are not called a bug', async (t) => {
  const folder = testDirectory(t);
  const full = openSync('/dev/full', 'w');
  t.teardown(() => closeSync(full));
  const cases: readonly (readonly [() => unknown, string, RegExp])[] = [
    [() => mkdtempSync(join(folder, 'gone', 'x')), 'file_unusable', /gone\/x\w+: no such file or directory/],
    [() => readFileSync(folder), 'file_unusable', /on a directory \(EISDIR in read\)/],
    [() => writeSync(full, 'x'), 'system_failed', /no space left on device/],
    [() => createSecureContext({ cert: 'no certificate' }), 'certificate_invalid', /OpenSSL/],
    [() => 'x'.repeat(-1), 'internal', /Invalid count/],
  ];
  for (const [action, code, message] of cases)
    t.matchStrict(failureIn(action), { code: exactly(code), message }, String(message));

  const { status, stderr } = spawnSync(process.execPath, [KVORUM, 'completion', 'bash'], {
    stdio: ['ignore', full, 'pipe'],
    encoding: 'utf8',
  });
  t.matchStrict(
    { status, stderr },
    { status: 1, stderr: /^error: stdout: no space left on device/ },
    'a full disk behind stdout',
  );
  t.notMatch(stderr, /\n\s+at /);
});

t.test('a password in an address is masked wherever a message repeats it', async (t) => {
  for (const address of [
    'redis://:secret@host',
    'redis://app:se/c#r e@t%secret@host:1/0',
    'redis:/app:secret@host',
    '--too=postgres://app:"secret"@host/db',
    'postgres://host/db?password=secret&user=app',
    'http://a:1,http://admin:secret@host:2',
  ]) {
    const masked = withoutPasswords(`${address} or ${JSON.stringify(address)}`, [address, undefined]);
    t.notMatch(masked, /secret/, address);
    t.matchStrict(masked, /host/);
  }
  t.equal(
    withoutPasswords('http://admin:secret@host', ['admin:secret@host']),
    'http://admin:***@host',
    '--node adds a scheme',
  );
  const aboutKey = 'http://host:1 has no user:ann@b';
  t.equal(withoutPasswords(aboutKey, ['http://host:1', 'user:ann@b']), aboutKey);

  const { stderr } = spawnSync(process.execPath, [KVORUM, 'status', '--too=redis://:secret@host'], {
    encoding: 'utf8',
  });
  t.matchStrict(stderr, containing("unknown option '--too=redis://:***@host'"));
});
