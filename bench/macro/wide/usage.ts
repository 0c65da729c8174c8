// The CPU time and I/O of a system. Slices are too short for the ticks of /proc/<pid>/stat, so time comes from the scheduler.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { processorUs } from '../processes.js';

/** The bytes are those of all system calls, on files and sockets. */
export interface Usage {
  readonly cpuUs: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Servers are at rest once they use at most `share` of a core beyond their idle rate. */
const REST = { pollMs: 5, share: 0.15, limitMs: 1000 } as const;
const IDLE = { samples: 5, sampleMs: 200 } as const;

function bytesOf(pids: readonly number[]): Omit<Usage, 'cpuUs'> {
  const files = pids.map((pid) => readFileSync(`/proc/${pid}/io`, 'utf8'));
  const sum = (field: RegExp): number => files.reduce((total, text) => total + Number(field.exec(text)?.[1]), 0);
  return { readBytes: sum(/^rchar: (\d+)/m), writtenBytes: sum(/^wchar: (\d+)/m) };
}

/** `one`, and `other` multiplied by `factor`. */
export function added(one: Usage, other: Usage, factor = 1): Usage {
  return {
    cpuUs: one.cpuUs + factor * other.cpuUs,
    readBytes: one.readBytes + factor * other.readBytes,
    writtenBytes: one.writtenBytes + factor * other.writtenBytes,
  };
}

/** The CPU time of this process. */
export function ownUs(): number {
  const { system, user } = process.cpuUsage();
  return user + system;
}

/** The usage of the child processes that end during `work`, to the nearest tick of 10 ms. */
export async function ofChildren(work: () => Promise<unknown>): Promise<Usage> {
  const read = (): Usage => ({ cpuUs: processorUs(process.pid) - ownUs(), ...bytesOf([process.pid]) });
  const before = read();
  await work();
  return added(read(), before, -1);
}

export class UsageMeter {
  readonly #pids: readonly number[];
  /** By thread. An ended thread keeps its last reading. */
  readonly #threadsUs = new Map<string, number>();
  #idleUsPerMs = 0;

  constructor(pids: readonly number[]) {
    this.#pids = pids;
  }

  /** Measures the CPU time of heartbeats and timers, which `during` then leaves out. */
  async calibrate(): Promise<void> {
    const rates: number[] = [];
    for (let sample = 0; sample < IDLE.samples; sample++) rates.push(await this.#usPerMs(IDLE.sampleMs));
    this.#idleUsPerMs = Math.min(...rates);
  }

  /** Includes what the followers do after the last reply. */
  async during(work: () => Promise<unknown>): Promise<Usage> {
    const [before, startMs] = [this.total(), performance.now()];
    await work();
    await this.rest();
    const used = added(this.total(), before, -1);
    const idleUs = this.#idleUsPerMs * (performance.now() - startMs);
    // The idle rate is an estimate, which must not cancel a slice of one cheap operation.
    return { ...used, cpuUs: Math.max(used.cpuUs / 2, used.cpuUs - idleUs) };
  }

  async rest(): Promise<void> {
    const endMs = performance.now() + REST.limitMs;
    while ((await this.#usPerMs(REST.pollMs)) > this.#idleUsPerMs + 1000 * REST.share)
      if (performance.now() > endMs) return;
  }

  async #usPerMs(ms: number): Promise<number> {
    const [beforeUs, startMs] = [this.#cpuUs(), performance.now()];
    await sleep(ms);
    return (this.#cpuUs() - beforeUs) / (performance.now() - startMs);
  }

  /** Since the processes started. */
  total(): Usage {
    return { cpuUs: this.#cpuUs(), ...bytesOf(this.#pids) };
  }

  #cpuUs(): number {
    for (const pid of this.#pids) {
      for (const thread of readdirSync(`/proc/${pid}/task`)) {
        try {
          const runNs = Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10);
          this.#threadsUs.set(thread, runNs / 1000);
        } catch {
          // The thread has just ended.
        }
      }
    }
    return [...this.#threadsUs.values()].reduce((sum, us) => sum + us, 0);
  }
}
