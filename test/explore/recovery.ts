/** `kvorum recover` on a simulated disk. The command opens only real files, so it runs on a temporary copy. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { KvorumError } from '../../src/base/errors/error.js';
import { StoppedDirectory } from '../../src/replica/control/offline/directory.js';
import { planRecovery, recoverAlone } from '../../src/replica/control/offline/recover.js';
import { SimulatedFileSystem } from '../../src/storage/memory/simulated-file-system.js';

/** Returns the recovered disk, whose data directory `dir` has the id `folder`. Rejects as the command does. */
export async function recovered(disk: SimulatedFileSystem, dir: string, folder: string): Promise<SimulatedFileSystem> {
  const root = mkdtempSync(join(tmpdir(), 'kvorum-explore-'));
  try {
    for (const path of disk.clone().durable.keys()) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), disk.content(path));
    }
    const stopped = await StoppedDirectory.open(join(root, dir));
    try {
      const plans = planRecovery(stopped);
      if (plans.length === 0) throw new KvorumError('usage', `${dir} has no log of a raft or semisync keyspace`);
      await recoverAlone(stopped, plans, folder);
    } finally {
      await stopped.close();
    }
    const result = new SimulatedFileSystem();
    for (const path of readdirSync(root, { recursive: true, encoding: 'utf8' }).sort())
      if (statSync(join(root, path)).isFile()) result.replace(`/${path}`, readFileSync(join(root, path)));
    return result;
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
