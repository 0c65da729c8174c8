import { Buffer } from 'node:buffer';
import t from 'tap';
import { defineCommands, type CallSpec } from '../../../src/commands/definition.js';
import { key } from '../../../src/commands/syntax.js';
import { CALLS } from '../../../src/commands/table.js';
import { FakeStore } from '../../fixtures/fake-store.js';

const [LATER] = defineCommands('string', [
  {
    name: 'later',
    level: 1,
    since: '9.0.0',
    summary: 'A command that release 0.2 did not have',
    flags: ['write'],
    arguments: [key('OW update')],
    run(tx) {
      tx.put('k', Buffer.from('written'), null);
      return 1;
    },
  },
]);

t.test('a command is unknown to entries below its feature level, also in scripts', async (t) => {
  const table = CALLS as Map<string, CallSpec | undefined>;
  table.set('later', LATER);
  t.teardown(() => void table.delete('later'));
  const outcome = (level: number, [name = '', ...words]: readonly string[]): unknown => {
    const store = new FakeStore();
    const list = [{ name, args: words.map((word) => Buffer.from(word)) }];
    const { replies } = store.apply({ operations: [], calls: { list, keyBytes: 100, valueBytes: 100, level } });
    return [replies?.[0], store.has('k')];
  };
  const script = ['eval', 'return redis.pcall("later", "k")', '0'];
  t.strictSame(outcome(0, ['later', 'k']), [{ error: "ERR unknown command 'later'" }, false]);
  t.strictSame(outcome(0, script), [{ error: 'ERR Unknown Redis command called from script' }, false]);
  t.strictSame(outcome(1, ['later', 'k']), [1, true]);
  t.strictSame(outcome(1, script), [1, true]);
});
