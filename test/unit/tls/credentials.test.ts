import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { systemScheduler } from '../../../src/base/scheduler.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemClock } from '../../../src/base/clock.js';
import type { TlsPortConfig } from '../../../src/config/topology.js';
import { Certificates } from '../../../src/tls/certificates.js';
import { Credentials } from '../../../src/tls/credentials.js';
import { expired, TestAuthority, valid } from '../../fixtures/certificates.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

function portConfig(files: Pick<TlsPortConfig, 'cert' | 'key' | 'ca'>): TlsPortConfig {
  return { ...files, clients: 'required', minVersion: 'TLSv1.2', accept: 'tls' };
}

t.test('new files are taken when they are good, and the old ones kept when not', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const files = authority.files('n1');
  const credentials = await Credentials.open('peer', portConfig(files));
  let changes = 0;
  credentials.onChange(() => changes++);
  const first = credentials.context;
  const reload = (): Promise<string> => credentials.reload(Date.now());
  t.equal(await reload(), 'same');

  const next = authority.issue('n1', { until: new Date(Date.now() + 5 * 24 * 3_600_000) });
  writeFileSync(files.cert, next.cert);
  t.equal(await reload(), 'refused', 'the key is still the old one');
  t.matchStrict(credentials.info.refused, /n1.key is not the private key of .*n1.crt/);
  t.equal(await reload(), 'same', 'reported once');
  t.equal(credentials.context, first);
  writeFileSync(files.key, next.key);
  t.equal(await reload(), 'taken');
  t.equal(credentials.info.refused, null);
  t.not(credentials.context, first);
  t.equal(changes, 1);

  const kept = credentials.context;
  const old = authority.issue('n1', expired());
  writeFileSync(files.cert, old.cert);
  writeFileSync(files.key, old.key);
  t.equal(await reload(), 'refused');
  t.matchStrict(credentials.info.refused, /has expired on/);
  writeFileSync(files.cert, 'nonsense');
  t.equal(await reload(), 'refused');
  t.matchStrict(credentials.info.refused, /holds no certificate in PEM form/);
  const stranger = new TestAuthority(join(authority.folder, 'other')).issue('n1');
  writeFileSync(files.cert, stranger.cert);
  writeFileSync(files.key, stranger.key);
  t.equal(await reload(), 'refused');
  t.matchStrict(credentials.info.refused, /was not issued by an authority in .*ca.crt/);
  t.equal(credentials.context, kept);
});

t.test('a port without a usable certificate does not start', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const [one, two] = [authority.files('n1'), authority.files('n2')];
  const mixed = Credentials.open('http', portConfig({ ...one, key: two.key }));
  await t.rejects(mixed, {
    code: exactly('certificate_invalid'),
    message: /http port.*n2.key is not the private key of/,
  });
  const missing = Credentials.open('redis', portConfig({ ...one, cert: `${one.cert}.gone` }));
  await t.rejects(missing, { code: exactly('certificate_invalid'), message: /ENOENT/ });
  const late = await Credentials.open('http', portConfig(authority.files('n3', expired())));
  t.ok(late.info.expiresMs < Date.now(), 'an expired one does: it waits for the next');
});

t.test('reloading by hand reports each port that keeps its old certificate', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const [http, peer] = [authority.files('http'), authority.files('n1')];
  const config = { http: portConfig(http), redis: null, peer: portConfig(peer) };
  const options = { logger: silentLogger, clock: systemClock, scheduler: systemScheduler };
  const certificates = await Certificates.open(config, options);
  t.teardown(() => certificates.close());
  t.strictSame(
    (await certificates.reload()).map(({ port }) => port),
    ['http', 'peer'],
  );
  const next = authority.issue('http', valid());
  writeFileSync(http.cert, next.cert);
  writeFileSync(http.key, next.key);
  writeFileSync(peer.cert, '');
  await t.rejects(certificates.reload(), { code: exactly('certificate_invalid'), message: /is kept: peer: .*n1.crt/ });
  t.strictSame(
    certificates.infos.map(({ refused }) => refused === null),
    [true, false],
  );
});
