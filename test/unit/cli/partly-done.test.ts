import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { formatError } from '../../../src/cli/output/error.js';

t.test('an error of a change that is partly done does not say that nothing happened', async (t) => {
  const failed = { keyspace: 'feed', ok: false, done: [], code: 'would_lose_quorum' };
  const shown = (extra: Record<string, unknown>): string =>
    formatError(new KvorumError('would_lose_quorum', 'late', { extra }));
  t.matchStrict(shown({ results: [failed, failed] }), /had no effect/);
  t.notMatch(shown({ results: [{ keyspace: 'default', ok: true, done: ['removed'] }, failed] }), /had no effect/);
  t.notMatch(shown({ failed_partitions: [1], done_partitions: 3 }), /had no effect/);
});
