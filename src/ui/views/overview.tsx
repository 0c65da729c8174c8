import '../styles/overview.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { hasLeader } from '../../base/engines.js';
import type {
  ArchiveView,
  ClusterView,
  EventView,
  FindingView,
  ReplicaView,
  TrafficView,
} from '../../observe/cluster-view.js';
import { Chart } from '../components/chart.js';
import { Diagram, diagramReplicas } from '../components/diagram.js';
import { Icon } from '../components/icon.js';
import { Badge, Card, Empty, PageHeader, Scroll, Stat, TONE_ICONS, usePages } from '../components/parts.js';
import { HealthBadge, NO_SHARE, sharesOf, StateBadge } from '../components/states.js';
import {
  formatCompact,
  formatCount,
  formatDuration,
  formatLatency,
  formatNames,
  formatTime,
  plural,
  UNKNOWN,
} from '../format.js';
import type { ViewProps } from '../shell/app.js';
import { live } from '../shell/live.js';
import { navigate } from '../shell/location.js';
import { useStore } from '../shell/store.js';

const REPLICAS_PER_PAGE = 12;

export function Overview({ cluster, history, parameters }: ViewProps): JSX.Element {
  const { events, findings, keyspaces, replicas } = cluster;
  const [selected, select] = useState<string | null>(null);
  const keyspace =
    keyspaces.find(({ name }) => name === parameters.get('keyspace')) ?? keyspaces.find(hasLeader) ?? keyspaces[0];
  const replica = replicas.find(({ id }) => id === selected);
  const regions = new Set(replicas.flatMap(({ region }) => region ?? [])).size;
  const where = regions === 0 ? '' : ` in ${plural(regions, 'region')}`;
  const roles = (
    <label class="inline-field">
      Roles in
      <select
        value={keyspace?.name}
        onChange={({ currentTarget }) => navigate('overview', { keyspace: currentTarget.value }, true)}
      >
        {keyspaces.map(({ engine, name }) => (
          <option key={name} value={name}>
            {name} ({engine})
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <>
      <PageHeader
        title="Overview"
        subtitle={`Cluster ${cluster.cluster}: ${plural(replicas.length, 'replica')}${where}`}
      >
        <Verdict cluster={cluster} />
      </PageHeader>
      <Figures cluster={cluster} />
      <Archives cluster={cluster} />
      <div class="overview-top">
        <Card title="Replicas and links" actions={roles} class="overview-diagram">
          <Diagram replicas={diagramReplicas(cluster, keyspace)} selected={selected} onSelect={select} />
          {replica !== undefined && <ReplicaDetails replica={replica} />}
        </Card>
        <Traffic history={history} />
      </div>
      <div class="columns">
        <Findings findings={findings} />
        <Events events={events} nowMs={cluster.time_ms} />
      </div>
      <Replicas cluster={cluster} />
    </>
  );
}

function Verdict({ cluster }: { readonly cluster: ClusterView }): JSX.Element {
  const { archives, findings, keyspaces, replicas } = cluster;
  if (useStore(live).phase !== 'live')
    return (
      <Badge tone="neutral" icon="clock">
        As of {formatTime(cluster.time_ms)}
      </Badge>
    );
  const groups = keyspaces.flatMap((keyspace) => keyspace.groups);
  const unavailable = groups.filter(({ health }) => health === 'unavailable').length;
  if (unavailable > 0) return <Badge tone="bad">{plural(unavailable, 'group')} unavailable</Badge>;
  const isWhole = groups.every(({ health }) => health === 'healthy');
  if (!isWhole || replicas.some(({ state }) => state !== 'ready' && state !== 'unknown'))
    return <Badge tone="warn">Degraded</Badge>;
  if (archives.some(({ is_running: isRunning }) => !isRunning)) return <Badge tone="warn">An archiver is silent</Badge>;
  if (findings.length > 0 && findings.every(({ finding }) => PROGRESS.has(finding)))
    return <Badge tone="info">Members are changing</Badge>;
  return findings.length > 0 ? (
    <Badge tone="warn">{plural(findings.length, 'finding')}</Badge>
  ) : (
    <Badge tone="good">All is well</Badge>
  );
}

function Figures({ cluster: { keyspaces, replicas, traffic } }: { readonly cluster: ClusterView }): JSX.Element {
  const groups = keyspaces.flatMap((keyspace) => keyspace.groups);
  const ready = replicas.filter(({ state }) => state === 'ready').length;
  const down = replicas.filter(({ state }) => state === 'down').length;
  const available = groups.filter(({ health }) => health !== 'unavailable').length;
  const failed = traffic?.failed_per_s ?? 0;
  return (
    <dl class="stats">
      <Stat label="Replicas ready" value={formatCount(ready)} unit={`of ${replicas.length}`}>
        {down > 0 && <Badge tone="bad">{down} down</Badge>}
        {ready + down < replicas.length && <Badge tone="warn">{replicas.length - ready - down} not ready</Badge>}
        {ready === replicas.length && <Badge tone="good">All ready</Badge>}
      </Stat>
      <Stat label="Groups available" value={formatCount(available)} unit={`of ${formatCount(groups.length)}`}>
        <HealthBadge groups={groups} />
      </Stat>
      <Stat
        label="Throughput"
        value={formatCompact(traffic && traffic.reads_per_s + traffic.writes_per_s)}
        unit="requests/s"
      >
        {failed > 0 ? <Badge tone="warn">{formatCompact(failed)}/s failed</Badge> : traffic && 'None failed'}
      </Stat>
      <Stat label="Latency, p99" value={formatLatency(traffic?.p99_ms ?? null)}>
        {(traffic?.p50_ms ?? null) === null ? 'No requests now' : `Median ${formatLatency(traffic?.p50_ms ?? null)}`}
      </Stat>
    </dl>
  );
}

/** Says up to when the cluster can be restored. */
function Archives({ cluster: { archives, time_ms: nowMs } }: { readonly cluster: ClusterView }): JSX.Element {
  return (
    <section class="card archives" aria-label="Archives">
      {archives.map((archive) => (
        <Archive key={archive.target} archive={archive} nowMs={nowMs} />
      ))}
      {archives.length === 0 && (
        <p class="muted">
          No archive is known. <code>kvorum archive run</code> keeps the cluster restorable to any moment.
        </p>
      )}
    </section>
  );
}

function Archive({ archive, nowMs }: { readonly archive: ArchiveView; readonly nowMs: number }): JSX.Element {
  const { is_running: isRunning, restorable_to_ms: toMs, target, trouble } = archive;
  return (
    <div>
      <div class="row">
        <b>{toMs === null ? 'Not restorable yet' : `Restorable up to ${formatTime(toMs, nowMs)}`}</b>
        <span class="muted">
          {toMs !== null && `${formatDuration(nowMs - toMs)} ago, `}from <code>{target}</code>
        </span>
        {isRunning && trouble === null && <Badge tone="good">Archiving</Badge>}
        {isRunning && trouble !== null && <Badge tone="warn">Archiver fails</Badge>}
        {!isRunning && <Badge tone="warn">Archiver is silent</Badge>}
      </div>
      {trouble !== null && <p class="hint">Last error: {trouble}</p>}
      {!isRunning && (
        <p class="hint">
          The archiver has stopped, its credentials are refused, or it reaches no majority.{' '}
          <code>kvorum archive show</code> reads the exact time from the archive.
        </p>
      )}
    </div>
  );
}

function Traffic({ history }: Pick<ViewProps, 'history'>): JSX.Element {
  const timesMs = history.map(({ atMs }) => atMs);
  const valuesOf = (field: keyof TrafficView): (number | null)[] =>
    history.map(({ traffic }) => traffic?.[field] ?? null);
  const emptyText = history.some(({ traffic }) => traffic !== null)
    ? `No requests since ${formatTime(timesMs[0] ?? 0)}`
    : 'Measuring…';
  return (
    <>
      <Card title="Throughput" actions={<span class="hint">requests per second</span>}>
        <Chart
          label="Requests per second"
          timesMs={timesMs}
          format={formatCompact}
          emptyText={emptyText}
          series={[
            { label: 'Reads', color: '--series-1', values: valuesOf('reads_per_s') },
            { label: 'Writes', color: '--series-2', values: valuesOf('writes_per_s') },
            { label: 'Failed', color: '--bad', values: valuesOf('failed_per_s') },
          ]}
        />
      </Card>
      <Card title="Latency" actions={<span class="hint">within the replicas</span>}>
        <Chart
          label="Latency of requests"
          timesMs={timesMs}
          format={formatLatency}
          emptyText={emptyText}
          series={[
            { label: 'Median', color: '--series-1', values: valuesOf('p50_ms') },
            { label: 'p99', color: '--series-3', values: valuesOf('p99_ms') },
          ]}
        />
      </Card>
    </>
  );
}

function ReplicaDetails({ replica }: { readonly replica: ReplicaView }): JSX.Element {
  const facts = [
    ['Region', replica.region],
    ['HTTP', replica.http],
    ['Redis', replica.redis],
    ['Version', replica.version],
    ['No link to', replica.cut_off_from.length === 0 ? null : formatNames(replica.cut_off_from, 12)],
    ['Reason', replica.detail],
  ].filter(([, value]) => value !== null);
  return (
    <div class="replica-details" role="group" aria-label={`Replica ${replica.id}`}>
      <h3>
        {replica.id} <StateBadge state={replica.state} />
      </h3>
      <dl class="facts">
        {facts.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

/** The findings that need no operator. */
const PROGRESS: ReadonlySet<string> = new Set(['member_joining', 'member_leaving']);

/** Lists the findings of `doctor`. Equal findings of several replicas are one entry. */
function Findings({ findings }: { readonly findings: readonly FindingView[] }): JSX.Element {
  const merged = new Map<string, FindingView & { readonly replicas: readonly string[] }>();
  for (const finding of findings) {
    const key = `${finding.finding} ${finding.detail}`;
    merged.set(key, { ...finding, replicas: [...(merged.get(key)?.replicas ?? []), finding.replica] });
  }
  return (
    <Card title="Findings" actions={<code class="hint">kvorum doctor</code>} isFlush>
      {findings.length === 0 ? (
        <Empty icon="check-circle" title="No findings">
          <p>Failed health checks, warnings, membership changes, and differing versions or clocks appear here.</p>
        </Empty>
      ) : (
        <Scroll label="List of findings">
          <ul class="feed">
            {[...merged].map(([key, { detail, finding, replicas }]) => (
              <li key={key} class={PROGRESS.has(finding) ? 'info' : 'warn'}>
                <Icon name={PROGRESS.has(finding) ? 'info' : 'alert'} />
                <div>
                  <b>{formatNames(replicas)}</b> <code class="tag">{finding}</code>
                  <p class="muted">{detail}</p>
                </div>
              </li>
            ))}
          </ul>
        </Scroll>
      )}
    </Card>
  );
}

const EVENT_TONES = { info: 'info', warn: 'warn', error: 'bad' } as const;

function isElection(message: string): boolean {
  return message.startsWith('became leader');
}

function Events({ events, nowMs }: { readonly events: readonly EventView[]; readonly nowMs: number }): JSX.Element {
  return (
    <Card title="Recent events" isFlush>
      {events.length === 0 ? (
        <Empty icon="clock" title="No events yet">
          <p>Elections, lost links and warnings appear here.</p>
        </Empty>
      ) : (
        <Scroll label="List of events">
          <ul class="feed">
            {events.map(({ at_ms: atMs, count, detail, level, message, replicas }) => (
              <li key={`${atMs} ${message} ${replicas[0]}`} class={EVENT_TONES[level]}>
                <Icon name={isElection(message) ? 'crown' : TONE_ICONS[EVENT_TONES[level]]} />
                <div>
                  <b>{formatNames(replicas)}</b> {message}
                  {count > replicas.length && (
                    <>
                      {' '}
                      <span class="tag">
                        {count} {isElection(message) ? 'elections' : 'times'}
                      </span>
                    </>
                  )}
                  {count <= replicas.length && detail !== null && <span class="muted"> · {detail}</span>}
                </div>
                <time class="hint">{formatTime(atMs, nowMs)}</time>
              </li>
            ))}
          </ul>
        </Scroll>
      )}
    </Card>
  );
}

/** The table of replicas, with those that need attention first. */
function Replicas({ cluster: { keyspaces, replicas } }: { readonly cluster: ClusterView }): JSX.Element {
  const shares = sharesOf(keyspaces.flatMap(({ groups }) => groups));
  const rank = ({ state }: ReplicaView): number => Number(state === 'ready');
  const [shown, pager] = usePages(
    replicas.toSorted((one, other) => rank(one) - rank(other)),
    REPLICAS_PER_PAGE,
  );
  return (
    <Card title="Replicas" isFlush>
      <Scroll label="Table of replicas">
        <table>
          <thead>
            <tr>
              <th>Replica</th>
              <th>State</th>
              <th>Region</th>
              {['Groups', 'Leads', 'Highest lag', 'Links down', 'Requests/s', 'Uptime'].map((name) => (
                <th key={name} class="number">
                  {name}
                </th>
              ))}
              <th>Version</th>
            </tr>
          </thead>
          <tbody>
            {shown.map((replica) => {
              const { holds, lag, leads } = shares.get(replica.id) ?? NO_SHARE;
              return (
                <tr key={replica.id}>
                  <th scope="row">{replica.id}</th>
                  <td>
                    <StateBadge state={replica.state} />
                  </td>
                  <td>{replica.region ?? UNKNOWN}</td>
                  <td class="number">{formatCount(holds)}</td>
                  <td class="number">{formatCount(leads)}</td>
                  <td class="number">{formatCount(lag)}</td>
                  <td class="number">{replica.state === 'down' ? 'all' : replica.cut_off_from.length}</td>
                  <td class="number">{formatCompact(replica.requests_per_s)}</td>
                  <td class="number">{formatDuration(replica.uptime_ms)}</td>
                  <td>{replica.version ?? UNKNOWN}</td>
                </tr>
              );
            })}
          </tbody>
        </table>
      </Scroll>
      {pager}
    </Card>
  );
}
