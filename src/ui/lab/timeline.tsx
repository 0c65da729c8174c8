/** The timeline: each engine's availability under the faults, the log of events, and saving and replaying. */
import type { JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { ENGINES, type LabDocument, type SavedTimeline, type TimelineEntry } from '../../lab/live/documents.js';
import { Icon, type IconName } from '../components/icon.js';
import { Card, Scroll, useWidth, type Tone } from '../components/parts.js';
import { request } from '../shell/http.js';
import { ActionButton } from './action-button.js';
import { command, inject, refusal } from './connection.js';

/** The chart spans this much time at first, and grows with the samples. */
const SPAN_MS_MIN = 20_000;
const TICK_MS = 10_000;
/** The chart's geometry, in pixels. */
const LEFT = 62;
const TOP = 20;
const BAND = 16;
const PITCH = 21;
const BOTTOM = TOP + ENGINES.length * PITCH;
const LABEL_CHAR_WIDTH = 6.8;

const KINDS: Readonly<Record<TimelineEntry['kind'], readonly [IconName, Tone]>> = {
  fault: ['flask', 'neutral'],
  leader: ['crown', 'info'],
  replica: ['server', 'neutral'],
  anomaly: ['alert', 'warn'],
};

export function TimelineCard({ state }: { readonly state: LabDocument }): JSX.Element {
  const { timeline } = state;
  return (
    <Card title="Timeline" actions={<Actions hasFaults={state.recorded > 0} />} class="lab-timeline">
      <Availability state={state} />
      <Scroll label="Events">
        <ol class="lab-events">
          {timeline.toReversed().map(({ at_ms: atMs, kind, text }) => (
            <li key={`${atMs} ${text}`} class={KINDS[kind][1]}>
              <span class="muted">{(atMs / 1000).toFixed(1)} s</span>
              <Icon name={KINDS[kind][0]} size={14} />
              {kind === 'fault' ? <code>{text}</code> : <span>{text}</span>}
            </li>
          ))}
        </ol>
        {timeline.length === 0 && <p class="muted">Faults, elections and anomalies appear here.</p>}
      </Scroll>
      <FaultInput example={`delay ${state.cluster.replicas[0]?.name} 500`} />
    </Card>
  );
}

function Actions({ hasFaults }: { readonly hasFaults: boolean }): JSX.Element {
  const file = useRef<HTMLInputElement>(null);
  const saved = (): Promise<SavedTimeline | null> => request<SavedTimeline>('GET', 'lab/timeline').catch(() => null);
  const save = async (): Promise<void> => {
    Object.assign(document.createElement('a'), { href: 'lab/timeline', download: 'kvorum-timeline.json' }).click();
  };
  const load = async (input: HTMLInputElement): Promise<void> => {
    const [chosen] = input.files ?? [];
    if (chosen === undefined) return;
    try {
      await command('run', { timeline: JSON.parse(await chosen.text()) as unknown });
    } catch {
      refusal.value = { message: `${chosen.name} is not a saved timeline`, isUnknown: false };
    }
    input.value = '';
  };
  return (
    <div class="lab-actions">
      <ActionButton
        icon="play"
        class="quiet"
        act={hasFaults ? async () => command('run', { timeline: await saved() }) : null}
      >
        Replay
      </ActionButton>
      <ActionButton icon="download" class="quiet" act={hasFaults ? save : null}>
        Save
      </ActionButton>
      <ActionButton icon="upload" class="quiet" title="Replay a saved timeline" act={async () => file.current?.click()}>
        Load
      </ActionButton>
      <input ref={file} type="file" accept=".json" hidden onChange={({ currentTarget }) => void load(currentTarget)} />
      <ActionButton icon="x" class="quiet" title="Forget the timeline and the verdicts" act={() => command('clear')}>
        Clear
      </ActionButton>
      <ActionButton icon="trash" class="quiet" title="Replace the cluster by an empty one" act={() => command('reset')}>
        Reset
      </ActionButton>
    </div>
  );
}

function FaultInput({ example }: { readonly example: string }): JSX.Element {
  const [text, setText] = useState('');
  const submit = async (): Promise<void> => {
    if (await inject(text)) setText('');
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    void submit();
  };
  return (
    <form class="lab-input" onSubmit={onSubmit}>
      <input
        class="mono"
        aria-label="Any fault"
        placeholder={`Any fault: ${example}`}
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        required
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
      <button class="button">Inject</button>
    </form>
  );
}

/** Splits samples into runs of equal values. */
function runsOf(
  samples: readonly number[],
): readonly { readonly from: number; readonly to: number; readonly value: number }[] {
  const starts = samples.flatMap((value, at) => (value === samples[at - 1] ? [] : at));
  return starts.map((from, at) => ({ from, to: starts[at + 1] ?? samples.length, value: samples[from] ?? 0 }));
}

/** One band per engine, whose red part is the share of replicas at which writes fail or wait. */
function Availability({ state: { availability, cluster, timeline } }: { readonly state: LabDocument }): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const width = Math.max(LEFT + 1, useWidth(frame));
  const { interval_ms: intervalMs, until_ms: untilMs, writable } = availability;
  const fromMs = untilMs - writable.raft.length * intervalMs;
  const spanMs = Math.max(SPAN_MS_MIN, untilMs - fromMs);
  const xOf = (atMs: number): number => Math.min(width, LEFT + ((atMs - fromMs) / spanMs) * (width - LEFT));
  const entries = timeline.filter(({ at_ms: atMs }) => atMs >= fromMs && writable.raft.length > 0);
  const ticks = Array.from({ length: spanMs / TICK_MS + 1 }, (_, at) => (Math.ceil(fromMs / TICK_MS) + at) * TICK_MS);
  const { length: replicas } = cluster.replicas;
  const summary = ENGINES.map((engine) => `${engine} ${writable[engine].at(-1) ?? 0}`).join(', ');
  return (
    <div class="lab-chart" ref={frame}>
      <svg
        width={width}
        height={BOTTOM + 14}
        role="img"
        aria-label={`Replicas of ${replicas} that accept writes: ${summary}`}
      >
        {ENGINES.map((engine, row) => (
          <g key={engine} transform={`translate(0 ${TOP + row * PITCH})`}>
            <text y={BAND / 2}>{engine}</text>
            <rect class="empty-band" x={LEFT} width={width - LEFT} height={BAND} />
            <rect class="up" x={LEFT} width={xOf(untilMs) - LEFT} height={BAND} />
            {runsOf(writable[engine]).map(({ from, to, value }) => {
              const [x, end] = [xOf(fromMs + from * intervalMs), xOf(fromMs + to * intervalMs)];
              return <rect key={from} class="down" x={x} width={end - x} height={BAND * (1 - value / replicas)} />;
            })}
            {entries
              .filter((entry) => entry.engine === engine)
              .map(({ at_ms: atMs, kind, text }) => (
                <g key={`${atMs} ${text}`} class={`mark ${kind}`} transform={`translate(${xOf(atMs) - 6} 2)`}>
                  <title>{text}</title>
                  <circle cx="6" cy="6" r={kind === 'leader' ? 8.5 : 4} />
                  {kind === 'leader' && <Icon name="crown" size={12} />}
                </g>
              ))}
          </g>
        ))}
        <FaultMarks faults={entries.filter(({ kind }) => kind === 'fault')} xOf={xOf} width={width} />
        {ticks
          .filter((atMs) => xOf(atMs) < width - 16)
          .map((atMs) => (
            <text key={atMs} class="tick" x={xOf(atMs)} y={BOTTOM + 6}>
              {atMs / 1000} s
            </text>
          ))}
      </svg>
      <p class="hint">
        <span>
          <i class="up" /> Writes succeed
        </span>{' '}
        <span>
          <i class="down" /> Writes fail or stall, by share of replicas
        </span>{' '}
        <span>
          <i class="anomaly" /> Anomaly
        </span>
      </p>
    </div>
  );
}

interface FaultMarksProps {
  readonly faults: readonly TimelineEntry[];
  readonly xOf: (atMs: number) => number;
  readonly width: number;
}

/** A line at each fault, with as much of its text as fits before the next. */
function FaultMarks({ faults, width, xOf }: FaultMarksProps): JSX.Element {
  return (
    <g class="fault">
      {faults.map(({ at_ms: atMs, text }, at) => {
        const x = xOf(atMs);
        const next = faults[at + 1];
        const fits = (label: string): boolean =>
          x + 6 + label.length * LABEL_CHAR_WIDTH < (next === undefined ? width : xOf(next.at_ms));
        return (
          <g key={`${atMs} ${text}`}>
            <line x1={x} x2={x} y1="2" y2={BOTTOM - 2} />
            <text x={x + 4} y="9">
              {[text, text.split(' ')[0] ?? ''].find(fits)}
            </text>
          </g>
        );
      })}
    </g>
  );
}
