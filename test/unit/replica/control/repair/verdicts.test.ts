import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import {
  confirmed,
  judgeDigests,
  judgeVersions,
  type Pages,
  type Verdict,
} from '../../../../../src/replica/control/repair/verdicts.js';

function digests(...all: number[]): Pages {
  return new Map(all.map((digest, at) => [replicaId(`n${at + 1}`), { digest, versions: [] }]));
}

/** Each page maps the identity of a version to its contents. */
function versions(...pages: Record<number, number>[]): Pages {
  return new Map(
    pages.map((page, at) => [
      replicaId(`n${at + 1}`),
      { digest: at, versions: Object.entries(page).flat().map(Number) },
    ]),
  );
}

function verdict(majority: number[], differing: number[]): Verdict {
  const named = (ids: number[]) => ids.map((id) => replicaId(`n${id}`));
  return { majority: named(majority), differing: named(differing) };
}

t.test('a majority is one of all voters, not of those that answered', async (t) => {
  t.equal(judgeDigests(digests(7, 7), 3), null);
  t.strictSame(judgeDigests(digests(8, 7, 7), 3), verdict([2, 3], [1]));
  t.strictSame(judgeDigests(digests(7, 8, 7, 9, 7), 5), verdict([1, 3, 5], [2, 4]));
  t.strictSame(judgeDigests(digests(8, 7, 7), 5), verdict([], [1, 2, 3]));
  t.strictSame(judgeDigests(digests(7, 8, 9), 3), verdict([], [1, 2, 3]));
  t.strictSame(judgeDigests(digests(7, 7, 8, 8), 4), verdict([], [1, 2, 3, 4]));
});

t.test('versions are judged among the members that hold them', async (t) => {
  t.equal(judgeVersions(versions({ 1: 7, 2: 7 }, { 1: 7, 3: 8 }, {}), 3), null);
  t.strictSame(judgeVersions(versions({ 1: 7, 2: 7 }, { 1: 8 }, { 1: 7, 3: 9 }), 3), verdict([1, 3], [2]));
  t.strictSame(judgeVersions(versions({ 1: 7 }, { 1: 8 }, { 2: 7 }), 3), verdict([], [1, 2]));
  const eachWrong = versions({ 1: 0, 2: 7, 3: 7 }, { 1: 7, 2: 0, 3: 7 }, { 1: 7, 2: 7, 3: 0 });
  t.strictSame(judgeVersions(eachWrong, 3), verdict([], [1, 2, 3]), 'no copy is left to rebuild from');
});

t.test('only what both comparisons found is confirmed', async (t) => {
  t.strictSame(confirmed(verdict([1, 2, 3], [4, 5]), verdict([1, 2, 3, 4], [5])), verdict([1, 2, 3, 4], [5]));
  t.equal(confirmed(verdict([1, 2], [3]), verdict([1, 3], [2])), null);
  t.equal(confirmed(verdict([], [1, 3]), verdict([1, 2], [3])), null);
  t.equal(confirmed(verdict([], [1, 2]), verdict([], [1, 3])), null);
  t.strictSame(confirmed(verdict([], [1, 2]), verdict([], [1, 2])), verdict([], [1, 2]));
});
