import t from 'tap';
import type { CallRequest, Command, CommandResult } from '../../../src/state-machine/index.js';
import type { Reply } from '../../../src/commands/types.js';
import type { Revision } from '../../../src/base/brand.js';
import { exactly } from '../../fixtures/patterns.js';
import { bytes, fresh, put, run, textOf } from '../kv/support.js';

function calls(...lines: readonly string[]): Command {
  const list = lines.map((line): CallRequest => {
    const [name = '', ...args] = line.split(' ');
    return { name, args: args.map(bytes) };
  });
  return { operations: [], calls: { list, keyBytes: 8, valueBytes: 8 } };
}

function shown(reply: Reply | undefined): unknown {
  return reply instanceof Uint8Array ? Buffer.from(reply).toString('latin1') : reply;
}

function repliesOf({ replies = [] }: CommandResult): unknown[] {
  return replies.map(shown);
}

t.test('calls see the ones before them, and share one revision', async (t) => {
  const machine = fresh();
  const result = run(machine, calls('set a 1', 'incr a', 'get a', 'get none'));
  t.strictSame(repliesOf(result), [{ status: 'OK' }, 2n, '2', null]);
  t.equal(result.revision, 1);
  t.matchStrict(machine.reader.get('a'), { createRevision: 1, modRevision: 1, version: 2 });
  t.equal(run(machine, calls('get a')).revision, 1, 'a read takes none');
});

t.test('one that answers an error changes nothing, the others take effect', async (t) => {
  const machine = fresh();
  const [set, failed, after] = repliesOf(run(machine, calls('set a x', 'incr a', 'set a y')));
  t.strictSame([set, after], [{ status: 'OK' }, { status: 'OK' }]);
  t.matchStrict(failed, { error: /^ERR value is not an integer/ });
  t.equal(textOf(machine.reader.get('a')), 'y');
});

t.test('keys and values are bounded as the entry says', async (t) => {
  const machine = fresh();
  const replies = repliesOf(run(machine, calls('set 123456789 x', 'set  x', 'set a 123456789', 'get 123456789')));
  t.matchStrict(replies, [
    { error: /^ERR The key has 9 bytes, the limit is 8/ },
    { error: /^ERR / },
    { error: /^ERR / },
    null,
  ]);
  t.equal(machine.reader.size, 0);
  t.equal(machine.reader.revision, 0);
});

t.test(
  'a value that was written under a higher limit can be changed, and a key that cannot be is absent',
  async (t) => {
    const machine = fresh();
    run(machine, { operations: [put('a', '0123456789')] });
    const result = run(machine, calls('setbit a 7 1', 'rename a b', 'persist b', 'append b x', 'del ', 'get b'));
    t.matchStrict(repliesOf(result), [
      0,
      { status: exactly('OK') },
      0,
      { error: /^ERR string exceeds/ },
      0,
      exactly('1123456789'),
    ]);
  },
);

t.test('guards decide whether calls are run', async (t) => {
  const machine = fresh();
  run(machine, { operations: [put('a', '1')] });
  const guards = [{ key: 'a', condition: { kind: 'revision', revision: 1 as Revision } }] as const;
  t.hasStrict(run(machine, { ...calls('set a 2'), guards }), { held: true, revision: 2, replies: [{ status: 'OK' }] });
  const again = run(machine, { ...calls('set a 3'), guards });
  t.matchStrict(again, { held: false, revision: 2 });
  t.equal(again.replies, undefined);
  t.equal(textOf(machine.reader.get('a')), '2');
});
