interface Flow {
  /** The virtual time at which the flow's next request starts. */
  startMs: number;
  /** The callbacks of the waiting requests, oldest first. */
  readonly waiters: Set<() => void>;
}

/**
 * Start-time fair queueing (Goyal et al., 1996), which needs a request's cost only after its run. The flow that has had
 * the least time goes next, however many requests each has queued. Within a flow, requests keep their order.
 */
export class FairQueue {
  readonly #flows = new Map<string, Flow>();
  /** The latest start of a resumed request. A new flow begins here, so it gains no credit by idling. */
  #virtualMs = 0;

  /** The flows with waiting requests. */
  get waiting(): string[] {
    return [...this.#flows].filter(([, { waiters }]) => waiters.size > 0).map(([name]) => name);
  }

  /** Queues a callback, unless it is queued already. */
  add(name: string, resume: () => void): void {
    let flow = this.#flows.get(name);
    if (flow === undefined) this.#flows.set(name, (flow = { startMs: 0, waiters: new Set() }));
    if (flow.waiters.size === 0) flow.startMs = Math.max(flow.startMs, this.#virtualMs);
    flow.waiters.add(resume);
  }

  /** Counts the time of a request. Without a backlog there is nothing to divide, and nothing is kept. */
  charge(name: string, elapsedMs: number): void {
    const flow = this.#flows.size === 0 ? undefined : this.#flows.get(name);
    if (flow !== undefined) flow.startMs = Math.max(flow.startMs, this.#virtualMs) + elapsedMs;
  }

  /** Resumes the requests that are waiting now, for as long as their flow is eligible. */
  serve(isEligible: (name: string) => boolean): void {
    if (this.#flows.size === 0) return;
    const round = Array.from(this.#flows, ([name, flow]) => ({ name, flow, left: flow.waiters.size }));
    for (;;) {
      let next: (typeof round)[number] | undefined;
      for (const each of round) {
        if (each.left > 0 && each.flow.startMs < (next?.flow.startMs ?? Infinity) && isEligible(each.name)) next = each;
      }
      if (next === undefined) break;
      next.left--;
      this.#resumeFirst(next.flow);
    }
    if (this.waiting.length === 0) this.#flows.clear();
  }

  #resumeFirst({ startMs, waiters }: Flow): void {
    const [resume] = waiters;
    if (resume === undefined) return; // A callback has served the queue itself.
    waiters.delete(resume);
    this.#virtualMs = Math.max(this.#virtualMs, startMs);
    resume();
  }
}
