import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { shown } from '../fixtures/monitoring.js';
import { testDirectory } from '../fixtures/test-directory.js';

const hasPromtool = spawnSync('promtool', ['--version']).status === 0;
t.test(
  'promtool accepts the dashboard and the alerts',
  { skip: hasPromtool ? false : 'promtool is not installed' },
  async (t) => {
    const expressions = shown.map((expr) => expr.replaceAll('$__rate_interval', '1m').replaceAll('$replica', '.*'));
    const rules = expressions.map((expr, at) => ({ record: `panel:${at}`, expr }));
    const file = join(testDirectory(t), 'dashboard.json');
    writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }));
    const run = (...args: readonly string[]): void => {
      const { status, stderr, stdout } = spawnSync('promtool', args, { encoding: 'utf8' });
      t.equal(status, 0, `${args.join(' ')}: ${stdout}${stderr}`);
    };
    run('check', 'rules', file);
    run('check', 'rules', 'configs/monitoring/alerts.yaml');
    run('test', 'rules', 'configs/monitoring/alerts.test.yaml');
  },
);
