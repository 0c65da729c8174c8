import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { limitsOf } from '../../../src/commands/budget.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { KvState } from '../../../src/kv/state.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { MapBase } from '../kv/support.js';

/** A request may take 8 MiB of this heap. */
const LIMITS = limitsOf({ timeMs: 30_000, heapBytes: 64 * 1024 * 1024 });
const FORMS: Readonly<Record<string, (member: string) => string[]>> = {
  sadd: (member) => [member],
  hset: (member) => [member, 'v'],
  zadd: (member) => ['1', member],
};

function run(state: KvState, name: string, members: readonly string[], options: readonly string[] = []) {
  const args = ['k', ...options, ...members.flatMap(FORMS[name] ?? (() => []))].map((word) => Buffer.from(word));
  const calls = { list: [{ name, args }], level: SUPPORTED_LEVEL, keyBytes: 1024, valueBytes: 1024 };
  const { replies, tx } = stageCalls(state, calls, { wantsReplies: true, limits: LIMITS });
  if (tx.hasChanges) state.commit(tx);
  return { reply: replies[0], work: tx.budget.spent };
}

const emptyState = (): KvState => new KvState(new MapBase(), { revision: 0 as Revision, size: 0, timeMs: 1 });
const membersOf = (count: number, distinct = count): string[] =>
  Array.from({ length: count }, (_, at) => `m${at % distinct}`);

for (const name of Object.keys(FORMS)) {
  t.test(`${name}: only a call that cannot fit is refused before its run`, async (t) => {
    const refused = run(emptyState(), name, membersOf(16_000));
    t.matchStrict(refused.reply, { error: /^ERR Request too large: it needs more than 8 MiB of heap/ });
    t.ok(refused.work < 200 * 16_000, `${refused.work} work units`);
    t.equal(run(emptyState(), name, membersOf(16_000, 100)).reply, 100, 'repeated members');
    const state = emptyState();
    for (const count of [5000, 10_000, 15_000]) run(state, name, membersOf(count).slice(-5000));
    if (name !== 'hset') t.equal(run(state, name, membersOf(16_000)).reply, 1000, 'present members');
    if (name === 'zadd') t.equal(run(emptyState(), name, membersOf(16_000), ['XX']).reply, 0);
  });
}
