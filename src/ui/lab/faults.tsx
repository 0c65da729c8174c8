/** The fault controls. Each button's tooltip is the command that does the same in a terminal. */
import type { JSX } from 'preact';
import { ORDERED_ENGINES, type ClusterDocument, type ReplicaState } from '../../lab/live/documents.js';
import type { IconName } from '../components/icon.js';
import { ActionButton } from './action-button.js';
import type { ClusterProps } from './cluster.js';
import { inject } from './connection.js';

type Control = readonly [label: string, icon: IconName, fault: string, isPossible: boolean];

export function FaultBar({ cluster, onTarget, target: chosen }: ClusterProps): JSX.Element {
  const names = cluster.replicas.map(({ name }) => name);
  // A replica's name shadows a region of the same name, as in the fault syntax.
  const regions = [...new Set(cluster.replicas.flatMap(({ region }) => region ?? []))].filter(
    (each) => !names.includes(each),
  );
  const target = [...names, ...regions].find((each) => each === chosen) ?? names[0] ?? '';
  return (
    <div class="card lab-faults" role="group" aria-label="Faults">
      <select
        aria-label="Target of the fault"
        value={target}
        onChange={({ currentTarget }) => onTarget(currentTarget.value)}
      >
        {[...names, ...regions].map((each) => (
          <option key={each} value={each}>
            {names.includes(each) ? 'Replica' : 'Region'} {each}
          </option>
        ))}
      </select>
      {controlsOf(cluster, target).map(([label, icon, fault, isPossible], at) => (
        <ActionButton
          key={at}
          icon={icon}
          class="quiet"
          title={`kvorum lab ${fault}`}
          act={isPossible ? () => inject(fault) : null}
        >
          {label}
        </ActionButton>
      ))}
    </div>
  );
}

function controlsOf({ leaders, links, replicas }: ClusterDocument, target: string): readonly Control[] {
  const named = replicas.filter(({ name }) => name === target);
  const targets = named.length > 0 ? named : replicas.filter(({ region }) => region === target);
  const any = (...states: readonly ReplicaState[]): boolean => targets.some(({ state }) => states.includes(state));
  const hasLinkFaults = links.some(({ between }) => targets.some(({ name }) => between.includes(name)));
  const isShifted = targets.some(({ clock_offset_ms: offsetMs }) => offsetMs !== 0);
  const mayLead = named.length > 0 && any('running') && ORDERED_ENGINES.some((engine) => leaders[engine] !== target);
  return [
    ['Kill', 'power', `kill ${target}`, any('starting', 'running', 'joining', 'paused')],
    any('paused')
      ? ['Resume', 'play', `resume ${target}`, true]
      : ['Pause', 'pause', `pause ${target}`, any('running', 'joining')],
    ['Restart', 'refresh', `restart ${target}`, true],
    ['Wipe', 'trash', `wipe ${target}`, targets.some(({ state }) => state !== 'wiped')],
    ['Flip a bit', 'alert', `corrupt ${target}`, any('running')],
    ['Lead', 'crown', `lead ${target}`, mayLead],
    ['Cut off', 'unplug', `partition ${target}`, true],
    ['Delay', 'activity', `delay ${target} 200ms`, true],
    ['Drop', 'split', `drop ${target} 20%`, true],
    ['Heal', 'check', `heal ${target}`, hasLinkFaults],
    isShifted
      ? ['Fix clock', 'clock', `clock ${target} 0`, true]
      : ['Shift clock', 'clock', `clock ${target} +60s`, true],
  ];
}
