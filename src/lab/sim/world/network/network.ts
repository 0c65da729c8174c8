import type { ReplicaId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import { duration, happens } from '../chance.js';
import { EVENT } from '../event-kinds.js';
import type { LinkFaults, SimNetwork } from '../types.js';
import type { WorldTime } from '../virtual-time.js';
import type { Host } from './host.js';
import { Paths } from './path.js';
import type { SimStream } from './stream.js';

/** The time that a machine takes to find a host unreachable. */
const UNREACHABLE_MS = 1;

export interface NetworkOptions {
  readonly time: WorldTime;
  readonly prng: Prng;
  readonly faults: LinkFaults;
  /** The ordinal of a process, for the hash. */
  ordinalOf(id: string): number;
}

/** Models reachability and latency between machines. The peer links on top are production code (src/transport/tcp). */
export class Network implements SimNetwork {
  faults: LinkFaults;
  readonly time: WorldTime;
  readonly prng: Prng;
  readonly paths = new Paths();
  /** Counts of injected faults, which show whether a run exercised them. */
  readonly stats = { lost: 0, copied: 0, corrupted: 0 };
  readonly ordinalOf: (id: string) => number;
  readonly #listening = new Map<string, Host>();

  constructor(options: NetworkOptions) {
    this.time = options.time;
    this.prng = options.prng;
    this.faults = options.faults;
    this.ordinalOf = (id) => options.ordinalOf(id);
  }

  listen(host: Host): void {
    this.#listening.set(host.id, host);
  }

  dial(host: Host, stream: SimStream, port: number): void {
    const { id } = host;
    const to = stream.remote;
    if (this.paths.between(id, to).cut === 'loud') {
      this.time.schedule(UNREACHABLE_MS, this.ordinalOf(id), EVENT.link, () => stream.fail('EHOSTUNREACH'));
      return;
    }
    this.carry(id, to, () => {
      const accepted = this.#listening.get(to)?.accept(host, port) ?? null;
      if (accepted === null) {
        this.carry(to, id, () => stream.fail('ECONNREFUSED'));
        return;
      }
      accepted.other = stream;
      this.carry(to, id, () => stream.onAccepted(accepted));
    });
  }

  /** Closes the connections of a process that has ended. Data already sent still arrives. */
  leave(id: ReplicaId): void {
    const host = this.#listening.get(id);
    this.vanish(id);
    for (const stream of host?.streams ?? []) stream.destroy();
  }

  /** Drops the connections of a machine that lost power, without notifying the peers. */
  vanish(id: ReplicaId): void {
    this.#listening.delete(id);
  }

  delayUs(): number {
    const { delayMinMs, delayMeanMs, slowTail } = this.faults;
    return Math.round((delayMinMs + duration(this.prng, delayMeanMs, slowTail)) * 1000);
  }

  /** Sends a control packet, which is subject to the same loss, delay and cuts as data. */
  carry(from: string, to: string, arrive: () => void): void {
    if (happens(this.prng, this.faults.loss)) return;
    const path = this.paths.between(from, to);
    const atUs = Math.max(this.time.nowUs + this.delayUs(), path.clogUntilUs);
    this.time.scheduleAt(atUs, this.ordinalOf(to), EVENT.link, () => {
      if (path.cut === 'none') arrive();
    });
  }

  cut(from: ReplicaId, to: ReplicaId, silent: boolean): void {
    this.paths.between(from, to).cut = silent ? 'silent' : 'loud';
    if (!silent) this.reset(from, to);
  }

  heal(from: ReplicaId, to: ReplicaId): void {
    this.paths.between(from, to).heal();
  }

  healAll(): void {
    this.paths.healAll();
  }

  clog(from: ReplicaId, to: ReplicaId, untilMs: number): void {
    this.paths.between(from, to).clogUntilUs = Math.round(untilMs * 1000);
  }

  reset(from: ReplicaId, to: ReplicaId): void {
    for (const stream of this.#listening.get(from)?.streams ?? []) {
      if (!stream.dialled || stream.remote !== to) continue;
      const { other } = stream;
      stream.fail('ECONNRESET');
      if (other !== null) this.carry(from, to, () => other.fail('ECONNRESET'));
    }
  }
}
