import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { Option, type Command } from 'commander';
import { KvorumError } from '../base/errors/error.js';
import { OUTER_SPACE, secretIn } from '../base/text-encoding.js';
import type { Credentials } from '../client/users.js';
import type { Terminal } from './commands/confirm.js';

interface CredentialFlags {
  readonly user?: string;
  readonly token?: string;
  readonly passwordFile?: string;
  /** The password that `findPassword` stored. */
  readonly password?: string;
}

/** Adds the credential options. None takes a password, because other users of the machine can read arguments. */
export function addCredentialOptions(program: Command): void {
  program
    .addOption(
      new Option(
        '--user <name>',
        'user of the cluster; the password comes from a file, KVORUM_PASSWORD or the terminal',
      ).env('KVORUM_USER'),
    )
    .addOption(
      new Option('--password-file <path>', 'file whose first line is the password').env('KVORUM_PASSWORD_FILE'),
    )
    .addOption(
      new Option('--token <token>', 'access token, instead of a user; prefer the environment variable').env(
        'KVORUM_TOKEN',
      ),
    )
    .hook('preAction', async (_program, command) => {
      // Only commands with --timeout always talk to a replica.
      if (command.options.some(({ long }) => long === '--timeout')) await findPassword(command);
    });
}

/** Reads or prompts for the user's password, and stores it for `credentialsOf`. */
export async function findPassword(command: Command): Promise<void> {
  const flags = command.optsWithGlobals<CredentialFlags>();
  if (flags.user === undefined || flags.token !== undefined) return;
  const password = await passwordOf(flags, process.env['KVORUM_PASSWORD']);
  let program = command;
  while (program.parent !== null) program = program.parent;
  program.setOptionValue('password', password);
}

async function passwordOf({ passwordFile, user }: CredentialFlags, given: string | undefined): Promise<string> {
  if (passwordFile !== undefined) return passwordIn(passwordFile);
  if (given !== undefined && given !== '') return given;
  return await askPassword(`Password of ${user}: `);
}

/** The client credentials given to a command. */
export function credentialsOf(command: Command): Credentials {
  const { password, token, user } = command.optsWithGlobals<CredentialFlags>();
  // `$(cat file)` keeps a byte-order mark and a carriage return; no token has either.
  if (token !== undefined) return { token: token.trim() };
  return user === undefined || password === undefined ? {} : { user, password };
}

/** Reads a password from the first line of a file, or of stdin for `-`. */
export function passwordIn(path: string): string {
  try {
    const password = secretIn(readFileSync(path === '-' ? 0 : path));
    if (password.trim() !== password) process.stderr.write(`warning: ${path}: ${OUTER_SPACE}\n`);
    if (password !== '') return password;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `The password cannot be read: ${reason}`, { cause: error });
  }
  throw new KvorumError('usage', `The password cannot be read: the first line of ${path} is empty`);
}

/** Prompts for a password without echo. Throws `usage` without a terminal. */
export async function askPassword(
  question: string,
  { input, output }: Terminal = { input: process.stdin, output: process.stderr },
): Promise<string> {
  if (input.isTTY !== true || output.isTTY !== true) {
    throw new KvorumError(
      'usage',
      'A password is needed, and there is no terminal to ask for it: use a file (--help names the option)',
    );
  }
  output.write(question);
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output: nowhere, terminal: true });
  const answer = await new Promise<string>((resolve) => {
    lines.once('close', () => resolve('')); // Ctrl-D or Ctrl-C counts as an empty answer.
    lines.once('line', resolve);
  });
  lines.close();
  output.write('\n');
  if (answer === '') throw new KvorumError('usage', 'No password was typed');
  return answer;
}
