/** The form in which every source presents its data to an import, a dry run or a comparison. */
import { Buffer } from 'node:buffer';
import type { BackupItem } from '../backup/format/items.js';
import type { Findings } from '../shared/findings.js';
import type { Target, Targets } from './import-targets.js';
import type { Progress } from '../shared/progress.js';

export interface ImportContext {
  readonly targets: Targets;
  readonly findings: Findings;
  readonly progress: Progress;
  /** Returns the cluster time, by which keys expire and from which times to live count. */
  readonly nowMs: () => number;
  /** The options by which an advised command reaches the cluster. */
  readonly connection?: readonly string[];
}

/** Items that their target takes. A collection may continue in the next page; one without a last chunk is discarded. */
export interface Page {
  readonly target: Target;
  readonly items: readonly BackupItem[];
  /** The share of the source that has been read, from 0 to 1. */
  readonly done: number;
}

export interface Library {
  readonly name: string;
  readonly code: Uint8Array;
}

/** A source that has been opened and, if it is a file, validated. */
export interface ImportSource {
  /** The targets of its databases or keyspaces that have keys. */
  readonly targets: readonly Target[];
  /** The number of its databases, also of those without keys; absent unless each goes to the database of its number. */
  readonly databases?: number;
  readonly libraries: readonly Library[];
  /** How far the times of two readings may differ; 0 if the source states them. */
  readonly toleranceMs: number;
  /** True if a key may come again, and then replaces its earlier value. */
  readonly mayRepeatKeys?: boolean;
  /** Reads the data. What no target takes goes to the findings. It may pass over the targets that are not `wanted`. */
  pages(wanted?: ReadonlySet<Target>): AsyncIterable<Page>;
}

/** Names a function library by its first line, such as `#!lua name=jobs`. */
export function libraryOf(code: Uint8Array): Library {
  const bytes = Buffer.from(code);
  const head = bytes.toString('utf8', 0, bytes.includes('\n') ? bytes.indexOf('\n') : bytes.length);
  return { name: /\s["']?name=["']?(\w+)/i.exec(head)?.[1] ?? '', code: bytes };
}
