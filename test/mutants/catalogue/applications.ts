import { directed, repeated, SLOW_DISKS, TRANSACTIONS } from '../directed.js';
import type { Mutant } from '../mutant.js';

const EXECUTOR = 'src/replica/groups/execution/executor.js';
const ORDERED_WRITES = 'src/replica/groups/ordered/ordered-writes.js';

/** Transactions and scripts. */
export const APPLICATION_MUTANTS: readonly Mutant[] = [
  {
    name: 'watch-misses-uncommitted-write',
    title: 'EXEC compares the watched keys with the applied state, and not with the end of the log',
    rule: 'X4',
    plan: directed([], { ...TRANSACTIONS, ...SLOW_DISKS, safetyMs: 3000 }),
    edits: [
      {
        file: 'src/replica/groups/execution/projection.js',
        find: 'isMet(condition, this.find(key))',
        replace: 'isMet(condition, this.#applied.find(key))',
      },
    ],
  },
  {
    name: 'one-condition-is-enough',
    title: 'a transaction takes effect when one of its conditions holds',
    rule: 'X4',
    transactions: true,
    edits: [{ file: 'src/state-machine/state-machine.js', find: 'guards?.every(', replace: 'guards?.some(' }],
  },
  {
    name: 'transaction-in-two-entries',
    title: 'the commands of a transaction are two entries of the log',
    rule: 'X4',
    transactions: true,
    edits: [
      {
        file: 'src/replica/groups/common/writes.js',
        find: '        this.encode(command, this.#builder);',
        replace: `        if (command.calls?.list.length > 1 && command.guards === undefined) {
            const { list } = command.calls;
            const half = list.length >> 1;
            const replies = [];
            const asked = waiter;
            const partOf = (calls) => ({ ...command, calls: { ...command.calls, list: calls } });
            this.encode(partOf(list.slice(0, half)), this.#builder);
            this.#enqueued({ onResult: (_, result) => replies.push(...result.replies), onError: () => undefined }, token);
            this.seal();
            this.encode(partOf(list.slice(half)), this.#builder);
            waiter = {
                onResult: (at, result) => asked.onResult(at, { ...result, replies: [...replies, ...result.replies] }),
                onError: (at, error) => asked.onError(at, error),
            };
        } else this.encode(command, this.#builder);`,
      },
    ],
  },
  {
    name: 'random-of-each-replica',
    title: 'scripts of feature level 0 get random numbers that differ from replica to replica',
    rule: 'X2',
    edits: [{ file: 'src/commands/execute.js', find: 'tx.seed', replace: 'tx.seed + Math.floor(9 * Math.random())' }],
    test: 'test/unit/replica/groups/execution/level-zero.test.ts',
  },
  {
    name: 'script-answered-before-commit',
    title: 'the leader answers a script when it has appended its effects',
    rule: 'X9',
    transactions: true,
    edits: [
      {
        file: EXECUTOR,
        find: 'job.done += receipt.answers.length;',
        replace: 'job.proposal.onAppended?.(receipt.answers, job.done); job.done += receipt.answers.length;',
      },
      {
        file: ORDERED_WRITES,
        find: 'from: self,',
        replace: `from: self,
          onAppended: (answers, done) => answers.forEach((answer, at) => {
            if (answer === null) return;
            const position = batch.answered + done + at;
            const waiter = batch.waiters[position];
            batch.waiters[position] = undefined;
            const result = { revision: 0, operations: [], error: null, duplicate: true, ...answer };
            waiter?.onResult(batch.tokens[position], result);
          }),`,
      },
    ],
  },
  {
    name: 'effects-of-deposed-leader',
    title: 'a deposed leader proposes the effects of a script again, not the script',
    rule: 'X8',
    plan: directed(repeated(3, ['isolate', { target: 'leader', direction: 'both', durationMs: 300, silent: true }]), {
      ...TRANSACTIONS,
      everyMs: 600,
    }),
    edits: [
      {
        file: EXECUTOR,
        find: 'const before = log.lastIndex;',
        replace: 'const before = log.lastIndex; proposal.onExecuted?.(payload, output.receipt.answers);',
      },
      {
        file: ORDERED_WRITES,
        find: 'from: self,',
        replace: `from: self,
          onExecuted: (payload, answers) => {
            if (answers.length === batch.waiters.length) Object.assign(batch, { payload, answers, needsLeader: false });
          },`,
      },
      {
        file: ORDERED_WRITES,
        find: 'this.#answers?.[at] ?? null',
        replace: '(this.applying.answers ?? this.#answers)?.[at] ?? null',
      },
    ],
  },
  {
    name: 'script-misses-uncommitted-write',
    title: 'a script does not see the plain writes that are appended before it and not applied yet',
    rule: 'X8',
    transactions: true,
    edits: [{ file: EXECUTOR, find: '!projection.addEntry(index, payload)', replace: 'false' }],
  },
  {
    name: 'watch-begins-too-late',
    title: 'a watch that goes on leaves out the first revision that it lacks',
    rule: 'none',
    transactions: true,
    edits: [
      {
        file: 'src/replica/streams/watch/hub.js',
        find: 'const watching = new Watching(this, filter, watcher, from);',
        replace: 'const watching = new Watching(this, filter, watcher, after(from));',
      },
    ],
  },
  {
    name: 'watch-repeats',
    title: 'a watcher that was blocked gets the last event again',
    rule: 'none',
    transactions: true,
    edits: [
      {
        file: 'src/replica/streams/watch/hub.js',
        find: '            watching.next = this.#next;\n            this.#leave(watching);',
        replace: '            watching.next = this.#next - 1;\n            this.#leave(watching);',
      },
    ],
  },
  {
    name: 'compaction-not-said',
    title: 'a watch begins with what is held, when what it asks for is not',
    rule: 'none',
    transactions: true,
    edits: [
      {
        file: 'src/replica/streams/watch/hub.js',
        find: '            throw compacted(from, this.#feed);',
        replace: '            return;',
      },
      {
        file: 'src/replica/streams/watch/hub.js',
        find: `        if (watching.next < this.#first)
            return this.#compacted(watching);`,
        replace: `        if (watching.next < this.#first)
            watching.next = this.#first;`,
      },
    ],
  },
  {
    name: 'forwarded-write-sent-again',
    title: 'a request is sent to another replica when the connection to the first one is lost',
    rule: 'F6',
    transactions: true,
    placed: true,
    edits: [
      {
        file: 'src/replica/routing/forwarding/forwarder.js',
        find: "if (refusal !== null || ending === 'unsent') {",
        replace: "if (refusal !== null || ending === 'unsent' || ending === 'lost') {",
      },
    ],
  },
  {
    name: 'forwarded-ids-from-one',
    title: 'a restarted replica counts what it forwards from 1 again, and takes answers to its former run',
    rule: 'L7',
    edits: [
      {
        file: 'src/replica/routing/forwarding/attempts.js',
        find: 'firstRequestId(host.prng.uint32())',
        replace: '1',
      },
    ],
    test: 'test/unit/replica/routing/forwarding/forwarder.test.ts',
  },
];
