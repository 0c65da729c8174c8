import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemScheduler } from '../../../src/base/scheduler.js';
import { Certificates } from '../../../src/tls/certificates.js';
import { Credentials, type OwnReplica } from '../../../src/tls/credentials.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const DAY_MS = 24 * 3_600_000;
const folder = testDirectory(t);
const path = (name: string): string => join(folder, name);
const read = (name: string): string => readFileSync(path(name), 'utf8');

/** By openssl, since `kvorum certs` issues no intermediates. `by` null: a root. */
function issue(name: string, by: string | null, extension: string, { days = 365, subject = name } = {}): void {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}.key`];
  const signer = by === null ? [] : ['-CA', `${by}.crt`, '-CAkey', `${by}.key`];
  const content = ['-subj', `/CN=${subject}`, '-days', String(days), '-addext', extension, '-out', `${name}.crt`];
  execFileSync('openssl', ['req', '-x509', '-config', '/dev/null', ...key, ...signer, ...content], {
    cwd: folder,
    stdio: 'pipe',
  });
}

const AUTHORITY = 'basicConstraints=critical,CA:TRUE';
const BOTH = 'extendedKeyUsage=serverAuth,clientAuth';
issue('root', null, AUTHORITY, { days: 5 });
issue('middle', 'root', AUTHORITY);
issue('other', null, AUTHORITY);
for (const name of ['good', 'renewed']) issue(name, 'middle', BOTH, { subject: 'n1' });
for (const name of ['foreign', 'foreign-renewed']) issue(name, 'other', BOTH, { subject: 'n1' });
for (const name of ['n2', 'stranger']) issue(name, 'middle', BOTH);
issue('server', 'middle', 'extendedKeyUsage=serverAuth', { subject: 'n1' });
issue('client', 'middle', 'extendedKeyUsage=clientAuth', { subject: 'n1' });

const files = { cert: path('use.crt'), key: path('use.key'), ca: path('root.crt') };
const config = { ...files, clients: 'required', minVersion: 'TLSv1.2', accept: 'tls' } as const;
const N1: OwnReplica = { id: 'n1', host: '127.0.0.1', others: ['n2'], sharesFiles: false };
const open = (replica = N1): Promise<Credentials> => Credentials.open('peer', config, { asPeer: true, replica });

function install(name: string): void {
  writeFileSync(files.cert, read(`${name}.crt`) + read(name.startsWith('foreign') ? 'other.crt' : 'middle.crt'));
  writeFileSync(files.key, read(`${name}.key`));
}

t.test('a reload refuses what peers would refuse, on every port with these files', async (t) => {
  install('good');
  const options = { logger: silentLogger, clock: systemClock, scheduler: systemScheduler, replica: N1 };
  const certificates = await Certificates.open({ http: config, redis: null, peer: config }, options);
  t.teardown(() => certificates.close());
  t.ok(
    (certificates.peer?.info.authorityExpiresMs ?? Infinity) < Date.now() + 6 * DAY_MS,
    'the end of the root counts',
  );
  for (const [name, why] of [
    ['foreign', /does not lead to a root authority in .*root.crt/],
    ['server', /serverAuth and clientAuth/],
    ['client', /is for clients/],
    ['n2', /that of replica n2/],
    ['stranger', /names neither replica n1/],
  ] as const) {
    install(name);
    await t.rejects(certificates.reload(), { code: exactly('certificate_invalid') });
    t.matchStrict(certificates.infos, [{ refused: why }, { refused: why }], name);
  }
  install('renewed');
  t.matchStrict(await certificates.reload(), [{ refused: null }, { refused: null, problem: null }]);
});

t.test('a start is refused only where no link could come up', async (t) => {
  install('server');
  await t.rejects(open(), { code: exactly('certificate_invalid'), message: /serverAuth and clientAuth/ });
  t.ok(await open({ ...N1, others: [] }), 'a replica without peers starts');
  install('foreign');
  await t.rejects(open({ ...N1, sharesFiles: true }), { message: /does not lead to a root/ });
  const credentials = await open();
  t.matchStrict(credentials.info.problem, /does not lead to a root/, 'peers on other hosts may trust it');
  install('foreign-renewed');
  t.equal(await credentials.reload(Date.now()), 'taken', 'and it can be renewed');
});

t.test('a refusal ends with its reason', async (t) => {
  install('good');
  const credentials = await open();
  renameSync(files.key, path('away'));
  t.equal(await credentials.reload(Date.now()), 'refused');
  renameSync(path('away'), files.key);
  t.strictSame([await credentials.reload(Date.now()), credentials.info.refused], ['same', null]);
  install('renewed');
  t.equal(await credentials.reload(Date.now() - DAY_MS), 'refused', 'not valid yet');
  t.equal(await credentials.reload(Date.now()), 'taken');
});

t.test('a key with a passphrase is named as such', async (t) => {
  install('good');
  for (const type of ['pkcs8', 'sec1'] as const) {
    const locked = { type, format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const;
    writeFileSync(files.key, createPrivateKey(read('good.key')).export(locked));
    await t.rejects(open(), { message: /use.key is encrypted.*passphrase/ });
  }
});
