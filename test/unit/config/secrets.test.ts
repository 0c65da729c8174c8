import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { passwordAmong } from '../../../src/access/secrets.js';
import { passwordsOf } from '../../../src/access/users.js';
import { silentLogger } from '../../../src/base/logger.js';
import { passwordIn } from '../../../src/cli/credentials.js';
import { isConfigError } from '../../../src/config/errors.js';
import { loadTopology } from '../../../src/config/load.js';
import { userOfTopology } from '../../../src/host/first-user.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const HEAD = 'cluster: a\nreplicas: [{ id: n1, peer: "127.0.0.1:7101" }]\n';

function messageOf(text: string): string {
  try {
    loadTopology({ text });
    return 'no error';
  } catch (error) {
    return isConfigError(error) ? error.format() : String(error);
  }
}

t.test('no message about a topology shows a secret', async (t) => {
  for (const text of [
    `${HEAD}session: { key: hunter2-hunter2-hunter2, waitMs: 1s }`,
    `${HEAD}session:\n  kye: hunter2-hunter2-hunter2`,
    `${HEAD}auth:\n  pasword: hunter2-hunter2`,
    `${HEAD}auth:\n  password: "hunter2-hunter2`,
    `${HEAD}auth:\n  password: *hunter2-hunter2`,
    `${HEAD}auth:\n  password: |hunter2-hunter2`,
    `${HEAD}auth:\n  password: [hunter2-hunter2]`,
    `${HEAD}auth:\n  password:\n\thunter2-hunter2: x`,
    `${HEAD}auth:\n  password: “hunter2”\n  password: hunter2-hunter2`,
    `${HEAD}auth: { password:hunter2-hunter2 }`,
    `${HEAD}auth: { password: abcdefgh,hunter2 }`,
    `${HEAD}auth: hunter2-hunter2`,
    `${HEAD}auth:\n  - password: hunter2-hunter2`,
    `${HEAD}auth:\npassword: hunter2-hunter2`,
    `${HEAD}memory: { password: hunter2-hunter2 }`,
    `${HEAD}memory: perhaps # password: hunter2-hunter2`,
    '{"cluster":"a","replicas":7,"auth":{"password":"hunter2-hunter2"}}',
    'password=hunter2-hunter2',
  ]) {
    const message = messageOf(text);
    t.ok(message.includes('error: ') && !message.includes('hunter2'), JSON.stringify(text.replace(HEAD, '')), {
      message,
    });
  }
  t.matchStrict(
    messageOf(`${HEAD}auth:\n  password: hunter2-hunter2\nmemory: perhaps`),
    /\| memory: perhaps/,
    'other lines are shown',
  );
});

t.test('password files are decoded alike by the replica and the command line', async (t) => {
  const path = join(testDirectory(t), 'password');
  const utf16 = Buffer.from('\ufeffsécret-123\r\n', 'utf16le');
  for (const bytes of [
    Buffer.from('\ufeffsécret-123\r\n'),
    Buffer.from('sécret-123\rmore'),
    Buffer.from(utf16).swap16(),
    utf16,
  ]) {
    writeFileSync(path, bytes);
    t.equal(passwordIn(path), 'sécret-123');
  }
  const { topology } = loadTopology({ text: `${HEAD}auth: { passwordFile: ${JSON.stringify(path)} }` });
  const user = await userOfTopology(topology, silentLogger);
  t.ok(user && (await passwordAmong('sécret-123', passwordsOf(user))));
  for (const [encoding, message] of [
    ['latin1', /the first line is not UTF-8/],
    ['utf16le', /the first line has zero bytes/],
  ] as const) {
    writeFileSync(path, 'secret-123é', encoding);
    t.throws(() => passwordIn(path), { message }, encoding);
    await t.rejects(userOfTopology(topology, silentLogger), { message }, encoding);
  }
});

t.test('white space around a password is kept, with a warning', async (t) => {
  const path = join(testDirectory(t, { password: 'secret-123 \n' }), 'password');
  const written = t.capture(process.stderr, 'write', () => true);
  t.equal(passwordIn(path), 'secret-123 ');
  t.matchStrict(written()[0]?.args[0], /^warning: .*password: the first line begins or ends with white space/);
  const { topology } = loadTopology({ text: `${HEAD}auth: { passwordFile: ${JSON.stringify(path)} }` });
  const events: string[] = [];
  const user = await userOfTopology(topology, { ...silentLogger, warn: (event) => void events.push(event) });
  t.ok(user && (await passwordAmong('secret-123 ', passwordsOf(user))));
  t.strictSame(events, ['password_with_space']);
});

t.test('the name of a variable becomes no password, and no other value', async (t) => {
  for (const password of ['${ADMIN_PASSWORD}', 'prod-${hunter2:-fallback}']) {
    const message = messageOf(`${HEAD}auth: { password: "${password}" }`);
    t.matchStrict(message, /auth\.password has the form \$\{NAME\}.*KVORUM_AUTH_PASSWORD.*auth\.passwordFile/);
    t.notMatch(message, /hunter2/);
  }
  t.matchStrict(
    messageOf(`${HEAD}session: { key: "\${A_LONG_NAME_OF_THE_KEY_OF_ALL_SESSIONS}" }`),
    /--set session\.key="\$NAME"/,
  );
  t.equal(messageOf(`${HEAD}auth: { password: "pa$$word{x}\${}" }`), 'no error');
});
