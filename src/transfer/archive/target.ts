/** An object as a listing shows it. */
export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** Set if its storage class cannot be read without a restore by the bucket's owner. */
  readonly isCold?: true;
}

/**
 * The directory or bucket of an archive. Names are relative to its root, and look like `log/000000000012-3f9a`. One name
 * is only ever written with one content, so no write has to be conditional. A call that fails rejects with a KvorumError
 * that names the object and the cause, and may be repeated.
 */
export interface ArchiveTarget {
  /** The address without credentials: an absolute path, or `s3://bucket/prefix`. */
  readonly address: string;
  /** The server of a bucket, since a bucket's name is unique only there. */
  readonly server?: string;
  /** Resolves when the object is durable. It has at most about 100 MiB. */
  put(name: string, content: Uint8Array): Promise<void>;
  /** Resolves to null if there is no such object. */
  get(name: string): Promise<Uint8Array | null>;
  /** Yields the objects directly in a folder such as `log/`, in any order. A folder that does not exist is empty. */
  list(folder: string): AsyncIterable<StoredObject>;
  /** Deletes objects, of which some may be absent. */
  delete(names: readonly string[]): Promise<void>;
  close(): void;
}
