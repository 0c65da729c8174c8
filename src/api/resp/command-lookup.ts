import { GET, SET } from './commands/calls.js';
import type { RespCommand } from './commands/command.js';
import { COMMANDS } from './commands/registry.js';
import { cString } from './commands/subcommands.js';
import { subcommandNamed } from './metadata.js';
import { Refusal } from './replies.js';
import type { Request } from './request.js';

/** The name of the command including its subcommand, for example `client|info`. */
export function fullName(command: RespCommand, request: Request): string {
  if (command.subcommands === undefined || request.count === 1) return command.name;
  return subcommandNamed(command, request)?.name ?? 'NULL';
}

/** The bit that makes an ASCII letter lower case. */
const CASE_BIT = 32;

/** GET and SET are found by three bytes, everything else by a hash of its name. */
export function findCommand(request: Request): RespCommand | undefined {
  const { buffer } = request;
  const start = request.start(0);
  const end = request.end(0);
  if (
    end - start === 3 &&
    ((buffer[start + 1] as number) | CASE_BIT) === 101 &&
    ((buffer[start + 2] as number) | CASE_BIT) === 116
  ) {
    const first = (buffer[start] as number) | CASE_BIT;
    if (first === 115) return SET;
    if (first === 103) return GET;
  }
  return COMMANDS.findBytes(buffer, start, end);
}

/** The error of Redis for an unknown command, with up to 128 bytes each of its name and its arguments. */
export function unknownCommand(request: Request): Refusal {
  let shown = '';
  for (let at = 1; at < request.count && shown.length < 128; at++) {
    shown += `'${cString(argumentHead(request, at)).slice(0, 128 - shown.length)}' `;
  }
  const name = cString(argumentHead(request, 0)).slice(0, 128);
  return new Refusal(`ERR unknown command '${name}', with args beginning with: ${shown}`, 'unsupported_operation');
}

/** The first bytes of an argument of any length. */
function argumentHead(request: Request, at: number): string {
  const start = request.start(at);
  return request.buffer.toString('latin1', start, Math.min(start + 128, request.end(at)));
}
