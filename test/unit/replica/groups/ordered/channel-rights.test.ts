import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { CommandResult } from '../../../../../src/kv/types.js';
import { startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { calls, script, submit, textOf } from '../../../../fixtures/replica/scripts.js';

t.test('at feature level 0, the messages of a script are limited to the channels of its user', async (t) => {
  const cluster = await startRaft(t);
  await cluster.leader();
  const { keyspace, member } = await cluster.follower();
  // Stamps commands as during a rolling upgrade.
  Object.defineProperty(member.groupLevel, 'current', { value: 0 });
  const request = script("redis.call('PUBLISH', 'mine:a', 1) return redis.call('PUBLISH', '__keyspace@1__:a', 'del')");
  const caller = { database: 0, rights: { write: [''], publish: ['mine:'], subscribe: [] } };
  const { sha } = assertDefined(request.script, 'the request is a script');
  const { published, replies } = (await submit(
    keyspace,
    calls({ ...request, script: { sha, caller } }),
  )) as CommandResult;
  t.equal(textOf(replies ?? null), '0', 'the script has run as on every other replica');
  t.strictSame(
    published?.map(({ channel }) => channel),
    ['mine:a'],
  );
});
