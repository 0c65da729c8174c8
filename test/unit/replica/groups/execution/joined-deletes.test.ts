import t from 'tap';
import { effectsCommand } from '../../../../../src/replica/groups/execution/effects.js';
import { call } from '../../../../fixtures/replica/scripts.js';

t.test('the deletes of a long script are logged as few calls, and none passes another write', async (t) => {
  const deletes = Array.from({ length: 600 }, (_, at) => call(at % 2 === 0 ? 'del' : 'unlink', `k${at}`));
  const done = [...deletes, call('set', 'k1', 'v'), ...deletes];
  const logged = effectsCommand(done, { keyBytes: 100, valueBytes: 100, level: 6 }).calls?.list ?? [];
  t.strictSame(
    logged.map(({ args, name }) => `${name} ${args.length}`),
    ['del 256', 'del 256', 'del 88', 'set 2', 'del 256', 'del 256', 'del 88'],
  );
  t.equal(logged.flatMap(({ args }) => args).join(' '), done.flatMap(({ args }) => args).join(' '));
});
