import '../styles/load.css';
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import {
  clientText,
  MEASURE_NAMES,
  MEASURES,
  PHASE_NAMES,
  PHASES,
  phaseText,
  type LargestKeys,
  type Load as Sums,
  type LoadView,
  type Measure,
} from '../../base/load-view.js';
import { Card, Empty, Loading, Notice, PageHeader, Scroll } from '../components/parts.js';
import { formatBytes, formatCompact, formatLatency, formatTime, plural } from '../format.js';
import type { ViewProps } from '../shell/app.js';
import { backOff, request, toProblem, type Problem } from '../shell/http.js';

const SECONDS = 2;
const LARGEST_SHOWN = 10;
/** The time after which a request counts as unanswered, so that a frozen replica leaves no old sample on show as current. */
const ANSWER_MS_MAX = 15_000;

function ask<Result>(path: string, signal: AbortSignal): Promise<Result> {
  return request('GET', path, { signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS_MAX)]) });
}

interface Sample {
  readonly view: LoadView;
  readonly by: Measure;
}

/** Takes sample after sample, while the page is visible and not paused. */
function useSamples(by: Measure, isPaused: boolean): readonly [Sample | null, Problem | null] {
  const [sample, setSample] = useState<Sample | null>(null);
  const [problem, setProblem] = useState<Problem | null>(null);
  useEffect(() => {
    const aborter = new AbortController();
    const { signal } = aborter;
    const repeat = async (): Promise<void> => {
      for (let failures = 0; !signal.aborted;) {
        try {
          const view = await ask<LoadView>(`admin/top?seconds=${SECONDS}&by=${by}`, signal);
          setSample({ view, by });
          setProblem(null);
          failures = 0;
        } catch (error) {
          if (signal.aborted) return;
          setProblem(toProblem(error));
          if (isForbidden(toProblem(error))) return;
          await backOff(failures++);
        }
        // Browsers deliver no frames to a hidden tab.
        await new Promise(requestAnimationFrame);
      }
    };
    if (!isPaused) void repeat();
    return () => aborter.abort();
  }, [by, isPaused]);
  return [sample, problem];
}

function isForbidden(problem: Problem | null): boolean {
  return problem?.status === 401 || problem?.status === 403;
}

/** Starts over when another user signs in. */
export function Load(props: ViewProps): JSX.Element {
  return <LoadOfUser key={props.session.user} {...props} />;
}

function LoadOfUser({ cluster }: ViewProps): JSX.Element {
  const [by, setBy] = useState<Measure>('time');
  const [isPaused, setPaused] = useState(false);
  const [sample, problem] = useSamples(by, isPaused);
  if (isForbidden(problem)) {
    return (
      <Empty icon="lock" title="This view needs the role admin" isPage>
        <p>It shows the clients and keys of all users.</p>
      </Empty>
    );
  }
  const taken = sample === null ? '' : `, sampled for ${SECONDS} s until ${formatTime(sample.view.until_ms)}`;
  return (
    <>
      <PageHeader title="Load" subtitle={`The requests at all replicas${taken}`}>
        <div class="segmented" role="group" aria-label="Rank by">
          {MEASURE_NAMES.map((measure) => (
            <button key={measure} type="button" aria-pressed={measure === by} onClick={() => setBy(measure)}>
              By {measure}
            </button>
          ))}
        </div>
        <button class="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </button>
      </PageHeader>
      {problem !== null && (
        <Notice tone="warn" title={sample === null ? 'No sample' : 'This sample is old'}>
          {problem.message}
        </Notice>
      )}
      {sample !== null && <Tables {...sample} />}
      {sample === null && problem === null && !isPaused && <Loading label="Sampling" />}
      <Largest cluster={cluster} />
    </>
  );
}

function Tables({ by, view }: Sample): JSX.Element {
  const shared = { by, view };
  return (
    <>
      {view.unanswered.map(({ reason, replica }) => (
        <Notice key={replica} tone="warn" title={`${replica} did not answer`}>
          Its clients are missing here: {reason}.
        </Notice>
      ))}
      <div class="load-tables">
        <Ranking {...shared} title="Clients" rows={view.clients}>
          {(row) => [clientText(row), `${row.user}, ${row.protocol}, at ${row.replicas.join(' ')}`]}
        </Ranking>
        <Ranking {...shared} title="Commands" rows={view.commands}>
          {(row) => [row.command, row.protocol]}
        </Ranking>
        <Ranking {...shared} title="Keys" rows={view.keys}>
          {(row) => [row.key, row.keyspace]}
        </Ranking>
        <Ranking {...shared} title="Prefixes" rows={view.prefixes}>
          {(row) => [row.prefix, row.keyspace]}
        </Ranking>
        <Ranking {...shared} title="Users" rows={view.users}>
          {(row) => [row.user, '']}
        </Ranking>
        <Ranking {...shared} title="Replicas" rows={view.replicas}>
          {(row) => [row.replica, '']}
        </Ranking>
      </div>
      <Slowest requests={view.slowest} />
    </>
  );
}

function Name({ name, remark }: { readonly name: string; readonly remark: string }): JSX.Element {
  return (
    <td class="load-name">
      <bdi class="mono">{name}</bdi> <span class="muted">{remark}</span>
    </td>
  );
}

interface TableProps {
  readonly title: string;
  /** The headings of the columns with text, and of those with numbers. */
  readonly texts: readonly string[];
  readonly numbers: readonly string[];
  readonly children: ComponentChildren;
}

function Table({ children, numbers, texts, title }: TableProps): JSX.Element {
  return (
    <Scroll label={`Table of ${title.toLowerCase()}`}>
      <table>
        <thead>
          <tr>
            {[...texts, ...numbers].map((heading) => (
              <th key={heading} class={numbers.includes(heading) ? 'number' : undefined}>
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </Scroll>
  );
}

interface RankingProps<Row> extends Sample {
  readonly title: string;
  readonly rows: readonly Row[];
  readonly children: (row: Row) => readonly [name: string, remark: string];
}

function Ranking<Row extends Sums>({ by, children, rows, title, view }: RankingProps<Row>): JSX.Element {
  const { seconds, total } = view;
  return (
    <Card title={title} isFlush>
      {rows.length === 0 ? (
        <Empty icon="activity" title="None in this sample" />
      ) : (
        <Table title={title} texts={['Name']} numbers={['Share', 'Time/s', 'Requests/s', 'Bytes/s']}>
          {rows.map((row, at) => (
            <tr key={at}>
              <Name name={children(row)[0]} remark={children(row)[1]} />
              <td class="number">{Math.round((100 * row[MEASURES[by]]) / (total[MEASURES[by]] || 1))}%</td>
              <td class="number">{formatLatency(row.time_ms / seconds)}</td>
              <td class="number">{formatCompact(row.requests / seconds)}</td>
              <td class="number">{formatBytes(Math.round(row.bytes / seconds))}</td>
            </tr>
          ))}
        </Table>
      )}
    </Card>
  );
}

function Slowest({ requests }: { readonly requests: LoadView['slowest'] }): JSX.Element {
  const title = 'Slowest requests';
  return (
    <Card title={title} actions={<span class="muted">Where they waited, in milliseconds</span>} isFlush>
      {requests.length === 0 ? (
        <Empty icon="check-circle" title="No slow request in this sample" />
      ) : (
        <Table title={title} texts={['Request', 'Client']} numbers={['total', ...Object.values(PHASES)]}>
          {requests.map((slow, at) => (
            <tr key={at}>
              <Name name={`${slow.command} ${slow.key ?? ''}`} remark={slow.keyspace} />
              <Name name={clientText(slow)} remark={`${slow.user}, at ${slow.replica}`} />
              <td class="number">{slow.total_ms.toFixed(1)}</td>
              {PHASE_NAMES.map((phase) => (
                <td key={phase} class="number">
                  {slow[phase] > slow.total_ms / 2 ? <strong>{phaseText(slow, phase)}</strong> : phaseText(slow, phase)}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
    </Card>
  );
}

interface Scan extends Pick<LargestKeys, 'keys' | 'scanned'> {
  readonly keyspace: string;
  /** The text that tells how the scan has ended; null while it runs. */
  readonly end: string | null;
}

/** Scans part after part, and reports after each one. */
async function scanKeyspace(keyspace: string, signal: AbortSignal, report: (scan: Scan) => void): Promise<void> {
  let scan: Scan = { keyspace, keys: [], scanned: 0, end: null };
  try {
    for (let cursor: string | null = ''; cursor !== null;) {
      report(scan);
      const query = `keyspace=${encodeURIComponent(keyspace)}&cursor=${encodeURIComponent(cursor)}`;
      const part: LargestKeys = await ask(`admin/largest-keys?${query}`, signal);
      const keys = [...scan.keys, ...part.keys].sort((one, other) => other.bytes - one.bytes).slice(0, LARGEST_SHOWN);
      scan = { ...scan, keys, scanned: scan.scanned + part.scanned };
      cursor = part.next_cursor;
    }
    report({ ...scan, end: 'complete' });
  } catch (error) {
    report({ ...scan, end: `incomplete: ${signal.aborted ? 'stopped' : toProblem(error).message}` });
  }
}

function Largest({ cluster }: Pick<ViewProps, 'cluster'>): JSX.Element {
  const keyspaces = cluster.keyspaces.map(({ name }) => name);
  const [startMs, setStartMs] = useState(0);
  const [keyspace, setKeyspace] = useState(keyspaces[0] ?? '');
  const [scan, setScan] = useState<Scan | null>(null);
  const [aborter, setAborter] = useState<AbortController | null>(null);
  useEffect(() => () => aborter?.abort(), [aborter]);
  const isRunning = scan?.end === null;
  const toggle = (): void => {
    if (isRunning) return aborter?.abort();
    const next = new AbortController();
    setAborter(next);
    setStartMs(cluster.time_ms);
    void scanKeyspace(keyspace, next.signal, setScan);
  };
  const actions = (
    <>
      <select aria-label="Keyspace" value={keyspace} onChange={({ currentTarget }) => setKeyspace(currentTarget.value)}>
        {keyspaces.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <button class="button" onClick={toggle}>
        {isRunning ? 'Stop' : 'Scan'}
      </button>
    </>
  );
  return (
    <Card title="Largest keys" actions={actions} isFlush>
      {scan !== null && scan.keys.length > 0 && (
        <Table title="Largest keys" texts={['Key']} numbers={['Size']}>
          {scan.keys.map(({ bytes, key, type }, at) => (
            <tr key={at}>
              <Name name={key} remark={type} />
              <td class="number">{formatBytes(bytes)}</td>
            </tr>
          ))}
        </Table>
      )}
      <p class="pager muted" role="status">
        {scan === null
          ? 'A scan reads all keys of the keyspace, a few at a time.'
          : `${plural(scan.scanned, 'key')} of ${scan.keyspace} scanned from ${formatTime(startMs)} on, ${scan.end ?? 'running'}`}
      </p>
    </Card>
  );
}
