import t from 'tap';
import { groupId, replicaId } from '../../../../src/base/brand.js';
import type { EngineMessage } from '../../../../src/engines/messages.js';
import { TaskList, type ControlTask } from '../../../../src/replica/control/task-list.js';

t.test('tasks run in their order, each when it is due', async (t) => {
  const ran: string[] = [];
  let isOpen = false;
  const task = (name: string, more: Partial<ControlTask>): ControlTask => ({
    name,
    tick: (nowMs) => void ran.push(`${name} ${nowMs}`),
    ...more,
  });
  const tasks = [
    task('slow', { everyMs: 100 }),
    task('gated', { everyMs: () => 1000, when: () => isOpen }),
    task('each', {}),
  ];
  const list = new TaskList(tasks, (action) => action());
  list.tick(0);
  isOpen = true;
  list.tick(50);
  list.tick(100);
  list.wake('gated');
  list.tick(110);
  t.strictSame(ran, ['slow 0', 'each 0', 'gated 50', 'each 50', 'slow 100', 'each 100', 'gated 110', 'each 110']);
});

t.test('a message goes to the first task of its type that takes it', async (t) => {
  const offered: string[] = [];
  const task = (name: string, takes: boolean): ControlTask => ({
    name,
    messages: ['sizeQuery'],
    onMessage: () => offered.push(name) > 0 && takes,
  });
  const list = new TaskList([task('a', false), task('b', true), task('c', true)], (action) => action());
  const offer = (type: string): boolean =>
    list.onMessage(replicaId('n2'), groupId('default', 0), { type } as EngineMessage);
  t.strictSame([offer('sizeQuery'), offer('appendRequest'), offered], [true, false, ['a', 'b']]);
});
