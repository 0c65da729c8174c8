import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { Command, InvalidArgumentError, Option } from 'commander';
import { lookUp } from '../../base/dialling.js';
import { KvorumError } from '../../base/errors/error.js';
import { decodeText } from '../../base/text-encoding.js';
import {
  connect,
  type Bytes,
  type ConnectOptions,
  type KvorumClient,
  type Level,
  type ReadConsistency,
  type TlsOptions,
  type WriteOptions,
} from '../../client/client.js';
import { KEY_ENCODINGS, keyArgument, typedBytes, type KeyEncoding } from '../arguments.js';
import { credentialsOf } from '../credentials.js';
import { nodesOf } from '../nodes.js';

/** The options shared by commands that talk to a replica. */

interface ClientOptions {
  /** An error if the default would come from an invalid topology. */
  readonly node: string | KvorumError;
  readonly output: string;
  readonly keyspace?: string;
  readonly timeout?: number;
  readonly session?: string;
  /** No flag sets this: a command whose writes should stand out in an archive names itself. */
  readonly clientName?: string;
}

const LEVELS = [
  'session',
  'one',
  'local_one',
  'eventual',
  'quorum',
  'local_quorum',
  'each_quorum',
  'all',
  'strong',
] as const satisfies Level[];
/** Engine-specific read consistency levels of raft and semisync. */
const ORDERED = ['linearizable', 'lease', 'stale', 'leader', 'follower'] as const satisfies ReadConsistency[];
const BOUNDED = /^bounded:\d{1,9}$/;

export interface ReadFlags {
  readonly consistency?: ReadConsistency;
}

export interface WriteFlags {
  readonly clientId?: string;
  readonly seq?: number;
  readonly ifAbsent?: boolean;
  readonly ifRevision?: number;
  readonly consistency?: Level;
  readonly ttl?: number;
  readonly context?: string;
}

export function wholeNumber(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) throw new InvalidArgumentError('A whole number is needed.');
  return value;
}

export function positiveNumber(text: string): number {
  const value = wholeNumber(text);
  if (value === 0) throw new InvalidArgumentError('The number must be at least 1.');
  return value;
}

export function wantsJson(command: Command): boolean {
  return command.optsWithGlobals<ClientOptions>().output === 'json';
}

/**
 * Creates a client for the replicas in --node, or for the address `at`. `waitMs` is the default for --timeout, and
 * `inKeyspace` overrides --keyspace. Throws `usage` for an invalid address.
 */
export function clientOf(command: Command, waitMs?: number, at?: string, inKeyspace?: string): KvorumClient {
  const { clientName, keyspace: given, session, timeout = waitMs } = command.optsWithGlobals<ClientOptions>();
  const keyspace = inKeyspace ?? given;
  const tls = tlsOf(command);
  const [first = '', ...others] = nodesOf(at ?? nodeOption(command), tls === null ? 'http' : 'https');
  const where: ConnectOptions = others.length === 0 ? { node: first } : { nodes: [first, ...others] };
  return connect({
    ...where,
    ...(tls !== null && { tls }),
    ...credentialsOf(command),
    ...(clientName !== undefined && { name: clientName }),
    ...(keyspace === undefined ? {} : { keyspace }),
    ...(timeout === undefined ? {} : { timeoutMs: timeout }),
    ...(session === undefined ? {} : { session }),
  });
}

/** The addresses in --node; never empty. */
export function nodesIn(command: Command): readonly string[] {
  return nodesOf(nodeOption(command), tlsOf(command) === null ? 'http' : 'https');
}

function nodeOption(command: Command): string {
  const { node } = command.optsWithGlobals<ClientOptions>();
  if (typeof node !== 'string') throw node;
  return node;
}

interface TlsFlags {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** Reads --ca, --cert and --key, which default to the local topology's files. Null without TLS. Throws `usage`. */
export function tlsOf(command: Command): TlsOptions | null {
  const { ca, cert, key } = command.optsWithGlobals<TlsFlags>();
  if ((cert === undefined) !== (key === undefined)) throw new KvorumError('usage', '--cert and --key go together');
  if (ca === undefined && cert === undefined) return null;
  return {
    ...(ca !== undefined && { ca: readPem('--ca', ca) }),
    ...(cert !== undefined && { cert: readPem('--cert', cert) }),
    ...(key !== undefined && { key: readPem('--key', key) }),
  };
}

export function readPem(flag: string, path: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `${flag} cannot be read: ${reason}`, { cause: error });
  }
}

export function clientCommand(name: string, description: string, waitMs = 10_000): Command {
  return new Command(name)
    .description(description)
    .addOption(
      new Option('--timeout <ms>', `give up after this time (default: ${waitMs})`)
        .argParser(positiveNumber)
        .env('KVORUM_TIMEOUT')
        .helpGroup('Connection:'),
    )
    .hook('preAction', (_own, command) => lookUpNodes(command));
}

/** Waits for the first address in --node, so that a slow name server does not use up the default timeout. A request reports a failure. */
async function lookUpNodes(command: Command): Promise<void> {
  const { node, timeout } = command.optsWithGlobals<ClientOptions>();
  if (timeout !== undefined || typeof node !== 'string') return;
  const hosts = nodesOf(node, 'http').flatMap((url) => (URL.canParse(url) ? new URL(url).hostname : []));
  if (hosts.every((host) => isIP(host) === 0 && !host.startsWith('[')))
    await Promise.any(hosts.map(lookUp)).catch(() => undefined);
}

export function keyspaceCommand(name: string, description: string): Command {
  return clientCommand(name, description)
    .addOption(
      new Option('--key-encoding <form>', 'encoding of key arguments: %00%ff in percent form, AP8= in base64')
        .choices(KEY_ENCODINGS)
        .default('text'),
    )
    .option('--keyspace <name>', 'keyspace to use instead of the default one')
    .option('--session <token>', 'session token from an earlier -o json result: read nothing older');
}

export function readCommand(name: string, description: string): Command {
  return keyspaceCommand(name, description).addOption(
    consistencyOption(
      `consistency level (default: that of the keyspace): ${LEVELS.join(', ')}, bounded:<ms>; or an ` +
        `engine-specific level: ${ORDERED.join(', ')}`,
      [...LEVELS, ...ORDERED],
    ),
  );
}

function consistencyOption(description: string, words: readonly string[]): Option {
  return new Option('--consistency <level>', description).argParser((text: string): string => {
    if (BOUNDED.test(text) || words.includes(text)) return text;
    throw new InvalidArgumentError(`Allowed choices are ${[...words, 'bounded:<ms>'].join(', ')}.`);
  });
}

/** Decodes a key argument according to --key-encoding. */
export function keyOf(command: Command, argument: string): Bytes {
  return keyArgument(argument, command.opts<{ keyEncoding?: KeyEncoding }>().keyEncoding);
}

/** The `session` member of a JSON result, for the next command's --session. */
export function sessionMember({ sessionToken }: KvorumClient): { readonly session?: string } {
  return sessionToken === null ? {} : { session: sessionToken };
}

/** The option --consistency of a write. */
export function writeLevelOption(): Option {
  const description = `consistency level of the write: ${LEVELS.join(', ')}, bounded:<ms>; strong needs a leader`;
  return consistencyOption(description, LEVELS);
}

export function writeCommand(name: string, description: string): Command {
  return keyspaceCommand(name, description)
    .option('--client-id <id>', 'client id; with --seq, a retried write is applied at most once')
    .option('--seq <n>', 'sequence number, increasing per client id', wholeNumber)
    .addOption(writeLevelOption())
    .option('--context <context>', 'causal context from a get: the write replaces those siblings');
}

export function writeOptions(flags: WriteFlags): WriteOptions {
  const { clientId, consistency, context, seq, ifAbsent, ifRevision, ttl } = flags;
  if ((clientId === undefined) !== (seq === undefined)) {
    throw new KvorumError('usage', '--client-id and --seq go together');
  }
  if (ifAbsent === true && ifRevision !== undefined) {
    throw new KvorumError('usage', '--if-absent and --if-revision exclude each other');
  }
  return {
    ...(clientId === undefined || seq === undefined ? {} : { session: { clientId, seq } }),
    ...(ifAbsent === undefined ? {} : { ifAbsent }),
    ...(ifRevision === undefined ? {} : { ifRevision }),
    ...(consistency === undefined ? {} : { consistency }),
    ...(context === undefined ? {} : { context }),
    ...(ttl === undefined ? {} : { ttlMs: ttl }),
  };
}

/** The bytes of a file, or of stdin for `-`: arguments can carry text only. */
export function readValueFile(path: string): Uint8Array {
  try {
    return readFileSync(path === '-' ? 0 : typedBytes(path));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `The value cannot be read: ${reason}`, { cause: error });
  }
}
