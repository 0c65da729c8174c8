/** The four engines side by side: which replicas answer, how fast, and the checkers' verdicts. */
import type { JSX } from 'preact';
import { hasLeader } from '../../base/engines.js';
import {
  PROPERTIES,
  type AnswerDocument,
  type ClientDocument,
  type ClusterDocument,
  type Engine,
  type EngineDocument,
  type ProofDocument,
  type Property,
  type VerdictDocument,
} from '../../lab/live/documents.js';
import { Icon } from '../components/icon.js';
import { Card, TONE_ICONS, type Tone } from '../components/parts.js';
import { formatLatency, formatCount, sum, UNKNOWN } from '../format.js';
import { inject } from './connection.js';
import { Evidence } from './proof.js';

const ACKNOWLEDGED_BY: Readonly<Record<Exclude<Engine, 'semisync'>, string>> = {
  raft: 'a majority',
  causal: 'one replica',
  lww: 'one replica',
};

const PROPERTY_NAMES: Readonly<Record<Property, string>> = {
  linearizable: 'Linearizable',
  causal: 'Causal',
  converged: 'Converged',
};

/** Short words for the errors that faults commonly cause. Others are shown by their code. */
const ERRORS: Readonly<Record<string, string>> = {
  no_leader: 'no leader',
  not_leader: 'no leader',
  not_enough_replicas: 'no quorum',
  outcome_unknown: 'no result',
  read_timeout: 'timeout',
  cannot_connect: 'no link',
  not_member: 'joining',
  dependencies_not_satisfied: 'behind',
};

export interface EnginesProps {
  readonly cluster: ClusterDocument;
  readonly engines: readonly EngineDocument[];
  readonly proof: ProofDocument | null;
  readonly onProof: (proof: ProofDocument | null) => void;
}

export function EnginesCard({ cluster, engines, onProof, proof }: EnginesProps): JSX.Element {
  const checked = (
    <span class="hint">{formatCount(sum(engines.map(({ operations }) => operations)))} operations checked</span>
  );
  return (
    <Card title="Four engines, one fault" actions={checked} class="lab-engines" isFlush>
      <table class="lab-matrix">
        <thead>
          <tr>
            <th scope="col">
              <div class="wide-only">Acknowledged by</div>
            </th>
            {engines.map(({ engine }) => (
              <th key={engine} scope="col">
                <b>{engine}</b>
                {engine === 'semisync' ? <WriteQuorum cluster={cluster} /> : <span>{ACKNOWLEDGED_BY[engine]}</span>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {cluster.replicas.map(({ name, region }, at) => (
            <tr key={name}>
              <th scope="row">
                {name} {region !== null && <span class="hint">{region}</span>}
              </th>
              {engines.map(({ clients, engine }) => (
                <td key={engine}>{clients[at] !== undefined && <Answers client={clients[at]} engine={engine} />}</td>
              ))}
            </tr>
          ))}
        </tbody>
        <tbody class="lab-verdicts">
          {PROPERTIES.map((property) => (
            <tr key={property}>
              <th scope="row">{PROPERTY_NAMES[property]}</th>
              {engines.map((engine) => (
                <td key={engine.engine}>
                  <Verdict engine={engine} property={property} onProof={onProof} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <p class="lab-key hint">
        W, R: milliseconds per write and read of a client at that replica. * Not promised by the engine.
      </p>
      <Evidence engines={engines} proof={proof} onProof={onProof} />
    </Card>
  );
}

function WriteQuorum({ cluster: { replicas, write_quorum: quorum } }: Pick<EnginesProps, 'cluster'>): JSX.Element {
  const choices = replicas.slice(1).map((_, at) => (
    <option key={at} value={at + 1}>
      leader + {at + 1}
    </option>
  ));
  return (
    <select
      aria-label="Write quorum of semisync"
      value={quorum}
      onChange={({ currentTarget }) => void inject(`quorum ${currentTarget.value}`)}
    >
      {choices}
    </select>
  );
}

function toneOf({ state }: AnswerDocument): Tone {
  return ({ idle: 'neutral', ok: 'good', waiting: 'warn', failed: 'bad', unknown: 'bad', down: 'neutral' } as const)[
    state
  ];
}

function failureOf({ code, state }: AnswerDocument, engine: Engine): string {
  if (code === null) return state === 'idle' ? UNKNOWN : state;
  // A replica that has not opened its keyspaces yet gives this code for all of them.
  if (code === 'no_leader' && !hasLeader({ engine })) return 'not ready';
  return ERRORS[code] ?? code.replaceAll('_', ' ');
}

/** A client's write and read. If neither succeeds, one field gives the reason. */
function Answers({
  client: { read, write },
  engine,
}: {
  readonly client: ClientDocument;
  readonly engine: Engine;
}): JSX.Element {
  if (write.state !== 'ok' && read.state !== 'ok') {
    const shown = write.state === 'idle' ? read : write;
    return (
      <div class="lab-answers">
        <span class={toneOf(shown)} title={shown.code ?? undefined}>
          <span>{failureOf(shown, engine)}</span>
        </span>
      </div>
    );
  }
  return (
    <div class="lab-answers">
      <Answer label="W" answer={write} engine={engine} />
      <Answer label="R" answer={read} engine={engine} />
    </div>
  );
}

function Answer({
  answer,
  engine,
  label,
}: {
  readonly answer: AnswerDocument;
  readonly engine: Engine;
  readonly label: string;
}): JSX.Element {
  const { latency_ms: latencyMs, state } = answer;
  return (
    <span
      class={`half ${toneOf(answer)}`}
      title={answer.code ?? (latencyMs === null ? undefined : formatLatency(latencyMs))}
    >
      <small>{label}</small>{' '}
      {latencyMs === null ? (
        <span role="img" aria-label={failureOf(answer, engine)}>
          {state === 'idle' ? UNKNOWN : <Icon name={state === 'waiting' ? 'clock' : 'x'} size={13} />}
        </span>
      ) : (
        <span>
          <Latency ms={Math.max(1, Math.round(latencyMs))} />
          <i style={{ width: `${barPercent(latencyMs)}%` }} />
        </span>
      )}
    </span>
  );
}

/** A cell has room for three digits, so a longer latency is shown in seconds. */
function Latency({ ms }: { readonly ms: number }): JSX.Element {
  if (ms >= 1000) return <>{(ms / 1000).toFixed(ms < 9950 ? 1 : 0)}s</>;
  return (
    <>
      {ms}
      {ms < 100 && <span class="lab-unit"> ms</span>}
    </>
  );
}

/** The length of a latency's bar, on a logarithmic scale from 1 ms to 1 s. */
function barPercent(latencyMs: number): number {
  return Math.round(Math.min(100, Math.max(4, (Math.log10(Math.max(1, latencyMs)) / 3) * 100)));
}

function verdictLook({ promised, status }: VerdictDocument): readonly [label: string, tone: Tone] {
  if (status === 'violated') return ['Violated', promised ? 'bad' : 'warn'];
  if (status === 'holds') return [promised ? 'Holds' : 'So far', 'good'];
  return status === 'diverged' ? ['Not yet', 'info'] : ['Pending', 'neutral'];
}

function Verdict(
  props: Pick<EnginesProps, 'onProof'> & { readonly engine: EngineDocument; readonly property: Property },
): JSX.Element {
  const { engine, onProof, property } = props;
  const verdict = engine.verdicts[property];
  const [label, tone] = verdictLook(verdict);
  const proof = engine.proofs.findLast((each) => each.property === property);
  const content = (
    <>
      <Icon name={TONE_ICONS[tone]} size={15} />
      <span>
        <span class="wide-only">{label}</span>
        {!verdict.promised && '*'}
      </span>
    </>
  );
  if (proof === undefined) {
    return (
      <span class={`lab-verdict ${tone}`} title={verdict.detail}>
        {content}
      </span>
    );
  }
  const name = `${label}: show the proof that ${engine.engine} is not ${property}`;
  return (
    <button class={`lab-verdict ${tone}`} title={verdict.detail} aria-label={name} onClick={() => onProof(proof)}>
      {content}
    </button>
  );
}
