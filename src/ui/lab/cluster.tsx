/** The replicas of the lab with their roles and links. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import {
  ORDERED_ENGINES,
  type ClusterDocument,
  type OrderedEngine,
  type ReplicaDocument,
  type ReplicaState,
} from '../../lab/live/documents.js';
import { Diagram, type DiagramReplica } from '../components/diagram.js';
import { Icon } from '../components/icon.js';
import { Card } from '../components/parts.js';
import { formatDuration, formatNames } from '../format.js';

const STATES: Readonly<Record<Exclude<ReplicaState, 'running'>, Pick<DiagramReplica, 'role' | 'state'>>> = {
  starting: { role: 'Starting', state: 'unknown' },
  joining: { role: 'Rebuilding', state: 'not_ready' },
  paused: { role: 'Paused', state: 'not_ready' },
  killed: { role: 'Killed', state: 'down' },
  wiped: { role: 'Wiped', state: 'down' },
};

export interface ClusterProps {
  readonly cluster: ClusterDocument;
  /** The replica or region at which the fault controls aim; null until the viewer has chosen one. */
  readonly target: string | null;
  readonly onTarget: (target: string) => void;
}

export function ClusterCard({ cluster, onTarget, target }: ClusterProps): JSX.Element {
  const [engine, setEngine] = useState<OrderedEngine>('raft');
  const engines = (
    <div class="segmented" role="group" aria-label="Show the roles in">
      {ORDERED_ENGINES.map((each) => (
        <button key={each} aria-pressed={each === engine} onClick={() => setEngine(each)}>
          {each}
        </button>
      ))}
    </div>
  );
  return (
    <Card title="Replicas" actions={engines} class="lab-cluster">
      <Diagram
        replicas={cluster.replicas.map((replica) => diagramReplica(replica, cluster, engine))}
        selected={target}
        onSelect={(name) => (name === null ? undefined : onTarget(name))}
      />
      <Remarks cluster={cluster} />
    </Card>
  );
}

function diagramReplica(replica: ReplicaDocument, cluster: ClusterDocument, engine: OrderedEngine): DiagramReplica {
  const { clock_offset_ms: offsetMs, detail, id, name, region, roles, state } = replica;
  const isLeader = cluster.leaders[engine] === name;
  const cutOffFrom = cluster.links.flatMap(({ between, cut }) =>
    cut && between.includes(name) ? between.filter((each) => each !== name) : [],
  );
  const own = roles[engine]?.role ?? 'follower';
  const role = isLeader ? 'Leader' : own === 'leader' ? 'Deposed' : /candidate/.test(own) ? 'Candidate' : 'Follower';
  const clock = `clock ${offsetMs > 0 ? '+' : '−'}${formatDuration(Math.abs(offsetMs))}`;
  const term = isLeader && engine === 'raft' ? `term ${roles.raft?.term}` : null;
  return {
    id: name,
    region,
    ...(state === 'running' ? { role, state: detail === null ? 'ready' : 'not_ready' } : STATES[state]),
    isLeader,
    note: offsetMs === 0 ? (term ?? (id === name ? null : `as ${id}`)) : clock,
    cutOffFrom,
    replicatesTo: isLeader ? cluster.replicas.map((each) => each.name) : [],
  };
}

/** The faults that the diagram does not draw: slow and lossy links, and the reasons of crashes and stalled joins. */
function Remarks({ cluster: { links, replicas } }: { readonly cluster: ClusterDocument }): JSX.Element | null {
  const impaired = new Map<string, readonly string[]>();
  for (const { between, delay_ms: delayMs, loss_percent: loss } of links) {
    const faults = [delayMs > 0 && `${delayMs} ms of delay`, loss > 0 && `${loss} % loss`]
      .filter(Boolean)
      .join(' and ');
    if (faults !== '') impaired.set(faults, [...(impaired.get(faults) ?? []), between.join('–')]);
  }
  const remarks = [
    ...[...impaired].map(([faults, pairs]) => `${faults} on ${formatNames(pairs)}`),
    ...replicas.flatMap(({ detail, name }) => (detail === null ? [] : `${name}: ${detail}`)),
  ];
  if (remarks.length === 0) return null;
  return (
    <ul class="lab-remarks" aria-label="Other faults">
      {remarks.map((text) => (
        <li key={text}>
          <Icon name="alert" /> {text}
        </li>
      ))}
    </ul>
  );
}
