import t from 'tap';
import { logIndex, term } from '../../../../src/base/brand.js';
import { LIMITS } from '../../../../src/base/limits.js';
import { createPrng } from '../../../../src/base/prng.js';
import { conflictWith, summaryOf } from '../../../../src/engines/log/comparison.js';
import { RaftLog } from '../../../../src/engines/log/log.js';
import { recoverLog } from '../../../../src/engines/log/recovery.js';
import { startsUpTo, termIdOf, withoutTermId, withTermId } from '../../../../src/engines/log/term-starts.js';
import { decodeEpochHeader, encodeEpochHeader } from '../../../../src/engines/semisync/epoch-header.js';
import { sameCommands } from '../../../../src/kv/compressed-batch.js';

const EMPTY = new Uint8Array(0);

/** A log with one entry per word: `2a` is of term 2 with the id drawn from seed `a`, and `2` of a term without an id. */
function logOf(text: string): RaftLog {
  const log: RaftLog = new RaftLog(logIndex(0), term(0), []);
  for (const word of text.split(' ')) {
    const [of, seed] = [term(Number.parseInt(word, 10)), /[a-z]/.exec(word)?.[0]];
    const isFirst = of > log.lastTerm;
    const payload = isFirst && seed !== undefined ? withTermId(EMPTY, createPrng(seed.charCodeAt(0))) : EMPTY;
    log.append({ index: logIndex(log.lastIndex + 1), term: of, kind: isFirst ? 'noop' : 'commands', payload });
  }
  return log;
}

/** The log after a restart from a checkpoint of its last entry, which an older release writes without term starts. */
function compacted({ lastIndex, lastTerm, termStarts }: RaftLog, isOld = false): RaftLog {
  const base = { baseIndex: lastIndex, baseTerm: lastTerm, appliedIndex: lastIndex };
  const stored = isOld ? undefined : startsUpTo(termStarts, lastIndex);
  return recoverLog({ ...base, hardState: null, entries: [], termStarts: stored });
}

function conflict(leader: RaftLog, member: RaftLog, commit: number): string {
  const found = conflictWith(leader.termStarts, leader.lastIndex, summaryOf(member.termStarts, logIndex(commit)));
  return found === null ? 'none' : `${found.isReused ? 'reused' : 'lacks'} ${found.index}`;
}

const CASES: readonly (readonly [name: string, leader: string, member: string, commit: number, found: string])[] = [
  ['a prefix', '1a 1 2b 2', '1a 1 2b', 3, 'none'],
  ['an uncommitted tail of another term', '1a 1 3c', '1a 1 2b 2', 2, 'none'],
  ['an uncommitted tail of the same term', '1a 1 2b', '1a 1 1 1', 2, 'none'],
  ['nothing committed', '2b', '1a 1', 0, 'none'],
  ['a shorter log', '1a 2b', '1a 1 1', 3, 'lacks 3'],
  ['a longer log of later terms', '1a 2b 3c 4d 4', '1a 1 1', 3, 'lacks 3'],
  ['a longer log of earlier terms', '1a 2b 2 2 2', '1a 1 5e', 3, 'lacks 3'],
  ['a term used twice', '1a 2x 2 2', '1a 2b 2', 3, 'reused 2'],
  ['a term used twice, whose commit is unknown', '1a 2x 2 2', '1a 2b 2', 1, 'reused 2'],
  ['a term used twice, before another uncommitted one', '1a 2x 2 4d', '1a 2b 3c', 1, 'reused 2'],
  ['a term used with and without an id', '1 2x 2', '1 2 2', 3, 'reused 2'],
  ['a term without ids that begins elsewhere', '1 2 2 2', '1 1 2 2', 4, 'reused 3'],
  ['terms without ids', '1 2 2 2', '1 2 2', 3, 'none'],
];

for (const [name, leader, member, commit, found] of CASES) {
  t.test(name, (t) => {
    t.equal(conflict(logOf(leader), logOf(member), commit), found);
    t.equal(conflict(compacted(logOf(leader)), logOf(member), commit), found, 'the leader has compacted');
    t.equal(conflict(logOf(leader), compacted(logOf(member)), commit), found, 'the member has compacted');
    t.end();
  });
}

t.test('a checkpoint of an older release matches every id, and still shows its term', (t) => {
  const old = (text: string): RaftLog => compacted(logOf(text), true);
  t.equal(conflict(logOf('1a 2b 2 2'), old('1a 2b 2'), 3), 'none');
  t.equal(conflict(old('1a 2b 2 2'), logOf('1a 2b 2'), 3), 'none');
  t.equal(conflict(logOf('1a 1 1 3c'), old('1a 2b 2'), 3), 'lacks 3');
  t.equal(conflict(old('1a 1 1 1'), logOf('1a 2b 2'), 3), 'lacks 3');
  t.end();
});

t.test('the starts are bounded, and a forgotten one is no conflict', (t) => {
  const after = (terms: number): RaftLog => logOf(Array.from({ length: terms }, (_, at) => `${at + 1}a`).join(' '));
  t.equal(conflict(after(LIMITS.termStarts), logOf('1x'), 1), 'reused 1');
  t.equal(after(LIMITS.termStarts + 1).termStarts.length, LIMITS.termStarts);
  t.equal(conflict(after(LIMITS.termStarts + 1), logOf('1a'), 1), 'none');
  t.end();
});

t.test('a truncated term is forgotten', (t) => {
  const log = logOf('1a 2b 2');
  log.truncateFrom(logIndex(2));
  t.strictSame(log.termStarts, logOf('1a').termStarts);
  t.end();
});

t.test('an epoch header is read beside a term id', (t) => {
  for (const header of [
    { lossPossible: false, writeQuorum: null },
    { lossPossible: true, writeQuorum: null },
    { lossPossible: true, writeQuorum: 2 },
  ]) {
    const plain = encodeEpochHeader(header);
    const payload = withTermId(plain, createPrng(1));
    t.strictSame([decodeEpochHeader(payload, 2), withoutTermId(payload)], [header, plain]);
    t.equal(termIdOf({ kind: 'noop', payload }), termIdOf({ kind: 'noop', payload: withTermId(EMPTY, createPrng(1)) }));
  }
  t.end();
});

t.test('no term id makes a no-op look like a batch, with which a raft member compares every entry', (t) => {
  const prng = createPrng(1);
  const payloads = Array.from({ length: 5000 }, () => withTermId(EMPTY, prng));
  t.notOk(payloads.some((payload) => payload[0] !== 0 || sameCommands(payload, EMPTY)));
  t.end();
});
