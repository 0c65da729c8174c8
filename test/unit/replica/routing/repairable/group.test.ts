import t from 'tap';
import { groupId, type OriginId } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { CAPABILITIES } from '../../../../../src/replica/capabilities.js';
import type { ReadWaiter, WriteWaiter } from '../../../../../src/replica/router.js';
import { RepairableGroup } from '../../../../../src/replica/routing/repairable/group.js';

const GROUP = groupId('likes', 0);
const DOT = { origin: 'n2~0' as OriginId, seq: 1 };

/** A group whose rebuild has just ended, while its member still lacks a write that was forwarded and acknowledged. */
function rebuilt() {
  const has = { local: false, remote: true };
  const copyOf = (name: 'local' | 'remote') => ({
    can: CAPABILITIES.lww,
    call: () => true,
    submit: (_: unknown, waiter: WriteWaiter) => waiter.onPut(0, true, 1 as never, DOT),
    read(_: unknown, waiter: ReadWaiter, token: number, options?: { seen?: { dots?: unknown[] } }) {
      if (has[name] || (options?.seen?.dots ?? []).length === 0) waiter.onReadable(token, { name } as never);
      else waiter.onError(token, new KvorumError('dependencies_not_satisfied'));
    },
  });
  const polls = new Set<() => void>();
  const every = (_: number, poll: () => void) => (polls.add(poll), () => polls.delete(poll));
  let serves = false;
  const replica = { members: new Map([[GROUP, {}]]), repair: { serves: () => serves } };
  const options = { replica, groups: { create: () => copyOf('local') }, scheduler: { every }, onSwitched() {} };
  const group = new RepairableGroup(options as never, {} as never, GROUP, copyOf('remote') as never);
  const ignore = (): void => undefined;
  group.submit({ operations: [] }, { onPut: ignore, onResult: ignore, onError: ignore }, 0);
  serves = true;
  group.follow();
  const readAt = (): string => {
    let at = 'nowhere';
    group.read('one', { onReadable: (_, reader) => (at = (reader as never)['name']), onError: ignore }, 0);
    for (const poll of Array.from(polls)) poll();
    return at;
  };
  return { group, has, readAt };
}

t.test('requests stay forwarded until the rebuilt member has what its clients were shown', async (t) => {
  const { has, readAt } = rebuilt();
  t.equal(readAt(), 'remote');
  t.equal(readAt(), 'remote');
  has.local = true;
  t.equal(readAt(), 'local');
});

t.test('a write that no peer can serve does not keep the member out of service', async (t) => {
  const { has, readAt } = rebuilt();
  has.remote = false;
  t.equal(readAt(), 'local');
});

t.test('a light call reaches the rebuilt member only once requests are no longer forwarded', async (t) => {
  const { group, has, readAt } = rebuilt();
  const isTaken = (): boolean => group.call('incr', {} as never, {} as never, 0);
  t.same([readAt(), isTaken()], ['remote', false]);
  has.local = true;
  t.same([readAt(), isTaken()], ['local', true]);
});
