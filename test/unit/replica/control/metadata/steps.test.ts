import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { Steps } from '../../../../../src/replica/control/metadata/steps.js';
import { exactly } from '../../../../fixtures/patterns.js';

t.test('a step runs once at a time, and a lasting failure is logged once', async (t) => {
  const logged: unknown[] = [];
  const steps = new Steps({ warn: (event, fields) => logged.push([event, fields]) }, 'split_step_failed');
  const broken = new KvorumError('storage_failed', 'EIO');
  for (const error of [new KvorumError('no_leader'), broken, broken]) {
    steps.run('7/copy', () => Promise.reject(error));
    steps.run('7/copy', () => Promise.resolve(t.fail('the step is running')));
    await setImmediate();
    t.equal(steps.keys.size, 0);
  }
  t.matchStrict(logged, [
    [exactly('split_step_failed'), { step: exactly('7/copy'), code: exactly('storage_failed'), detail: /EIO/ }],
  ]);
  t.equal(logged.length, 1);
});
