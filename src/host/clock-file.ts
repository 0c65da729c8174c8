import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { systemClock, type Clock, type ClockMemory, type RememberedTime } from '../base/clock.js';
import { elapsedMsOf, sleepMsOf } from '../base/suspensions.js';
import { hrtime } from '../base/timers.js';
import { unexchanged } from '../storage/pinned-directory.js';

const CLOCK_FILE = 'CLOCK';
/** A reboot moves the wall clock's offset from the boot clock by the former uptime, which is longer than this. */
const SAME_BOOT_MS = 5000;

/** Each time as an offset from the boot clock; `agreed` is null if there was no agreement. */
interface Offsets {
  readonly wall: number;
  readonly agreed: number | null;
  readonly floor: number;
  /** Absent in a file of 0.6 or older, whose offsets refer to `awakeMs`. */
  readonly countsSleep?: true;
  /** The boot clock minus `awakeMs`. Absent in a file of 0.7 or older. */
  readonly asleep?: number;
}

function awakeMs(): number {
  return Number(hrtime.bigint()) / 1e6;
}

const elapsedMs = elapsedMsOf(systemClock);
/** On Linux, only the uptime counts the suspensions before this process began. */
const BOOT_OFFSET_MS = (process.platform === 'linux' ? uptime() * 1000 : awakeMs()) - elapsedMs();

/** The time since the machine booted, which runs on while the process is down or the machine is suspended. */
function bootMs(): number {
  return BOOT_OFFSET_MS + elapsedMs();
}

/**
 * Keeps the cluster time across restarts of the process, in a file of the data directory. A reboot invalidates the
 * content, so it needs no fsync, and a replica that cannot read or write the file behaves as after a reboot.
 */
export class ClockFile implements ClockMemory {
  readonly #path: string;
  readonly #clock: Clock;
  #pending: Offsets | null = null;
  #writing = Promise.resolve();
  #isClosed = false;

  constructor(dir: string, clock: Clock) {
    this.#path = join(dir, CLOCK_FILE);
    this.#clock = clock;
  }

  load(): RememberedTime | null {
    try {
      const [text = '', checksum] = readFileSync(this.#path, 'utf8').split('\n');
      if (checksum !== String(crc32(text))) return null; // A flipped digit would expire keys early.
      const { agreed, asleep, countsSleep, floor, wall } = JSON.parse(text) as Offsets;
      const nowMs = countsSleep ? bootMs() : awakeMs();
      const steppedMs = this.#clock.wallMs() - nowMs - wall;
      if (Math.abs(steppedMs) > SAME_BOOT_MS) return null;
      // The uptime may have jumped since the save, so its gain is reported as a sleep, which the peers must confirm.
      const gainMs = asleep === undefined ? 0 : nowMs - awakeMs() - asleep;
      const [baseMs, sleptMs] = [nowMs - gainMs, sleepMsOf(gainMs, gainMs + steppedMs)];
      return { agreedMs: agreed === null ? 0 : baseMs + agreed, floorMs: baseMs + floor, sleptMs };
    } catch {
      return null;
    }
  }

  save({ agreedMs, floorMs }: RememberedTime): void {
    if (this.#isClosed) return;
    const nowMs = bootMs();
    if (this.#pending === null) this.#writing = this.#writing.then(() => this.#write()).catch(() => undefined);
    const agreed = agreedMs === 0 ? null : agreedMs - nowMs;
    this.#pending = {
      wall: this.#clock.wallMs() - nowMs,
      agreed,
      floor: floorMs - nowMs,
      countsSleep: true,
      asleep: nowMs - awakeMs(),
    };
  }

  /** Waits for the last write, so that nothing touches the data directory after the replica has closed. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#writing;
  }

  async #write(): Promise<void> {
    const text = JSON.stringify(this.#pending);
    this.#pending = null;
    await writeFile(unexchanged(`${this.#path}.new`), `${text}\n${crc32(text)}\n`, { mode: 0o600 });
    await rename(unexchanged(`${this.#path}.new`), this.#path);
  }
}
