import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { ArchiveTarget, StoredObject } from '../target.js';
import { checkedFolder, checkedName, isNamePart } from './object-names.js';
import { parseS3Address, type S3Address } from './s3-address.js';
import { connectToS3, type Connection } from './s3-client.js';
import { credentialsFailure, isTransient, nameOf, s3Failure, statusOf } from './s3-failure.js';
import { damagedObject, OBJECT_BYTES_MAX, unreadable } from '../unreadable.js';

/** How long a connection may carry nothing. A server may be silent while it syncs a large object. */
const SILENCE_MS = 20_000;
/** The client tries a request three times, so a call gets the time of four silences, besides the time for its bytes. */
const SILENCES_PER_CALL = 4;
/** 64 KB a second. The bound ends a download that trickles, and is therefore never silent. */
const BYTES_PER_MS_MIN = 64;
/** Node.js sees no progress within one TLS write, and would take a slow upload in one piece for silence. */
const PIECE_BYTES = 16 * 1024;
/** The statuses with which servers refuse keys that have expired or were replaced. */
const REFUSING_KEYS: ReadonlySet<number> = new Set([400, 401, 403]);
/** The client repeats requests, but not a download that breaks off. */
const DOWNLOADS_MAX = 3;
/** The most keys that S3 deletes in one request. */
const BATCH_KEYS_MAX = 1000;
const SINGLE_DELETIONS_AT_ONCE = 8;
/** The secrets of the current credentials of a role, and of the previous ones, which a slow request may still carry. */
const SECRETS_MAX = 6;
const COLD_CLASSES: ReadonlySet<string> = new Set(['GLACIER', 'DEEP_ARCHIVE']);
const NOT_S3 = 'the answer is not one of S3';

/** A call in progress. */
interface Call {
  readonly options: { readonly abortSignal: AbortSignal };
  /** Restarts the deadline, for a transfer of this size. */
  allow(bytes: number): void;
}

/** An archive under a prefix of a bucket. Each object is written by one request, so no partial upload is left behind. */
export class S3Target implements ArchiveTarget {
  readonly address: string;
  readonly server: string;
  readonly #location: S3Address;
  readonly #connection: Connection;
  readonly #callMs: number;
  readonly #calls = new Set<AbortController>();
  #secrets: readonly string[] = [];
  #deletesBatches = true;
  #isClosed = false;

  private constructor(location: S3Address, connection: Connection, silenceMs: number) {
    this.address = `s3://${location.bucket}/${location.prefix}`.slice(0, -1);
    this.server = connection.endpoint ?? 'AWS';
    this.#location = location;
    this.#connection = connection;
    this.#callMs = SILENCES_PER_CALL * silenceMs;
  }

  static async open(address: string, silenceMs = SILENCE_MS): Promise<S3Target> {
    const location = parseS3Address(address);
    return new S3Target(location, await connectToS3(location.bucket, silenceMs), silenceMs);
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    const object = this.#object(name);
    const { client, sdk } = this.#connection;
    // Every server knows Content-MD5, and a bucket with Object Lock requires a checksum. Only AWS' directory buckets refuse it.
    const isDirectoryBucket = this.#location.bucket.endsWith('--x-s3');
    const ContentMD5 = isDirectoryBucket ? undefined : createHash('md5').update(content).digest('base64');
    await this.#call(name, 'written', async (call) => {
      const command = new sdk.PutObjectCommand({ ...object, Body: content, ContentMD5 });
      // This step follows the signature, and runs for each attempt. With a stream as its Body, the client would not retry.
      command.middlewareStack.add(
        (next) => (args) => {
          const request = { ...(args.request as object), body: Readable.from(piecesOf(content, call)) };
          return next({ ...args, request });
        },
        { step: 'deserialize', priority: 'low' },
      );
      const { ETag } = await client.send(command, call.options);
      // A web server at a mistyped endpoint may answer 200 to everything.
      if (ETag === undefined) throw new Error(NOT_S3);
    });
  }

  async get(name: string): Promise<Uint8Array | null> {
    const { client, sdk } = this.#connection;
    const object = this.#object(name);
    const content = await this.#call(name, 'read', async (call) => {
      for (let download = 1; ; download++) {
        const answer = await client.send(new sdk.GetObjectCommand(object), call.options).catch(nullWhenAbsent);
        if (answer === null) return null;
        if (answer.Body === undefined) throw new Error(NOT_S3);
        if ((answer.ContentLength ?? 0) > OBJECT_BYTES_MAX) return void (answer.Body as Readable).destroy();
        call.allow(answer.ContentLength ?? 0);
        try {
          return await answer.Body.transformToByteArray();
        } catch (error) {
          if (download === DOWNLOADS_MAX || !isTransient(error)) throw error;
        }
      }
    });
    if (content === undefined) throw damagedObject(this, name, 'is too large');
    return content;
  }

  async *list(folder: string): AsyncGenerator<StoredObject, void, undefined> {
    const { client, sdk } = this.#connection;
    const within = checkedFolder(folder);
    const Prefix = `${this.#location.prefix}${within}`;
    const input = { Bucket: this.#location.bucket, Prefix, Delimiter: '/' };
    let token: string | undefined;
    do {
      const command = new sdk.ListObjectsV2Command({ ...input, ContinuationToken: token });
      const previous = token;
      const page = await this.#call(within, 'listed', async (call) => {
        const answer = await client.send(command, call.options);
        // A listing that silently lacks objects would look like an archive without them.
        if (answer.IsTruncated === undefined && answer.Name === undefined) throw new Error(NOT_S3);
        if (answer.IsTruncated === true && ['', previous].includes(answer.NextContinuationToken ?? '')) {
          throw new Error('the server does not continue its listing (ListObjectsV2)');
        }
        return answer;
      });
      for (const { Key = '', Size = 0, StorageClass = '' } of page.Contents ?? []) {
        const part = Key.slice(Prefix.length);
        if (Key.startsWith(Prefix) && isNamePart(part))
          yield { name: `${within}${part}`, bytes: Size, ...(COLD_CLASSES.has(StorageClass) && { isCold: true }) };
      }
      token = page.IsTruncated === true ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const batch of slicesOf(names.map(checkedName), BATCH_KEYS_MAX)) {
      const left = this.#deletesBatches ? await this.#deleteBatch(batch) : batch;
      for (const some of slicesOf(left ?? batch, SINGLE_DELETIONS_AT_ONCE)) {
        await Promise.all(some.map((name) => this.#deleteOne(name)));
      }
      // Single deletions have worked, so the refusal was about the batch, and not about the bucket or the rights.
      if (left === null) this.#deletesBatches = false;
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#calls) call.abort(new Error('the target was closed'));
    this.#connection.client.destroy();
  }

  /** Resolves to the names that the server could not delete, or to null if it refuses the request. */
  #deleteBatch(names: readonly string[]): Promise<readonly string[] | null> {
    const { client, sdk } = this.#connection;
    const { bucket, prefix } = this.#location;
    const Objects = names.map((name) => ({ Key: `${prefix}${name}` }));
    const command = new sdk.DeleteObjectsCommand({ Bucket: bucket, Delete: { Objects, Quiet: true } });
    return this.#call(names[0] ?? '', 'deleted', async (call) => {
      try {
        const { Errors = [] } = await client.send(command, call.options);
        const failed = new Set(Errors.map(({ Key }) => Key));
        return failed.has(undefined) ? names : names.filter((name) => failed.has(`${prefix}${name}`));
      } catch (error) {
        // Some servers lack the request, and others want another checksum for it.
        if (statusOf(error) >= 400 && !isTransient(error)) return null;
        throw error;
      }
    });
  }

  async #deleteOne(name: string): Promise<void> {
    const { client, sdk } = this.#connection;
    const command = new sdk.DeleteObjectCommand(this.#object(name));
    await this.#call(name, 'deleted', (call) => client.send(command, call.options).catch(nullWhenAbsent));
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#location.bucket, Key: `${this.#location.prefix}${checkedName(name)}` };
  }

  /** Runs requests under a deadline, which also covers the search for credentials, and translates their errors. */
  async #call<Result>(name: string, action: string, work: (call: Call) => Promise<Result>): Promise<Result> {
    const controller = new AbortController();
    const { signal } = controller;
    const aborted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    let timer: NodeJS.Timeout | undefined;
    const allow = (bytes: number): void => {
      clearTimeout(timer);
      if (!this.#calls.has(controller)) return;
      const expire = (): void => controller.abort(Object.assign(new Error('timed out'), { name: 'TimeoutError' }));
      timer = setTimeout(expire, Math.min(this.#callMs + bytes / BYTES_PER_MS_MIN, 2 ** 31 - 1));
    };
    this.#calls.add(controller);
    allow(0);
    try {
      if (this.#isClosed) throw new Error('the target was closed');
      const done = this.#withKeys(() => work({ options: { abortSignal: signal }, allow }));
      return await Promise.race([aborted, done]);
    } catch (error) {
      const { endpoint, proxy } = this.#connection;
      const way = `${endpoint === null ? '' : ` at ${endpoint}`}${proxy === null ? '' : ` through the proxy ${proxy}`}`;
      const what = `${this.address}/${name}${way} cannot be ${action}`;
      const failure = s3Failure(what, error, this.#secrets);
      throw nameOf(error) === 'InvalidObjectState' ? unreadable(failure, 'its storage class is cold') : failure;
    } finally {
      this.#calls.delete(controller);
      clearTimeout(timer);
    }
  }

  /** After a refusal, reads the credentials again, and repeats the work if they were renewed. */
  async #withKeys<Result>(work: () => Promise<Result>): Promise<Result> {
    const used = await this.#fetchKeys(false);
    try {
      return await work();
    } catch (error) {
      if (!REFUSING_KEYS.has(statusOf(error)) || (await this.#fetchKeys(true)) === used) throw error;
      return await work();
    }
  }

  /** Fetches the credentials, which the client caches, and notes them so that errors can mask them. Returns them as one text. */
  async #fetchKeys(forceRefresh: boolean): Promise<string> {
    try {
      const { config } = this.#connection.client;
      const { accessKeyId, secretAccessKey, sessionToken = '' } = await config.credentials({ forceRefresh });
      const secrets = new Set([sessionToken, secretAccessKey, accessKeyId, ...this.#secrets]);
      this.#secrets = [...secrets].filter((secret) => secret !== '').slice(0, SECRETS_MAX);
      return [accessKeyId, secretAccessKey, sessionToken].join();
    } catch (error) {
      throw credentialsFailure(error);
    }
  }
}

/** Each piece restarts the deadline, so an upload may take as long as it moves. */
function* piecesOf(content: Uint8Array, call: Call): Generator<Uint8Array, void, undefined> {
  for (let at = 0; at < content.length; at += PIECE_BYTES) {
    call.allow(PIECE_BYTES);
    yield content.subarray(at, at + PIECE_BYTES);
  }
}

/** Only this code means an absent object. A missing bucket, and a server that is no S3, also answer with 404. */
function nullWhenAbsent(error: unknown): null {
  if (nameOf(error) === 'NoSuchKey') return null;
  throw error;
}

function* slicesOf<Item>(items: readonly Item[], size: number): Generator<readonly Item[], void, undefined> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
