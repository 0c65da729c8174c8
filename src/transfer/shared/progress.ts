/** The receiver of a long transfer's progress. */
export interface Progress {
  /** Updates the progress. `text` is called only when an update is due. */
  show(text: () => string): void;
  /** Reports a permanent line. */
  line(text: string): void;
  /** Clears the progress. */
  end(): void;
}

const UNITS = ['bytes', 'kB', 'MB', 'GB', 'TB'] as const;

export function bytesText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${UNITS[power]}`;
}

const BAR_CHARACTERS = 20;

/** A progress bar with its percentage, for a share from 0 to 1. */
export function barText(done: number): string {
  const share = Math.min(1, done || 0);
  const bar = '#'.repeat(Math.floor(share * BAR_CHARACTERS)).padEnd(BAR_CHARACTERS, '.');
  return `[${bar}] ${String(Math.floor(100 * share)).padStart(3)} %`;
}
