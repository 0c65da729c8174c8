import type { TableInfo } from '../runs/table.js';

/** The expected content of a file, from the running replica's memory. */
export type Content =
  /** IDENTITY or a manifest, with the CRC-32 of the whole file. */
  | { readonly kind: 'identity' | 'manifest'; readonly checksum: number }
  | { readonly kind: 'table'; readonly info: TableInfo }
  /** A WAL segment. `salt` identifies its header; a segment that `mayGrow` is verified up to `bytes`. */
  | { readonly kind: 'segment'; readonly firstSeq: number; readonly salt: number; readonly mayGrow: boolean };

export interface Fault {
  readonly offset: number;
  readonly what: string;
}

/** A file that the replica relies on, as its owner describes it to the scrubber. */
export interface StoredFile {
  readonly path: string;
  readonly bytes: number;
  readonly content: Content;
  /** False once the file was replaced or removed on purpose, or its damage is being handled. */
  isLive(): boolean;
  /** Repairs or reports the damage of a live file. After a failure the damage is found again. */
  onDamaged(fault: Fault): void | Promise<void>;
}
