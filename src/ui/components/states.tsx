/** The words and tones of the states in a cluster view. */
import type { JSX } from 'preact';
import type { GroupHealth, GroupView, ReplicaState } from '../../observe/cluster-view.js';
import { Badge, type Tone } from './parts.js';

export const REPLICA_STATES: Readonly<Record<ReplicaState, readonly [label: string, tone: Tone]>> = {
  ready: ['Ready', 'good'],
  not_ready: ['Not ready', 'warn'],
  draining: ['Draining', 'warn'],
  unreachable: ['Unreachable', 'warn'],
  down: ['Down', 'bad'],
  unknown: ['Unknown', 'neutral'],
};

export const GROUP_HEALTH: Readonly<Record<GroupHealth, readonly [label: string, tone: Tone]>> = {
  healthy: ['Healthy', 'good'],
  degraded: ['Degraded', 'warn'],
  unavailable: ['Unavailable', 'bad'],
};

export function StateBadge({ state }: { readonly state: ReplicaState }): JSX.Element {
  const [label, tone] = REPLICA_STATES[state];
  return <Badge tone={tone}>{label}</Badge>;
}

/** The worst health among groups, with the number of groups that have it unless all do. */
export function HealthBadge({ groups }: { readonly groups: readonly GroupView[] }): JSX.Element {
  const count = (health: GroupHealth): number => groups.filter((group) => group.health === health).length;
  const worst = (['unavailable', 'degraded'] as const).find((health) => count(health) > 0) ?? 'healthy';
  const [label, tone] = GROUP_HEALTH[worst];
  return <Badge tone={tone}>{count(worst) === groups.length ? label : `${count(worst)} ${label.toLowerCase()}`}</Badge>;
}

/** A replica's part in a set of groups. */
export interface Share {
  readonly holds: number;
  readonly leads: number;
  readonly learns: number;
  /** The highest lag of its members. */
  readonly lag: number;
}

export const NO_SHARE: Share = { holds: 0, leads: 0, learns: 0, lag: 0 };

export function sharesOf(groups: readonly GroupView[]): ReadonlyMap<string, Share> {
  const shares = new Map<string, Share>();
  for (const { lag, leader, learners, voters } of groups) {
    for (const id of [...voters, ...learners]) {
      const share = shares.get(id) ?? NO_SHARE;
      shares.set(id, {
        holds: share.holds + 1,
        leads: share.leads + Number(id === leader),
        learns: share.learns + Number(learners.includes(id)),
        lag: Math.max(share.lag, Object.hasOwn(lag, id) ? (lag[id] ?? 0) : 0),
      });
    }
  }
  return shares;
}
