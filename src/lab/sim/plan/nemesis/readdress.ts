import { CURRENT_RELEASE } from '../../../../base/releases.js';
import { formatAddress } from '../../../../config/address.js';
import { withPeerPort } from '../../world/topology.js';
import type { SimProcess } from '../../world/types.js';
import { nemesis, type Nemesis, type Stage } from './stage.js';

const POLL_MS = 50;

function knowsAddress({ served }: SimProcess, { id, address }: SimProcess): boolean {
  return served?.addresses.statementOf(id)?.current.peer === formatAddress(address);
}

/** Older releases follow no move, and two replicas that move unknown to each other may have no third one to meet through. */
function mayMove(stage: Stage, process: SimProcess): boolean {
  return stage
    .members()
    .every(
      (other) =>
        other.release === CURRENT_RELEASE &&
        knowsAddress(process, other) &&
        (other.served === null || knowsAddress(other, process)),
    );
}

/** Restarts a replica at a new address, which only its own topology names. Needs the knob `exchangesAddresses`. */
export const READDRESS: Nemesis = nemesis(
  'readdress',
  ['crash'],
  { target: ['leader', 'any'], restartMs: [2, 100, 600], otherDownMs: [0, 0, 1500] },
  (stage, { otherDownMs, restartMs, target }, prng) => {
    const move = (): void => {
      const [process] = stage.pick(prng, target);
      if (process === undefined || !mayMove(stage, process)) return stage.after(POLL_MS, move);
      const others = stage.pick(prng, 'all').filter((other) => other !== process);
      // If its disk is lost before it has connected, nothing but its topology leads the replica to the cluster.
      for (const { address, id } of stage.losses === undefined ? [] : others)
        process.configure((topology) => withPeerPort(topology, id, address.port));
      process.configure((topology) => withPeerPort(topology, process.id, process.address.port + 1));
      stage.crash(process, 'nothing', restartMs);
      // In a cluster of three, the majority then needs the moved replica.
      if (otherDownMs > 0 && others[0] !== undefined) stage.crash(others[0], 'nothing', otherDownMs);
    };
    move();
  },
);
