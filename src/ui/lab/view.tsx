import './lab.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { LabDocument } from '../../lab/live/documents.js';
import { Loading, Notice, PageHeader } from '../components/parts.js';
import { formatNames } from '../format.js';
import { useStore } from '../shell/store.js';
import { ActionButton } from './action-button.js';
import { ClusterCard } from './cluster.js';
import { inject, isConnected, lab, refusal } from './connection.js';
import { EnginesCard } from './engines.js';
import { FaultBar } from './faults.js';
import { useShownProof } from './proof.js';
import { ScenariosCard } from './scenarios.js';
import { TimelineCard } from './timeline.js';

export function LabView(): JSX.Element {
  const state = useStore(lab);
  const isLive = useStore(isConnected);
  return (
    <>
      {!isLive && (
        <Notice tone="warn" title="The lab has stopped">
          The page continues when <code>kvorum lab</code> runs again.
        </Notice>
      )}
      <div class={isLive ? 'lab-state' : 'lab-state outdated'}>{state !== null && <Lab state={state} />}</div>
      {state === null && isLive && <Loading label="Connecting to the lab" isPage />}
      <Refusal />
    </>
  );
}

function Lab({ state }: { readonly state: LabDocument }): JSX.Element {
  const { cluster } = state;
  const [target, setTarget] = useState<string | null>(null);
  const [proof, showProof] = useShownProof(state);
  return (
    <>
      <PageHeader title="Lab" subtitle={headlineOf(state)}>
        <ActionButton
          icon="refresh"
          class="large"
          title="End all faults"
          act={cluster.has_faults ? () => inject('repair') : null}
        >
          Repair
        </ActionButton>
        <ActionButton
          icon="power"
          class="large primary"
          act={cluster.leaders.raft === null ? null : () => inject('kill leader')}
        >
          Kill the leader
        </ActionButton>
      </PageHeader>
      <FaultBar cluster={cluster} target={target} onTarget={setTarget} />
      <div class="lab-grid">
        <ClusterCard cluster={cluster} target={target} onTarget={setTarget} />
        <EnginesCard cluster={cluster} engines={state.engines} proof={proof} onProof={showProof} />
        <ScenariosCard scenarios={state.scenarios} run={state.run} onProof={showProof} />
        <TimelineCard state={state} />
      </div>
    </>
  );
}

/** One sentence on the cluster's state, and on the election that followed the latest fault. */
function headlineOf({ cluster: { has_faults: hasFaults, leaders, replicas }, timeline }: LabDocument): string {
  const fault = timeline.findLast(({ kind }) => kind === 'fault');
  if (!hasFaults) {
    if (replicas.some(({ state }) => state === 'starting')) return 'The replicas are starting…';
    const unsound = replicas.filter(({ detail }) => detail !== null).map(({ name }) => name);
    if (unsound.length > 0) return `The data of ${formatNames(unsound)} is lost or damaged, and not repaired yet.`;
    if (leaders.raft === null) return 'The replicas are electing a leader…';
    return `${replicas.length} real replicas under a checked load, with ${leaders.raft} as Raft leader. Break something.`;
  }
  const after = fault === undefined ? '' : `After “${fault.text}”: `;
  if (leaders.raft === null) return `${after}Raft has no leader. An election needs a majority of the replicas.`;
  const election = timeline.findLast(({ engine, kind }) => kind === 'leader' && engine === 'raft');
  if (election !== undefined && election.at_ms >= (fault?.at_ms ?? 0)) return `${after}${election.text}.`;
  return `${after}${leaders.raft} is still the Raft leader.`;
}

/** The refusal of a command floats above the page, so that it is seen wherever the control was. */
function Refusal(): JSX.Element | null {
  const failure = useStore(refusal);
  if (failure === null) return null;
  return (
    <div class="lab-refusal card">
      {failure.isUnknown ? (
        <Notice tone="warn" title="The outcome is unknown">
          {failure.message}. The timeline lists the change if it takes effect.
        </Notice>
      ) : (
        <Notice tone="bad" title={failure.message} />
      )}
      <button class="button" onClick={() => (refusal.value = null)}>
        Dismiss
      </button>
    </div>
  );
}
