import { join } from 'node:path';
import t from 'tap';
import { withMachineCause } from '../../../../src/storage/machine-failure.js';
import type { KvorumError } from '../../../../src/base/errors/error.js';
import { JobPool } from '../../../../src/storage/runs/job-pool.js';
import type { Job } from '../../../../src/storage/runs/jobs.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const JOB = { kind: 'merge' } as Job;

/** The ways in which a thread fails, as the module that it loads, and the error that its jobs get. */
const FAILURES = [
  ['throws while it starts', 'throw new Error("EMFILE: too many open files")', /EMFILE/, 'too_many_open_files'],
  ['exits while it starts', 'process.exit(0)', /it exited/, 'storage_failed'],
  [
    'hangs while it starts',
    'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)',
    /not start/,
    'storage_failed',
  ],
  ['exits during a job', 'globalThis.onJob = () => process.exit(3)', /exited/, 'storage_failed'],
] as const;

for (const [how, code, message, errorCode] of FAILURES) {
  t.test(`the jobs of a thread that ${how} are rejected, and the next job gets a new thread`, async (t) => {
    const dir = testDirectory(t, {
      'fault.cjs': code,
      'job.cjs': 'exports.run = () => (globalThis.onJob?.(), { runs: [] })',
    });
    let expire = (): void => undefined;
    const after = (_delayMs: number, task: () => void): (() => void) => ((expire = task), () => undefined);
    const overrides = { filename: join(dir, 'job.cjs'), execArgv: ['--require', join(dir, 'fault.cjs')] };
    const pool = new JobPool({ jobsMax: 2, timers: { after }, overrides });
    t.teardown(() => pool.close());
    const outcomes = Promise.all(
      [JOB, JOB].map((job) => pool.run(job).catch((error: KvorumError) => withMachineCause(error))),
    );
    if (how === 'hangs while it starts') expire();
    t.matchStrict(await outcomes, [
      { code: exactly(errorCode), message },
      { code: exactly(errorCode), message },
    ]);
    overrides.execArgv = [];
    t.strictSame(await pool.run(JOB), { runs: [] });
  });
}
