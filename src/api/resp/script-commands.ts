/** The commands about the server that a script may call, such as INFO and COMMAND. The replica that runs the script answers. */
import { Buffer } from 'node:buffer';
import { entitlementOf, NO_ENTITLEMENT, Principal } from '../../access/principal.js';
import type { Denial } from '../../access/rights.js';
import { KvorumError } from '../../base/errors/error.js';
import { arityMatches } from '../../commands/facts.js';
import { NOT_IN_SCRIPTS } from '../../commands/replies.js';
import { UNKNOWN_IN_SCRIPT, WRONG_ARITY } from '../../commands/script-server.js';
import type { Reply } from '../../commands/types.js';
import type { ScriptCaller } from '../../kv/script-caller.js';
import { findCommand } from './command-lookup.js';
import type { LocalCommand, RespCommand, Subcommand } from './commands/command.js';
import { Connection, type ConnectionHost } from './connection.js';
import { subcommandNamed } from './metadata.js';
import { ReplyWriter } from './reply-writer.js';
import { Request } from './request.js';
import type { ClientSocket } from './types.js';

const ADMINISTRATOR = new Principal(null, null, entitlementOf({ grants: [{ role: 'admin' }] }));
const ignore = (): undefined => undefined;
const NO_SOCKET: ClientSocket = {
  bytesRead: 0,
  bytesWritten: 0,
  readableLength: 0,
  writableLength: 0,
  on: ignore,
  once: ignore,
  write: ignore,
  pause: ignore,
  resume: ignore,
  end: ignore,
  destroySoon: ignore,
  destroy: ignore,
};

/** Runs each command on a connection of its own kind, which has no socket and is not among the server's clients. */
export class ScriptConnection {
  readonly #server: ConnectionHost;
  #connection: Connection | null = null;

  constructor(server: ConnectionHost) {
    this.#server = server;
  }

  /** See ScriptReplica.serverCommand. */
  readonly run = (name: string, args: readonly Uint8Array[], caller: ScriptCaller): Reply => {
    const request = new Request();
    request.setInline([Buffer.from(name), ...args]);
    const command = findCommand(request);
    if (command === undefined) return NOT_IN_SCRIPTS;
    const called = command.subcommands === undefined || args.length === 0 ? command : subcommandNamed(command, request);
    if (called === undefined) return { error: UNKNOWN_IN_SCRIPT };
    if (!arityMatches(called.arity, request.count)) return WRONG_ARITY;
    if (called.flags.includes('noscript') || !runsAtOnce(called)) return NOT_IN_SCRIPTS;
    const out = new ReplyWriter(this.#server.keepAlive);
    out.version = 3;
    called.run(this.#connectionOf(caller), request, out);
    return new Resp3Reader(out.takeCopy()).next();
  };

  /** See ScriptReplica.onDenied. */
  readonly onDenied = ({ object, reason }: Denial, caller: ScriptCaller): void =>
    this.#server.denials.add(this.#connectionOf(caller), reason, object, { context: 'lua' });

  #connectionOf({ database, rights }: ScriptCaller): Connection {
    const connection = (this.#connection ??= new Connection(this.#server, NO_SOCKET, 0));
    const keyspace = this.#server.database(database);
    const isKnown = keyspace !== undefined && !(keyspace instanceof KvorumError);
    connection.database = isKnown ? database : 0;
    connection.matchSteps = 0;
    connection.principal =
      rights === null ? ADMINISTRATOR : new Principal(rights.user, null, { ...NO_ENTITLEMENT, rights: rights.rights });
    return connection;
  }
}

function runsAtOnce(called: RespCommand | Subcommand): called is LocalCommand | Subcommand {
  return !('kind' in called) || called.kind === 'local' || called.kind === 'barrier';
}

/** Reads what a ReplyWriter has written. */
class Resp3Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  next(): Reply {
    const end = this.#bytes.indexOf('\r\n', this.#at);
    const kind = this.#bytes.toString('latin1', this.#at, this.#at + 1);
    const line = this.#bytes.toString('latin1', this.#at + 1, end);
    const length = Number(line);
    this.#at = end + 2;
    switch (kind) {
      case '+':
        return { status: line };
      case '-':
        return { error: line };
      case ':':
        return length;
      case ',':
        return { double: Number(line.replace('inf', 'Infinity')), text: line };
      case '$':
      case '=':
        this.#at += length + 2;
        return this.#bytes.subarray(end + 2 + (kind === '=' ? 'txt:'.length : 0), end + 2 + length);
      case '*':
        return Array.from({ length }, () => this.next());
      case '~':
        return { set: Array.from({ length }, () => this.next()) };
      case '%':
        return { map: Array.from({ length }, () => [this.next(), this.next()] as const) };
      default:
        return null;
    }
  }
}
