import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { testDirectory } from '../fixtures/test-directory.js';
import { run } from './program.js';

const commandOf = (unit: string): string | undefined => /^ExecStart=.*kvorum\.cjs (.*)$/m.exec(unit)?.[1];

t.test('kvorum init writes the unit of the archiver, and --anew points it at the new hosts', async (t) => {
  const parent = testDirectory(t);
  const cwd = join(parent, 'shop');
  const unitPath = join(cwd, 'archiver/kvorum-archive.service');
  const environmentPath = join(cwd, 'archiver/archive.env');
  const created = await run(['init', '--hosts', 'db1,10.0.0.2,fd00::3', '--cluster', 'shop'], { cwd: parent });
  t.matchStrict(created, { exit: 0, stderr: /shop\/archiver\/kvorum-archive\.service/ });
  const unit = readFileSync(unitPath, 'utf8');
  const nodes = 'https://db1:8101,https://10.0.0.2:8101,https://[fd00::3]:8101';
  t.equal(commandOf(unit), `archive run \${ARCHIVE_TARGET} --node ${nodes}`, 'no default shortens the retention');
  t.notMatch(unit, /AWS_|KVORUM_TOKEN/, 'every user may read a unit');
  t.equal(statSync(environmentPath).mode & 0o777, 0o600);
  t.matchStrict(readFileSync(environmentPath, 'utf8'), /^ARCHIVE_TARGET=$/m);
  for (const [path] of unit.matchAll(/\b(?:clients|archiver)\/[\w.-]+/g))
    t.ok(statSync(join(cwd, path)).isFile(), path);

  const ofReplicas = readFileSync(new URL('../../../configs/service/kvorum.service', import.meta.url), 'utf8');
  const limitsOf = (text: string): unknown => text.match(/^(?:Protect|Private|Restrict|NoNew|Capability|UMask).*/gm);
  t.strictSame(limitsOf(unit), limitsOf(ofReplicas), 'the archiver is confined as replicas are');

  writeFileSync(unitPath, unit.replace(' --node ', ' --keep 30d --node '));
  writeFileSync(environmentPath, 'ARCHIVE_TARGET=s3://bucket/shop\n');
  t.hasStrict(await run(['init', '--hosts', 'db4', '--anew'], { cwd }), { exit: 0 });
  t.equal(
    commandOf(readFileSync(unitPath, 'utf8')),
    'archive run ${ARCHIVE_TARGET} --keep 30d --node https://db4:8101',
  );
  t.equal(readFileSync(environmentPath, 'utf8'), 'ARCHIVE_TARGET=s3://bucket/shop\n');
});
