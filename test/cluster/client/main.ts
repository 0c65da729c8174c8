import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestCluster } from '../test-cluster.js';
import { ENGINES, runKills, settingsOf, type Victim } from './kills.js';

/**
 * What a client notices when replicas are killed: `node dist/test/cluster/client/main.js [kills] [engine…]`. For each engine and each
 * kind of victim it prints the errors, and how long the longest call took.
 */
const [kills = '20', ...engines] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), 'kvorum-kills-'));
let failed = false;
try {
  for (const engine of ENGINES.filter((name) => engines.length === 0 || engines.includes(name))) {
    const cluster = await TestCluster.create(join(folder, engine), { settings: settingsOf(engine) });
    await cluster.startAll();
    const victims: readonly Victim[] =
      engine === 'raft' || engine === 'semisync' ? ['leader', 'own', 'other'] : ['own', 'other'];
    for (const victim of victims) {
      const { calls, errors, pausesMs } = await runKills(cluster, engine, victim, Number(kills));
      const sorted = pausesMs.toSorted((one, other) => one - other);
      const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
      const pauses = `longest call: median ${median} ms, worst ${sorted.at(-1) ?? 0} ms`;
      process.stdout.write(
        `${engine}, ${kills} kills of ${victim}: ${calls} calls, ${errors.length} errors; ${pauses}\n`,
      );
      for (const error of errors.slice(0, 5)) process.stdout.write(`  ${error}\n`);
      failed ||= errors.length > 0;
    }
    await cluster.close();
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
process.exitCode = failed ? 1 : 0;
