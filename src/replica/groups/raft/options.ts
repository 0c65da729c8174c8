import { LIMITS } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import type { Topology } from '../../../config/topology.js';
import type { RaftOptions } from '../../../engines/raft/events.js';
import { batchKeysOf, isSameBatch } from '../../../kv/compressed-batch.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { isRequest } from '../execution/request.js';

/** Any entry may hold the effects of a request. No batch has this key of its own. */
const REQUEST_KEY = Number.POSITIVE_INFINITY;

function ticksIn(ms: number, { timing }: Topology): number {
  return Math.max(1, Math.round(ms / timing.tickMs));
}

/** The election timeout and the heartbeat interval, in ticks. */
export function electionTiming(topology: Topology): Pick<RaftOptions, 'electionTicks' | 'heartbeatTicks'> {
  const { electionTimeoutMs, heartbeatMs } = topology.timing;
  return {
    electionTicks: [ticksIn(electionTimeoutMs[0], topology), ticksIn(electionTimeoutMs[1], topology)],
    heartbeatTicks: ticksIn(heartbeatMs, topology),
  };
}

/** Engine settings that do not come from the topology, and overrides for tests and the simulator. */
interface EngineSettings extends Pick<
  RaftOptions,
  'earlierPromiseTicks' | 'leaseReads' | 'returns' | 'floor' | 'regions'
> {
  readonly limits?: Partial<RaftOptions['limits']> | undefined;
  readonly quiesces?: boolean | undefined;
}

/** Derives the raft engine's options from the topology. */
export function raftOptions(
  topology: Topology,
  prng: Prng,
  { limits = {}, quiesces = true, ...settings }: EngineSettings,
): Omit<RaftOptions, 'self' | 'membership' | 'recovered'> {
  return {
    diskStallTicks: ticksIn(topology.timing.diskStallMs, topology),
    tickMs: topology.timing.tickMs,
    quiesces,
    thrifty: topology.raft.thrifty,
    volatile: topology.memory,
    hasTermIds: !topology.memory,
    ...settings,
    codec: membershipCodec,
    // A request's entries never equal the request, so its receipts settle it instead.
    isSameBatch: (entry, forwarded) => isRequest(forwarded) || isSameBatch(entry, forwarded),
    batchKeys: (payload, isEntry) =>
      isEntry
        ? [REQUEST_KEY, ...batchKeysOf(payload, true)]
        : isRequest(payload)
          ? [REQUEST_KEY]
          : batchKeysOf(payload, false),
    prng,
    ...electionTiming(topology),
    limits: {
      appendEntries: LIMITS.appendEntries,
      appendBytes: LIMITS.appendBytes,
      inflightMessages: LIMITS.inflightMessages,
      inflightBytes: LIMITS.inflightBytes,
      uncommittedBytes: LIMITS.uncommittedBytes,
      pendingReads: LIMITS.pendingReads,
      forwardedProposals: LIMITS.forwardedProposals,
      ...limits,
    },
  };
}
