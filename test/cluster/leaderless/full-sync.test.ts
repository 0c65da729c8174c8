import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';

const BENCHMARK = fileURLToPath(new URL('../../../bench/macro/full-sync.js', import.meta.url));

// The benchmark fails if a replica ends, or if a key, a member or the counter is wrong.
t.test('with heaps of 128 MiB, a healed majority, a wiped replica and a killed one all catch up', async (t) => {
  const args = '--keys 160000 --members 40000 --retain-mib 0 --then wipe,return'.split(' ');
  const { stdout } = await promisify(execFile)(process.execPath, [BENCHMARK, ...args]);
  const { rows } = JSON.parse(stdout.slice(stdout.lastIndexOf('\n{'))) as { rows: Record<string, number>[] };
  const [healed, wiped, returned] = rows;
  t.ok(Number(healed?.['full syncs']) >= 2 && Number(wiped?.['full syncs']) >= 1, 'the logs did not suffice');
  t.equal(returned?.['whole'], 0, 'a restarted replica fetches the difference');
});
