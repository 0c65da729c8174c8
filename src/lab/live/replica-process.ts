import { fork, type ChildProcess } from 'node:child_process';
import type { GroupRole, ReplicaStart, ReplicaToHost } from '../../host/messages.js';
import type { LinkFaults } from './network.js';

/** The faults that a replica's process applies to itself. */
export interface Conditions {
  readonly links: readonly (readonly [peerPort: number, faults: LinkFaults])[];
  readonly clockOffsetMs: number;
}

export type ToReplica =
  | { readonly type: 'start'; readonly start: ReplicaStart }
  | { readonly type: 'conditions'; readonly conditions: Conditions }
  | { readonly type: 'checkpoint' }
  | { readonly type: 'pause' };

/** `done` acknowledges the oldest unacknowledged `conditions`, `checkpoint` or `pause`. */
export type FromReplica = ReplicaToHost | { readonly type: 'done' };

/** The end of a replica's log that is kept, to explain an exit that the lab did not cause. */
const LOG_CHARS_MAX = 500;

export interface ReplicaProcessEvents {
  onChanged(): void;
  /** Called if the process ends other than by `kill`. */
  onCrashed(reason: string): void;
}

/**
 * One run of a replica, in a child process. `kvorum start` uses threads, but only a process can be killed at any
 * instruction without endangering the lab's server and the other replicas.
 */
export class ReplicaProcess {
  /** The replica's latest role in each group. */
  readonly roles = new Map<string, GroupRole>();
  readonly #child: ChildProcess;
  readonly #events: ReplicaProcessEvents;
  readonly #ended: Promise<void>;
  readonly #unacknowledged: (() => void)[] = [];
  #conditions: Conditions;
  #isListening = false;
  #isPaused = false;
  #isEnding = false;
  #log = '';

  constructor(start: ReplicaStart, conditions: Conditions, events: ReplicaProcessEvents) {
    this.#events = events;
    this.#conditions = conditions;
    const child = fork(new URL('./replica-main.js', import.meta.url), [], {
      execArgv: [],
      serialization: 'advanced',
      stdio: ['pipe', 'ignore', 'pipe', 'ipc'],
    });
    this.#child = child;
    child.stdin?.on('error', () => undefined); // The exit is reported by `close`.
    child.stderr?.setEncoding('utf8').on('data', (text: string) => this.#appendLog(text));
    child.on('error', (error) => this.#appendLog(error.message));
    child.on('message', (message: FromReplica) => this.#onMessage(message));
    this.#ended = new Promise((resolve) => {
      child.on('close', (code, signal) => {
        this.#onClosed(signal ?? `exit code ${code}`);
        resolve();
      });
    });
    void this.#request({ type: 'conditions', conditions });
    this.#send({ type: 'start', start });
  }

  get isListening(): boolean {
    return this.#isListening;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Resolves once the conditions are in force; for a paused process, they are from its first instruction on. */
  async setConditions(conditions: Conditions): Promise<void> {
    this.#conditions = conditions;
    if (!this.#isPaused) await this.#request({ type: 'conditions', conditions });
  }

  /** Makes a running replica write the data of the lab's raft keyspace into a table. */
  async checkpoint(): Promise<void> {
    if (this.#isListening && !this.#isPaused) await this.#request({ type: 'checkpoint' });
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await this.#request({ type: 'pause' });
  }

  resume(): void {
    this.#isPaused = false;
    this.#child.stdin?.write(`${JSON.stringify(this.#conditions)}\n`);
  }

  /** Resolves when the process has ended. */
  kill(): Promise<void> {
    this.#isEnding = true;
    this.#child.kill('SIGKILL');
    return this.#ended;
  }

  #send(message: ToReplica): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }

  #request(message: ToReplica): Promise<void> {
    if (this.#isEnding) return Promise.resolve();
    this.#send(message);
    return new Promise((resolve) => this.#unacknowledged.push(resolve));
  }

  #onMessage(message: FromReplica): void {
    if (message.type === 'done') this.#unacknowledged.shift()?.();
    if (message.type === 'ready') this.#isListening = true;
    if (message.type === 'failed') this.#log = message.detail;
    if (message.type === 'roles') for (const role of message.roles) this.roles.set(role.group, role);
    this.#events.onChanged();
  }

  #appendLog(text: string): void {
    this.#log = (this.#log + text).slice(-LOG_CHARS_MAX);
  }

  #onClosed(status: string): void {
    for (const resolve of this.#unacknowledged.splice(0)) resolve();
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#events.onCrashed(this.#log === '' ? status : `${status}: ${this.#log.trim()}`);
  }
}
