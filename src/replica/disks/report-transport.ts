import { groupId, type ReplicaId } from '../../base/brand.js';
import { AMPLE_ROOM } from '../../storage/disk-space.js';
import type { Envelope, Transport, TransportHandlers } from '../../transport/transport.js';
import { WrappedTransport } from '../../transport/wrapped.js';
import type { DiskRooms, DiskState } from './disk-rooms.js';

const GROUP = groupId('~disk', 0);
/** The relative change of a room that is worth a report, so that reports get finer as the disk fills. */
const REPORTED_CHANGE = 1 / 16;
const UNREPORTED: DiskState = { ...AMPLE_ROOM, isLagging: false, isCongested: false };

function differs(known: DiskState, state: DiskState): boolean {
  if (known.isLagging !== state.isLagging || known.isCongested !== state.isCongested) return true;
  if (known.writeBytes < AMPLE_ROOM.writeBytes !== state.writeBytes < AMPLE_ROOM.writeBytes) return true;
  return (['writeBytes', 'drainBytes', 'deleteBytes'] as const).some(
    (kind) => Math.abs(known[kind] - state[kind]) > REPORTED_CHANGE * known[kind],
  );
}

function isReport({ message }: Envelope): boolean {
  return message.type === 'diskReport';
}

/** A transport wrapper by which replicas tell each other the room on their disks. Ample room needs no report. */
export class DiskReportTransport extends WrappedTransport {
  readonly #rooms: DiskRooms;
  /** The last state sent to each connected peer that takes reports. */
  readonly #sent = new Map<ReplicaId, DiskState>();

  constructor(inner: Transport, rooms: DiskRooms) {
    super(inner);
    this.#rooms = rooms;
  }

  start(handlers: TransportHandlers): Promise<void> {
    return this.inner.start({
      ...handlers,
      onMessages: (from, envelopes) => {
        if (!envelopes.some(isReport)) return handlers.onMessages(from, envelopes);
        for (const { message } of envelopes) if (message.type === 'diskReport') this.#rooms.onReport(from, message);
        const others = envelopes.filter((envelope) => !isReport(envelope));
        if (others.length > 0) handlers.onMessages(from, others);
      },
      onPeerUp: (peer) => {
        this.#rooms.onPeerUp(peer);
        this.#sent.set(peer, UNREPORTED);
        this.report();
        handlers.onPeerUp(peer);
      },
      onPeerDown: (peer, reason) => {
        this.#rooms.onPeerDown(peer);
        this.#sent.delete(peer);
        handlers.onPeerDown(peer, reason);
      },
    });
  }

  /** Sends this replica's room to the peers that know a different one, or with `toAll` to every peer. */
  report(toAll = false): void {
    const { own, self } = this.#rooms;
    for (const [to, known] of this.#sent) {
      if (!toAll && !differs(known, own)) continue;
      const message = { type: 'diskReport', from: self, to, ...own } as const;
      if (this.inner.send(to, [{ group: GROUP, message }])) this.#sent.set(to, own);
    }
  }
}
