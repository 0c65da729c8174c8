import type { SimProcess, VirtualTime } from '../world/types.js';
import { certaintyOf, type Answer } from './answer.js';
import type { OrderedRequest, Sender } from './wire.js';

export interface AskingContext {
  readonly time: VirtualTime;
  readonly wire: Sender;
  /** The replicas that currently take requests; never empty. */
  replicas(): readonly SimProcess[];
}

/** Sends a request to a replica and follows one redirect to the leader. `onAnswer` is called once. */
export function ask(
  context: AskingContext,
  to: SimProcess,
  request: OrderedRequest,
  timeoutMs: number,
  onAnswer: (answer: Answer) => void,
): void {
  const askAt = (process: SimProcess, mayFollow: boolean): void => {
    const end = (answer: Answer): void => {
      stop();
      cancel();
      const leader = answer.type === 'error' && certaintyOf(answer) === 'not-done' ? answer.leader : null;
      const next = context.replicas().find(({ id }) => id === leader);
      if (mayFollow && next !== undefined && next !== process) askAt(next, false);
      else onAnswer(answer);
    };
    const stop = context.wire.send(process, request, end);
    const cancel = context.time.after(timeoutMs, () => end({ type: 'timeout' }));
  };
  askAt(to, true);
}
