/** Immutable bytes, as an array or as the key of a record. */
export type ByteSource = Uint8Array | string;

/** Receives the elements of a range as spans of their records, which spares a view or a copy for each. */
export interface ElementSink {
  bytes(source: ByteSource, start: number, end: number): void;
  score(score: number): void;
}

/** Receives elements that are lists themselves. */
export interface NestedSink extends ElementSink {
  /** Begins a list of the next `length` strings or lists. */
  list(length: number): void;
}

/** A sub-key or a member, and its value, as spans of stored bytes. */
export interface PairSpans {
  key: ByteSource;
  keyStart: number;
  keyEnd: number;
  readonly value: Uint8Array;
  valueStart: number;
  readonly valueEnd: number;
}
