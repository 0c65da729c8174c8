import '../styles/keyspaces.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { hasLeader } from '../../base/engines.js';
import type { ClusterView, GroupView, KeyspaceView, ReplicaView } from '../../observe/cluster-view.js';
import { Icon } from '../components/icon.js';
import { Badge, Card, Empty, Notice, PageHeader, Scroll, TONE_ICONS, usePages } from '../components/parts.js';
import { GROUP_HEALTH, HealthBadge, sharesOf } from '../components/states.js';
import { compareNames, formatBytes, formatCompact, formatCount, formatNames, plural, sum, UNKNOWN } from '../format.js';
import type { ViewProps } from '../shell/app.js';
import { linkTo } from '../shell/location.js';

const KEYSPACES_PER_PAGE = 10;
const PARTITIONS_PER_PAGE = 16;
/** The members that a row names; a keyspace that is not placed has one on every replica. */
const MEMBERS_SHOWN_MAX = 7;

const ENGINES: Readonly<Record<KeyspaceView['engine'], string>> = {
  raft: 'An elected leader orders all writes, and a majority has each one before it is acknowledged.',
  semisync: 'A leader orders all writes, and its write quorum of followers has each one before it is acknowledged.',
  causal: 'Every member accepts writes, and shows a write only after those that it depends on.',
  lww: 'Every member accepts writes, even when it is cut off. Of concurrent writes, the last one wins.',
};

export function Keyspaces({ cluster, parameters }: ViewProps): JSX.Element {
  const { keyspaces } = cluster;
  const selected = keyspaces.find(({ name }) => name === parameters.get('keyspace')) ?? keyspaces[0];
  const [shown, pager] = usePages(keyspaces, KEYSPACES_PER_PAGE);
  const hasBounds = keyspaces.some(({ bound }) => bound !== undefined);
  const groups = sum(keyspaces.map((keyspace) => keyspace.groups.length));
  return (
    <>
      <PageHeader
        title="Keyspaces"
        subtitle={`${plural(keyspaces.length, 'keyspace')} in ${plural(groups, 'replication group')}`}
      />
      <Card title="All keyspaces" isFlush>
        <Scroll label="Table of keyspaces">
          <table>
            <thead>
              <tr>
                <th>Keyspace</th>
                <th class="number" title="Redis database">
                  Database
                </th>
                <th>Health</th>
                <th>Engine</th>
                <th>Leaders</th>
                <th class="number">Partitions</th>
                <th class="number">Keys</th>
                {hasBounds && <th>Bound</th>}
                <th>In progress</th>
              </tr>
            </thead>
            <tbody>
              {shown.map((keyspace) => (
                <KeyspaceRow
                  key={keyspace.name}
                  keyspace={keyspace}
                  isSelected={keyspace === selected}
                  showsBound={hasBounds}
                />
              ))}
            </tbody>
          </table>
        </Scroll>
        {pager}
      </Card>
      {selected !== undefined && <Partitions key={selected.name} keyspace={selected} cluster={cluster} />}
    </>
  );
}

function leadersOf(keyspace: KeyspaceView): string {
  if (!hasLeader(keyspace)) return 'Leaderless';
  const leaders = [...sharesOf(keyspace.groups)].filter(([, { leads }]) => leads > 0);
  if (leaders.length === 0) return 'None';
  if (leaders.length > 3) return `on ${leaders.length} replicas`;
  return formatNames(leaders.map(([id, { leads }]) => (keyspace.groups.length === 1 ? id : `${id} (${leads})`)));
}

function Bound({ bound }: Required<Pick<KeyspaceView, 'bound'>>): JSX.Element {
  const { counting, max_bytes: maxBytes, policy, stored_bytes: storedBytes } = bound;
  const percent = Math.floor((100 * storedBytes) / maxBytes);
  return (
    <>
      <div
        title={`${formatBytes(storedBytes)} stored`}
      >{`${counting ? '≥ ' : ''}${percent}% of ${formatBytes(maxBytes)}`}</div>
      {policy === 'noeviction' && storedBytes > maxBytes ? (
        <Badge tone="warn">{policy}</Badge>
      ) : (
        <code class="tag">{policy}</code>
      )}
    </>
  );
}

function KeyspaceRow({
  isSelected,
  keyspace,
  showsBound,
}: {
  readonly keyspace: KeyspaceView;
  readonly isSelected: boolean;
  readonly showsBound: boolean;
}): JSX.Element {
  const { database, engine, groups, name, split } = keyspace;
  const moves = keyspace.moves.length + keyspace.moves_left;
  const counts = groups.flatMap(({ keys }) => keys ?? []);
  return (
    <tr class={isSelected ? 'selectable selected' : 'selectable'}>
      <th scope="row">
        <a class="row-link" href={linkTo('keyspaces', { keyspace: name })} aria-current={isSelected}>
          {name}
        </a>
      </th>
      <td class="number">{database ?? UNKNOWN}</td>
      <td>
        <HealthBadge groups={groups} />
      </td>
      <td>
        <code class="tag">{engine}</code>
      </td>
      <td>{leadersOf(keyspace)}</td>
      <td class="number">{formatCount(groups.length)}</td>
      <td class="number">
        {counts.length > 0 && counts.length < groups.length && '≥ '}
        {formatCount(counts.length === 0 ? null : sum(counts))}
      </td>
      {showsBound && <td>{keyspace.bound === undefined ? UNKNOWN : <Bound bound={keyspace.bound} />}</td>}
      <td>
        {split !== null && (
          <Badge tone="info" icon="split">
            Split
          </Badge>
        )}{' '}
        {moves > 0 && (
          <Badge tone="info" icon="arrow">
            {plural(moves, 'move')}
          </Badge>
        )}
        {split === null && moves === 0 && UNKNOWN}
      </td>
    </tr>
  );
}

function Partitions({
  cluster,
  keyspace,
}: {
  readonly keyspace: KeyspaceView;
  readonly cluster: ClusterView;
}): JSX.Element {
  const { engine, groups, name, reads, siblings } = keyspace;
  const [onlyTroubled, setOnlyTroubled] = useState(false);
  const replicas = new Map(cluster.replicas.map((replica) => [replica.id, replica]));
  const rows = [...groups.entries()].filter(([, { health }]) => !onlyTroubled || health !== 'healthy');
  const [shown, pager] = usePages(rows, PARTITIONS_PER_PAGE);
  const actions = (
    <>
      {groups.length > 1 && (
        <label class="inline-field">
          <input type="checkbox" checked={onlyTroubled} onChange={() => setOnlyTroubled(!onlyTroubled)} /> Only
          unhealthy
        </label>
      )}
      <a class="button" href={linkTo('keys', { keyspace: name })}>
        <Icon name="key" /> Browse keys
      </a>
    </>
  );
  return (
    <Card title={`Partitions of ${name}`} actions={actions} isFlush>
      <div class="keyspace-summary">
        <p class="muted">
          {ENGINES[engine]} {siblings && 'Concurrent values are kept as siblings.'} Default read consistency:{' '}
          <code>{reads}</code>.
        </p>
        <Changes keyspace={keyspace} />
        {groups.length > PARTITIONS_PER_PAGE && <PartitionMap keyspace={keyspace} />}
      </div>
      {rows.length === 0 ? (
        <Empty icon="check-circle" title="All partitions are healthy" />
      ) : (
        <Scroll label="Table of partitions">
          <table>
            <thead>
              <tr>
                <th>Partition</th>
                <th>Health</th>
                <th>Members</th>
                {hasLeader(keyspace) && <th class="number">{engine === 'raft' ? 'Term' : 'Epoch'}</th>}
                <th class="number">Keys</th>
              </tr>
            </thead>
            <tbody>
              {shown.map(([partition, group]) => (
                <tr key={partition}>
                  <th scope="row">{partition}</th>
                  <td>
                    <HealthBadge groups={[group]} />
                  </td>
                  <td>
                    <Members group={group} replicas={replicas} />
                  </td>
                  {hasLeader(keyspace) && <td class="number">{formatCount(group.term)}</td>}
                  <td class="number">{formatCount(group.keys)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
      {pager}
    </Card>
  );
}

/** The split and the moves in progress. */
function Changes({
  keyspace: { groups, moves, moves_left: left, split },
}: {
  readonly keyspace: KeyspaceView;
}): JSX.Element {
  return (
    <>
      {split !== null && (
        <Notice
          tone={split.holds_writes ? 'warn' : 'info'}
          title={`Splitting ${plural(groups.length, 'partition')} into ${2 * groups.length}`}
        >
          {split.holds_writes
            ? 'Writes are held until the children take over.'
            : 'The data is being copied, and writes go on.'}
          {split.waits_for.length > 0 && ` Waiting for ${formatNames(split.waits_for)}.`}
        </Notice>
      )}
      {moves.length + left > 0 && (
        <Notice tone="info" title={`${plural(moves.length, 'move')} running, ${formatCount(left)} waiting`}>
          <ul>
            {moves.map(({ arrived, from, partition, to }) => (
              <li key={`${partition} ${from} ${to}`}>
                Partition {partition}
                {from !== null && ` from ${from}`}
                {to !== null && ` to ${to}`}: {arrived || to === null ? 'removing the old copy' : 'copying'}
              </li>
            ))}
          </ul>
        </Notice>
      )}
    </>
  );
}

/** One cell per partition. The table has the same facts, so screen readers get only the counts. */
function PartitionMap({ keyspace: { groups, moves } }: { readonly keyspace: KeyspaceView }): JSX.Element {
  const moving = new Set(moves.map(({ partition }) => partition));
  const counts = Object.entries(GROUP_HEALTH).map(([health, [label, tone]]) => {
    const { length } = groups.filter((group) => group.health === health);
    return (
      length > 0 && (
        <Badge key={health} tone={tone}>
          {length} {label.toLowerCase()}
        </Badge>
      )
    );
  });
  return (
    <>
      <p class="row">{counts}</p>
      <div class="partition-map" aria-hidden="true">
        {groups.map(({ health, leader }, partition) => {
          const [label, tone] = GROUP_HEALTH[health];
          const icon = health === 'healthy' ? (moving.has(partition) ? 'arrow' : null) : TONE_ICONS[tone];
          const title = `Partition ${partition}: ${label.toLowerCase()}${leader === null ? '' : `, led by ${leader}`}`;
          return (
            <span key={partition} class={icon === 'arrow' ? 'info' : tone} title={title}>
              {icon === null ? partition : <Icon name={icon} size={13} />}
            </span>
          );
        })}
      </div>
    </>
  );
}

/** The members of a group: the leader first, then those that are down or cut off from it. */
function Members({
  group,
  replicas,
}: {
  readonly group: GroupView;
  readonly replicas: ReadonlyMap<string, ReplicaView>;
}): JSX.Element {
  const { leader, learners, voters } = group;
  const lags = new Map(Object.entries(group.lag));
  const cutOff = replicas.get(leader ?? '')?.cut_off_from ?? [];
  const unsound = new Map(Object.entries(group.unsound));
  const troubleOf = (id: string): string | false =>
    replicas.get(id)?.state === 'down' ? 'down' : (unsound.get(id) ?? (cutOff.includes(id) && 'cut off'));
  const rank = (id: string): number => (id === leader ? 0 : troubleOf(id) === false ? 2 : 1);
  const all = [...voters, ...learners].toSorted((one, other) => rank(one) - rank(other) || compareNames(one, other));
  return (
    <ul class="members">
      {all.slice(0, MEMBERS_SHOWN_MAX).map((id) => {
        const lag = lags.get(id);
        const remarks = [
          id === leader && 'leader',
          learners.includes(id) && 'learner',
          troubleOf(id),
          lag !== undefined && `lag ${formatCompact(lag)}`,
        ].filter((remark) => remark !== false);
        return (
          <li key={id} class={['leader', 'bad', ''][rank(id)]}>
            {rank(id) < 2 && <Icon name={id === leader ? 'crown' : 'x-circle'} size={13} />}
            <b>{id}</b> {remarks.join(', ')}
          </li>
        );
      })}
      {all.length > MEMBERS_SHOWN_MAX && <li>{all.length - MEMBERS_SHOWN_MAX} more</li>}
    </ul>
  );
}
