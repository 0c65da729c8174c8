import type { ReplicaId } from '../../../../base/brand.js';
import type { TcpAddress } from '../../../../transport/tcp/index.js';
import type { ByteStream, Listener, ListenerHandlers, StreamNetwork } from '../../../../transport/tcp/streams.js';
import type { Machine } from '../machine.js';
import type { Network } from './network.js';
import { SimStream } from './stream.js';

/** The connections of one run of a process. */
export class Host implements StreamNetwork {
  readonly network: Network;
  readonly id: ReplicaId;
  readonly streams = new Set<SimStream>();
  /** True while sending messages that must arrive in order and at most once, as transport.ts promises. */
  keepsOrder = false;
  /** True while pub/sub is written, which relies on TCP to lose a message only together with its connection. */
  isRetransmitted = false;
  readonly #machine: Machine;
  readonly #runId: number;
  #listener: ListenerHandlers | null = null;
  #port = 0;

  constructor(network: Network, id: ReplicaId, machine: Machine, runId: number) {
    this.network = network;
    this.id = id;
    this.#machine = machine;
    this.#runId = runId;
  }

  get isAlive(): boolean {
    return this.#machine.runId === this.#runId;
  }

  /** True once a later run of the process has begun. */
  get isReplaced(): boolean {
    return this.#machine.runId > this.#runId;
  }

  /** Runs `task` in the process, now or when it can run again. */
  run(task: () => void): void {
    this.#machine.deliver(this.#runId, task);
  }

  connect({ host, port }: TcpAddress): ByteStream {
    const stream = new SimStream(this, idAt(host), true);
    this.network.dial(this, stream, port);
    return stream;
  }

  listen(address: TcpAddress, handlers: ListenerHandlers): Promise<Listener> {
    this.#listener = handlers;
    this.#port = address.port;
    if (this.isAlive) this.network.listen(this);
    const close = (): Promise<void> => {
      this.#listener = null;
      return Promise.resolve();
    };
    return Promise.resolve({ address, close });
  }

  /** Accepts a connection from `dialler`; returns null if no process listens at `port`. */
  accept(dialler: Host, port: number): SimStream | null {
    if (this.#listener === null || port !== this.#port) return null;
    const stream = new SimStream(this, dialler.id, false);
    this.run(() => this.#listener?.onAccepted(stream));
    return stream;
  }
}

/** The replica id in a simulated host name, as built by topology.ts. */
function idAt(host: string): string {
  return host.slice(0, host.lastIndexOf('.'));
}
