// The cluster diagram: replicas by region, with roles and links. A cluster that fits is drawn as a ring with every
// link; a larger one as tiles, with its broken links in words.

import '../styles/diagram.css';
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { hasLeader } from '../../base/engines.js';
import type { ClusterView, KeyspaceView, ReplicaState } from '../../observe/cluster-view.js';
import { formatCompact, formatNames } from '../format.js';
import { Icon, type IconName } from './icon.js';
import { TONE_ICONS, useWidth } from './parts.js';
import { byRegion, layOutRing, REGION_PADDING, type Point, type Ring } from './ring-layout.js';
import { NO_SHARE, REPLICA_STATES, sharesOf, type Share } from './states.js';

export interface DiagramReplica {
  readonly id: string;
  readonly region: string | null;
  readonly state: ReplicaState;
  /** The line below the name, such as `Leader`, `Leads 5/16` or `Down`. */
  readonly role: string;
  readonly isLeader: boolean;
  /** A short remark on the card's edge, such as `lag 120`. */
  readonly note: string | null;
  /** The replicas with which the link is broken. */
  readonly cutOffFrom: readonly string[];
  /** The followers of this leader, to which arrows point. */
  readonly replicatesTo: readonly string[];
}

/** Describes the replicas of a cluster by their roles in one keyspace. */
export function diagramReplicas({ replicas }: ClusterView, keyspace: KeyspaceView | undefined): DiagramReplica[] {
  const groups = keyspace?.groups ?? [];
  const shares = sharesOf(groups);
  // Arrows from the leaders of many partitions would cover every link.
  const [only] = groups.length === 1 ? groups : [];
  return replicas.map(({ cut_off_from: cutOffFrom, id, region, state }) => {
    const share = shares.get(id) ?? NO_SHARE;
    const hasRole = keyspace !== undefined && (state === 'ready' || share.leads > 0);
    return {
      id,
      region,
      state,
      role: hasRole ? roleOf(keyspace, share) : REPLICA_STATES[state][0],
      isLeader: share.leads > 0,
      note: share.lag > 0 ? `lag ${formatCompact(share.lag)}` : null,
      cutOffFrom,
      replicatesTo: only?.leader === id ? [...only.voters, ...only.learners] : [],
    };
  });
}

function roleOf(keyspace: KeyspaceView, { holds, leads, learns }: Share): string {
  const { length } = keyspace.groups;
  if (holds === 0) return 'No copy';
  if (!hasLeader(keyspace)) return holds === length ? 'Member' : `Holds ${holds}/${length}`;
  if (leads > 0) return length === 1 ? 'Leader' : `Leads ${leads}/${length}`;
  return learns === holds ? 'Learner' : 'Follower';
}

export interface DiagramProps {
  readonly replicas: readonly DiagramReplica[];
  readonly selected: string | null;
  /** Called with the replica that was clicked, or with null if it was the selected one. */
  readonly onSelect: (id: string | null) => void;
}

export function Diagram(props: DiagramProps): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const width = useWidth(frame);
  const ring = layOutRing(props.replicas, width);
  return (
    <div class="diagram" ref={frame}>
      {width > 0 && (ring === null ? <Tiles {...props} /> : <RingDiagram {...props} ring={ring} width={width} />)}
      <BrokenLinks replicas={props.replicas} />
      <p class="diagram-legend" aria-hidden="true">
        <span>
          <Icon name="crown" size={14} /> Leader
        </span>
        {ring === null ? <TileLegend /> : <RingLegend />}
      </p>
    </div>
  );
}

function RingLegend(): JSX.Element {
  const kinds = [['replicates', 'Replication'], ['up', 'Link up'], ['broken', 'Link down']] as const; // prettier-ignore
  return (
    <>
      {kinds.map(([kind, label]) => (
        <span key={kind}>
          <svg width="38" height="18">
            <Link from={{ x: 0, y: 9 }} to={{ x: 38, y: 9 }} kind={kind} />
          </svg>
          {label}
        </span>
      ))}
    </>
  );
}

function TileLegend(): JSX.Element {
  const icons = [['alert', 'Not ready'], ['x-circle', 'Down'], ['unplug', 'Link down']] as const; // prettier-ignore
  return (
    <>
      {icons.map(([icon, label]) => (
        <span key={icon}>
          <Icon name={icon} size={14} /> {label}
        </span>
      ))}
    </>
  );
}

/** A `dead` link ends at a replica that is down, which the replica's card already says. */
type LinkKind = 'up' | 'replicates' | 'broken' | 'dead';

function kindOf(from: DiagramReplica, to: DiagramReplica): LinkKind {
  if (from.state === 'down' || to.state === 'down') return 'dead';
  if (from.cutOffFrom.includes(to.id) || to.cutOffFrom.includes(from.id)) return 'broken';
  return from.replicatesTo.includes(to.id) ? 'replicates' : 'up';
}

function RingDiagram({
  ring,
  width,
  ...props
}: DiagramProps & { readonly ring: Ring; readonly width: number }): JSX.Element {
  const { card, centers, height, regions } = ring;
  const centerOf = ({ id }: DiagramReplica): Point => centers.get(id) ?? { x: 0, y: 0 };
  const links = props.replicas.flatMap((one, at) =>
    props.replicas.slice(at + 1).map((other) => {
      const [from, to] = other.replicatesTo.includes(one.id) ? [other, one] : [one, other];
      return { key: `${one.id} ${other.id}`, from: centerOf(from), to: centerOf(to), kind: kindOf(from, to) };
    }),
  );
  const layers: readonly LinkKind[] = ['dead', 'up', 'replicates', 'broken'];
  return (
    <div class={card.width < 120 ? 'ring small' : 'ring'} style={{ height: `${height}px` }}>
      <svg width={width} height={height} aria-hidden="true">
        {regions.map(({ label, name, outline }) => (
          <g key={name} class="ring-region">
            <polygon points={outline.map(({ x, y }) => `${x},${y}`).join(' ')} stroke-width={2 * REGION_PADDING} />
            <text {...label}>{name.length > 16 ? `${name.slice(0, 15)}…` : name}</text>
          </g>
        ))}
        {layers
          .flatMap((layer) => links.filter(({ kind }) => kind === layer))
          .map(({ key, ...link }) => (
            <Link key={key} {...link} />
          ))}
      </svg>
      {props.replicas.map((replica) => {
        const { x, y } = centerOf(replica);
        const box = { left: x - card.width / 2, top: y - card.height / 2, ...card };
        const style = Object.fromEntries(
          Object.entries(box).map(([name, pixels]) => [name, `${Math.round(pixels)}px`]),
        );
        return (
          <button key={replica.id} {...buttonOf(replica, 'node', props)} style={style}>
            <span class="node-icon">
              <Icon name={iconOf(replica) ?? 'server'} size={18} />
            </span>
            <span class="node-text">
              <b>{replica.id}</b> <span>{replica.role}</span>
            </span>{' '}
            {replica.note !== null && <span class="node-note">{replica.note}</span>}
          </button>
        );
      })}
    </div>
  );
}

function Link({ from, kind, to }: { readonly from: Point; readonly to: Point; readonly kind: LinkKind }): JSX.Element {
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  // The mark is off the middle, where the links of a ring cross.
  const mark = `translate(${from.x + 0.42 * (to.x - from.x)} ${from.y + 0.42 * (to.y - from.y)})`;
  return (
    <g class={`link ${kind}`}>
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
      {kind === 'replicates' && <path d="M-5-5.5 6 0-5 5.5z" transform={`${mark} rotate(${degrees})`} />}
      {kind === 'broken' && (
        <g transform={mark}>
          <circle r="8" />
          <path d="m-3-3 6 6m0-6-6 6" />
        </g>
      )}
    </g>
  );
}

function iconOf({ isLeader, state }: DiagramReplica): IconName | null {
  if (isLeader) return 'crown';
  return state === 'ready' ? null : TONE_ICONS[REPLICA_STATES[state][1]];
}

function buttonOf(
  replica: DiagramReplica,
  shape: string,
  { onSelect, selected }: DiagramProps,
): JSX.IntrinsicElements['button'] {
  const { id, isLeader, note, region, role, state } = replica;
  const description = [`${id} ${role}`, note, region === null ? null : `in ${region}`]
    .filter((part) => part !== null)
    .join(', ');
  return {
    class: `${shape} ${REPLICA_STATES[state][1]}${isLeader ? ' leader' : ''}`,
    title: description,
    'aria-label': description,
    'aria-pressed': id === selected,
    onClick: () => onSelect(id === selected ? null : id),
  };
}

/** The tiles that are marked as cut off: those apart from the selected replica, or else the smaller side of a partition. */
function cutOffTiles({ replicas, selected }: DiagramProps): ReadonlySet<string> {
  const chosen = replicas.find(({ id }) => id === selected);
  if (chosen !== undefined) return new Set(chosen.cutOffFrom);
  const running = replicas.filter(({ state }) => state !== 'down');
  const fewest = Math.min(...running.map(({ cutOffFrom }) => cutOffFrom.length));
  const worse = running.filter(({ cutOffFrom }) => cutOffFrom.length > fewest);
  return new Set((worse.length === 0 && fewest > 0 ? running : worse).map(({ id }) => id));
}

function Tiles(props: DiagramProps): JSX.Element {
  const cutOff = cutOffTiles(props);
  return (
    <div class="tile-regions">
      {[...byRegion(props.replicas)].map(([region, members]) => (
        <div key={region} class="tile-region" role="group" aria-label={region ?? 'No region'}>
          <p>
            <b>{region ?? 'No region'}</b>
            {members.filter(({ state }) => state === 'ready').length} of {members.length} ready
          </p>
          <div class="tiles">
            {members.map((replica) => {
              const icon = iconOf(replica);
              return (
                <button key={replica.id} {...buttonOf(replica, 'tile', props)}>
                  {icon !== null && <Icon name={icon} size={13} />}
                  <span>{replica.id}</span>
                  {cutOff.has(replica.id) && <Icon name="unplug" size={13} />}
                </button>
              );
            })}
          </div>
        </div>
      ))}
    </div>
  );
}

/** Names a set of replicas: by regions if it is large and consists of whole ones. */
function sideName(ids: readonly string[], replicas: readonly DiagramReplica[]): string {
  const regions = new Set(replicas.flatMap(({ id, region }) => (ids.includes(id) ? (region ?? []) : [])));
  const whole = replicas.filter(({ region, state }) => state !== 'down' && region !== null && regions.has(region));
  const areWhole = whole.length === ids.length && whole.every(({ id }) => ids.includes(id));
  return formatNames(areWhole && ids.length > 4 ? [...regions] : ids);
}

/** The broken links that are listed in words. */
const CUTS_MAX = 4;

/** Lists broken links by sets of replicas, so that a partition is one line. */
function BrokenLinks({ replicas }: Pick<DiagramProps, 'replicas'>): JSX.Element | null {
  const sides = new Map<string, readonly [near: readonly string[], far: readonly string[]]>();
  for (const { cutOffFrom, id } of replicas.filter(({ cutOffFrom: { length } }) => length > 0)) {
    const key = cutOffFrom.toSorted().join();
    sides.set(key, [[...(sides.get(key)?.[0] ?? []), id], cutOffFrom]);
  }
  const listed = new Set<string>();
  const cuts = [...sides.values()]
    .toSorted(([, one], [, other]) => other.length - one.length)
    .flatMap(([near, far]) => {
      const unlisted = far.filter((id) => !listed.has(id));
      for (const id of near) listed.add(id);
      return unlisted.length === 0 ? [] : `No link from ${sideName(near, replicas)} to ${sideName(unlisted, replicas)}`;
    });
  if (cuts.length === 0) return null;
  return (
    <ul class="broken-links" aria-label="Broken links">
      {cuts.slice(0, CUTS_MAX).map((text) => (
        <li key={text}>
          <Icon name="unplug" /> {text}
        </li>
      ))}
      {cuts.length > CUTS_MAX && <li>and {cuts.length - CUTS_MAX} more</li>}
    </ul>
  );
}
