import type { ReplicaId } from '../../../base/brand.js';
import type { DigestVerdict } from '../../../engines/messages.js';
import type { PageDigest } from '../../../kv/page-digest.js';

export type Verdict = Pick<DigestVerdict, 'differing' | 'majority'>;
export type Pages = ReadonlyMap<ReplicaId, Pick<PageDigest, 'digest' | 'versions'>>;

/** The hashes that members have reported for the same data. */
type Votes = ReadonlyMap<ReplicaId, number>;

/** Judges the pages of a leader-based group with `voters` voters, taken at one log position. Null if they are equal. */
export function judgeDigests(pages: Pages, voters: number): Verdict | null {
  return judge([new Map([...pages].map(([member, { digest }]) => [member, digest]))], voters);
}

/** Judges each version on the pages of a leaderless group. A member that lacks a version has no vote on it. */
export function judgeVersions(pages: Pages, voters: number): Verdict | null {
  if (judgeDigests(pages, voters) === null) return null;
  const byIdentity = new Map<number, Map<ReplicaId, number>>();
  for (const [member, { versions }] of pages) {
    for (let at = 0; at + 1 < versions.length; at += 2) {
      const identity = versions[at] as number;
      const votes = byIdentity.get(identity) ?? new Map<ReplicaId, number>();
      byIdentity.set(identity, votes.set(member, versions[at + 1] as number));
    }
  }
  return judge(byIdentity.values(), voters);
}

function judge(subjects: Iterable<Votes>, voters: number): Verdict | null {
  const concerned = new Set<ReplicaId>();
  const outvoted = new Set<ReplicaId>();
  let isTied = false;
  for (const votes of subjects) {
    const hashes = [...votes.values()];
    if (hashes.every((hash) => hash === hashes[0])) continue;
    const winner = hashes.find((hash) => 2 * hashes.filter((other) => other === hash).length > voters);
    isTied ||= winner === undefined;
    for (const [member, hash] of votes) {
      concerned.add(member);
      if (hash !== winner) outvoted.add(member);
    }
  }
  if (concerned.size === 0) return null;
  const all = [...concerned].sort();
  const majority = isTied ? [] : all.filter((member) => !outvoted.has(member));
  return { majority, differing: all.filter((member) => !majority.includes(member)) };
}

/** The verdict that two consecutive comparisons of a page share; null if they share none. */
export function confirmed(first: Verdict, second: Verdict): Verdict | null {
  const isTied = second.majority.length === 0;
  if (isTied !== (first.majority.length === 0)) return null;
  const differing = second.differing.filter((member) => first.differing.includes(member));
  return differing.length < (isTied ? 2 : 1) ? null : { majority: second.majority, differing };
}
