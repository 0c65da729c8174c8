// What the processes of a system use. Slices are too short for the ticks of /proc/<pid>/stat, so time comes from the scheduler.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** The bytes are those of all system calls, on files and sockets. */
export interface Usage {
  readonly cpuUs: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Servers are at rest once they use at most `share` of a core beyond their idle rate. */
const REST = { pollMs: 5, share: 0.15, limitMs: 1000 } as const;
const IDLE = { samples: 5, sampleMs: 200 } as const;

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
    const [before, startMs] = [this.#read(), performance.now()];
    await work();
    await this.rest();
    const after = this.#read();
    const totalUs = after.cpuUs - before.cpuUs;
    return {
      // The idle rate is an estimate, which must not cancel a slice of one cheap operation.
      cpuUs: Math.max(totalUs / 2, totalUs - this.#idleUsPerMs * (performance.now() - startMs)),
      readBytes: after.readBytes - before.readBytes,
      writtenBytes: after.writtenBytes - before.writtenBytes,
    };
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

  #read(): Usage {
    const files = this.#pids.map((pid) => readFileSync(`/proc/${pid}/io`, 'utf8'));
    const sum = (field: RegExp): number => files.reduce((total, text) => total + Number(field.exec(text)?.[1]), 0);
    return { cpuUs: this.#cpuUs(), readBytes: sum(/^rchar: (\d+)/m), writtenBytes: sum(/^wchar: (\d+)/m) };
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
