import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { EngineMessage } from '../../engines/messages.js';

/** One duty of the control plane. `tasks.ts` lists them all. */
export interface ControlTask {
  readonly name: string;
  /** The least time between two ticks of the task. Default: it runs at every tick of the replica. */
  readonly everyMs?: number | (() => number);
  /** While this is false the task stays due, and does not run. */
  when?(): boolean;
  /** Runs between turns, so it may add and remove members. */
  tick?(nowMs: number): void;
  /** The types of the peer messages that `onMessage` is offered. */
  readonly messages?: readonly EngineMessage['type'][];
  /** Returns whether the message is for this task; otherwise the next task is offered it. `name` is the group's wire name. */
  onMessage?(from: ReplicaId, name: GroupId, message: EngineMessage): boolean;
  onLinkChanged?(peer: ReplicaId, isUp: boolean): void;
}

/** Runs the tasks in their order, each when it is due. */
export class TaskList {
  readonly #tasks: readonly ControlTask[];
  readonly #guarded: (action: () => void) => void;
  readonly #receivers = new Map<EngineMessage['type'], ControlTask[]>();
  readonly #tickedMs = new Map<string, number>();

  /** `guarded` runs an action unless the replica has stopped, and stops the replica if the action throws. */
  constructor(tasks: readonly ControlTask[], guarded: (action: () => void) => void) {
    this.#tasks = tasks;
    this.#guarded = guarded;
    for (const task of tasks)
      for (const type of task.messages ?? []) this.#receivers.set(type, [...(this.#receivers.get(type) ?? []), task]);
  }

  /** The time from which a task runs again. */
  #dueMs({ everyMs = 0, name }: ControlTask): number {
    return (this.#tickedMs.get(name) ?? Number.NEGATIVE_INFINITY) + (typeof everyMs === 'number' ? everyMs : everyMs());
  }

  /** Makes a task due now. */
  wake(name: string): void {
    this.#tickedMs.delete(name);
  }

  tick(nowMs: number): void {
    for (const task of this.#tasks) {
      if (task.tick === undefined || nowMs < this.#dueMs(task)) continue;
      this.#guarded(() => {
        if (task.when?.() === false) return;
        this.#tickedMs.set(task.name, nowMs);
        task.tick?.(nowMs);
      });
    }
  }

  /** Returns whether a task has taken the message. */
  onMessage(from: ReplicaId, name: GroupId, message: EngineMessage): boolean {
    return this.#receivers.get(message.type)?.some((task) => task.onMessage?.(from, name, message)) ?? false;
  }

  onLinkChanged(peer: ReplicaId, isUp: boolean): void {
    for (const task of this.#tasks) task.onLinkChanged?.(peer, isUp);
  }
}
