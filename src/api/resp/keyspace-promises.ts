import type { Author } from '../../base/author.js';
import { keysOfCommand } from '../../commands/command-keys.js';
import type { CommandResult, Command, KvReader } from '../../kv/types.js';
import type {
  Consistency,
  Keyspace,
  ReadOptions,
  ReadWaiter,
  WriteOptions,
  WriteWaiter,
} from '../../replica/router.js';
import type { Client } from './client.js';
import { inSession } from './placed-session.js';

/** Keyspace.submit as a promise, for commands that make several requests in sequence. */
export function submitted(
  keyspace: Keyspace,
  command: Command,
  options?: WriteOptions,
  author?: Author,
): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const waiter: WriteWaiter = {
      author,
      onPut: (_token, created, revision) =>
        resolve({
          revision,
          operations: [{ status: created ? 'created' : 'replaced', previous: null, integer: null, revision }],
          error: null,
          duplicate: false,
        }),
      onResult: (_token, result) => resolve(result),
      onError: (_token, error) => reject(error),
    };
    keyspace.submit(command, waiter, 0, options);
  });
}

/** Like `submitted`, within the session of a connection. */
export async function submittedBy(
  client: Client,
  keyspace: Keyspace,
  command: Command,
  options?: WriteOptions,
  author = client.author,
): Promise<CommandResult> {
  const session = client.sessionIn(keyspace);
  const keys = keysOfCommand(command);
  const result = await submitted(keyspace, command, inSession(options, session?.request(keys)), author);
  session?.observeWrite(keys, result);
  return result;
}

/** Keyspace.read as a promise. The reader is valid only during the call of `look`. */
export function readOf<T>(
  keyspace: Keyspace,
  consistency: Consistency,
  read: ReadOptions,
  look: (reader: KvReader) => T,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const waiter: ReadWaiter = {
      onReadable: (_token, reader) => resolve(look(reader)),
      onError: (_token, error) => reject(error),
    };
    keyspace.read(consistency, waiter, 0, read);
  });
}
