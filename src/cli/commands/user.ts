import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Argument, Command, Option } from 'commander';
import { DENIABLE_NAMES } from '../../access/denied-commands.js';
import { USER_ROLES } from '../../access/grants.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import type { UserGrant, UserView } from '../../client/users.js';
import { decodeText } from '../../base/text-encoding.js';
import type { RedisLoginFiles } from '../../transfer/shared/redis.js';
import { withLogin, withRedisLoginOptions } from '../redis-login.js';
import { askPassword, passwordIn } from '../credentials.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { visible } from '../output/visible.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';
import { confirm, yesOption } from './confirm.js';
import { shellWord } from '../../base/shell.js';

const EXAMPLES = `
Examples:
  $ kvorum user create ann                                  # the first one: role admin, and from then on everything needs a user
  $ kvorum user create shop --role write --keyspace carts --user ann
  $ kvorum user grant shop read --user ann
  $ kvorum user deny shop flush --user ann
  $ kvorum user load users.acl --user ann                   # the users of a Redis
  $ kvorum user reset-admin data/n1                         # all administrators have lost their passwords

KVORUM_USER and KVORUM_PASSWORD, or KVORUM_TOKEN, replace --user. docs/security.md describes the roles.`;

interface GrantFlags {
  readonly keyspace?: string;
  readonly prefix?: string;
}

interface PasswordFlags {
  readonly newPasswordFile?: string;
}

export function userCommand(): Command {
  return new Command('user')
    .description('Create, change and delete users')
    .addCommand(listCommand())
    .addCommand(createCommand())
    .addCommand(loadCommand())
    .addCommand(passwdCommand())
    .addCommand(grantCommand())
    .addCommand(revokeCommand())
    .addCommand(denialCommand('deny', 'Deny a user commands that its roles include, such as the flushes'))
    .addCommand(denialCommand('allow', 'Lift a denial'))
    .addCommand(deleteCommand())
    .addCommand(resetCommand())
    .addHelpText('after', EXAMPLES);
}

function addGrantOptions(command: Command): Command {
  return command
    .option('--keyspace <name>', 'in this keyspace only')
    .option('--prefix <text>', 'only for keys with this prefix');
}

function newPasswordOption(): Option {
  return new Option(
    '--new-password-file <path>',
    'file whose first line is the new password; - for stdin (default: prompt)',
  ).env('KVORUM_NEW_PASSWORD_FILE');
}

async function newPassword({ newPasswordFile }: PasswordFlags, name: string): Promise<string> {
  if (newPasswordFile !== undefined) return passwordIn(newPasswordFile);
  const password = await askPassword(`New password of ${name}: `);
  if ((await askPassword('Once more: ')) === password) return password;
  throw new KvorumError('usage', 'The passwords do not match: nothing was changed');
}

/** Formats a grant: `write on carts keys user-*`, or just `write`. */
function describe({ keyspace, prefix, role }: UserGrant): string {
  return [role, keyspace === undefined ? [] : [`on ${keyspace}`], prefix === undefined ? [] : [`keys ${prefix}*`]]
    .flat()
    .join(' ');
}

function roleOf(text: string): UserGrant['role'] {
  const role = USER_ROLES.find((one) => one === text);
  if (role !== undefined) return role;
  throw new KvorumError('usage', `There is no role ${text}: there are ${USER_ROLES.join(', ')}`);
}

function grantOf(role: string, { keyspace, prefix }: GrantFlags): UserGrant {
  return { role: roleOf(role), ...(keyspace !== undefined && { keyspace }), ...(prefix !== undefined && { prefix }) };
}

function listCommand(): Command {
  return clientCommand('list', 'List the users and their grants')
    .addHelpText('after', '\nExamples:\n  $ kvorum user list --user ann')
    .action(async (_flags: unknown, command: Command) => {
      const users = await clientOf(command).users();
      if (wantsJson(command)) printJson(users);
      else printTable(['user', 'may', 'password', 'tokens'], users.map(rowOf));
    });
}

function rightsText({ channels, commands, denied, grants, rules }: UserView): string {
  return [
    [...(rules === undefined ? [] : [rules]), ...grants.map(describe)].join('; ') || 'nothing',
    ...(commands === undefined ? [] : [`within ${commands.join(' ')}`]),
    ...(denied === undefined ? [] : [`but not ${denied.join(', ')}`]),
    ...(channels === undefined ? [] : [`channels: ${channels.map((prefix) => `${prefix}*`).join(' ') || 'none'}`]),
  ].join('; ');
}

function rowOf(view: UserView): string[] {
  const { disabled, nopass, password, tokens, user } = view;
  const may = rightsText(view);
  return [
    user,
    disabled ? `nothing: disabled (${may})` : may,
    nopass ? 'any' : password ? 'yes' : 'no',
    String(tokens),
  ];
}

function createCommand(): Command {
  return addGrantOptions(clientCommand('create', 'Create a user'))
    .alias('add')
    .argument('<name>')
    .addOption(new Option('--role <role>', 'default: admin for the first user, read for others').choices(USER_ROLES))
    .option('--no-password', 'the user has only tokens: kvorum token create')
    .addOption(newPasswordOption())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum user create ann\n  $ kvorum user create shop --role write --prefix cart-',
    )
    .action(async (name: string, flags: CreateFlags, command: Command) => {
      const { role, keyspace, prefix } = flags;
      const password = flags.password === false ? {} : { password: await newPassword(flags, name) };
      const grant = { ...(role !== undefined && { role }), ...(keyspace !== undefined && { keyspace }) };
      const created = await clientOf(command).createUser({
        name,
        ...password,
        ...grant,
        ...(prefix !== undefined && { prefix }),
      });
      if (wantsJson(command)) {
        printJson(created);
        return;
      }
      process.stdout.write(`user ${name} created: ${created.grants.map(describe).join('; ')}\n`);
      if (created.first)
        process.stderr.write(
          `from now on everything needs a user: --user ${shellWord(name)}, or KVORUM_USER=${shellWord(name)}\n`,
        );
    });
}

interface CreateFlags extends GrantFlags, PasswordFlags {
  readonly role?: UserGrant['role'];
  readonly password?: boolean;
}

const LOAD_HELP = `
All users are loaded, or none. A user that exists is replaced, and loses its former rights, passwords and tokens. Other users stay.

Examples:
  $ kvorum user load users.acl --dry-run
  $ kvorum user load redis://127.0.0.1:6379`;
/** Each password takes a tenth of a second or more to hash. */
const LOAD_MS = 30 * 60_000;
const REDIS_SILENCE_MS = 10_000;

async function linesOf(source: string, login: RedisLoginFiles): Promise<readonly string[]> {
  if (!/^rediss?:\/\//i.test(source)) {
    // The error of a missing file would show the password of a mistyped address.
    if (/:\/\/|:.*@/.test(source))
      throw new KvorumError('usage', 'An address begins with redis:// or rediss://, also that of Valkey');
    const bytes = await readFile(source).catch((error: unknown) => {
      throw new KvorumError('usage', `${source} cannot be read: ${toKvorumError(error).message}`);
    });
    return decodeText(bytes).split(/\r\n?|\n/);
  }
  const { redisAddress, RedisConnection } = await import('../../transfer/shared/redis.js');
  const connection = await RedisConnection.open(withLogin(redisAddress(source), login), REDIS_SILENCE_MS);
  return await connection.ask((redis) => redis.acl('LIST'), 'ACL LIST').finally(() => connection.close());
}

function loadCommand(): Command {
  return withRedisLoginOptions(
    clientCommand('load', 'Create or replace the users of an ACL file, or of a running Redis'),
  )
    .argument('<source>', 'an ACL file, or redis://user@host:port')
    .option('--dry-run', 'show the users as they would be, and change nothing')
    .addHelpText('after', LOAD_HELP)
    .action(async (source: string, flags: RedisLoginFiles & { readonly dryRun?: boolean }, command: Command) => {
      const { dryRun = false } = flags;
      const loaded = await clientOf(command).loadUsers(await linesOf(source, flags), { dryRun, timeoutMs: LOAD_MS });
      if (wantsJson(command)) return printJson(loaded);
      const rows = loaded.users.map((view) => {
        const revoked = view.revoked_tokens > 0 ? `, ${view.revoked_tokens} of its tokens revoked` : '';
        return [...rowOf(view).slice(0, 3), view.replaces ? `replaced${revoked}` : 'created'];
      });
      if (rows.length > 0) printTable(['user', 'may', 'password', 'is'], rows);
      for (const name of loaded.skipped)
        process.stderr.write(
          `${name} is skipped: with nopass it would let in every client. If that is meant, send its line as ACL SETUSER\n`,
        );
      process.stdout.write(
        `${dryRun ? 'dry run, nothing was changed: ' : ''}${rows.length} ${rows.length === 1 ? 'user' : 'users'} ${dryRun ? 'would be ' : ''}loaded\n`,
      );
    });
}

function passwdCommand(): Command {
  return clientCommand('passwd', 'Replace the passwords of a user by one')
    .argument('<name>')
    .addOption(newPasswordOption())
    .addHelpText('after', '\nExamples:\n  $ kvorum user passwd ann --user ann')
    .action(async (name: string, flags: PasswordFlags, command: Command) => {
      await clientOf(command).setPassword(name, await newPassword(flags, name));
      if (wantsJson(command)) printJson({ user: name });
      else process.stdout.write(`${name} has a new password\n`);
    });
}

function grantCommand(): Command {
  return addGrantOptions(clientCommand('grant', 'Grant a role to a user'))
    .argument('<name>')
    .argument('<role>', USER_ROLES.join(', '))
    .addHelpText('after', '\nExamples:\n  $ kvorum user grant shop write --keyspace carts')
    .action(async (name: string, role: string, flags: GrantFlags, command: Command) => {
      printGrants(command, await clientOf(command).grant(name, grantOf(role, flags)));
    });
}

function revokeCommand(): Command {
  return addGrantOptions(clientCommand('revoke', 'Revoke a grant, named by its role, keyspace and prefix'))
    .argument('<name>')
    .argument('<role>', USER_ROLES.join(', '))
    .addHelpText('after', '\nExamples:\n  $ kvorum user revoke shop write --keyspace carts')
    .action(async (name: string, role: string, flags: GrantFlags, command: Command) => {
      printGrants(command, await clientOf(command).revoke(name, grantOf(role, flags)));
    });
}

function denialCommand(verb: 'allow' | 'deny', description: string): Command {
  const what = new Argument('<command>', 'flush is FLUSHALL and FLUSHDB; dangerous is all of these');
  return clientCommand(verb, description)
    .argument('<name>')
    .addArgument(what.choices(DENIABLE_NAMES))
    .addHelpText('after', `\nExamples:\n  $ kvorum user ${verb} shop flush`)
    .action(async (name: string, denied: string, _flags: unknown, command: Command) => {
      printGrants(command, await clientOf(command)[verb](name, denied));
    });
}

function printGrants(command: Command, view: UserView): void {
  if (wantsJson(command)) printJson(view);
  else process.stdout.write(`${visible(`${view.user} may: ${rightsText(view)}`)}\n`);
}

function deleteCommand(): Command {
  return clientCommand('delete', 'Delete a user and all its tokens')
    .argument('<name>')
    .addOption(yesOption())
    .addHelpText('after', '\nExamples:\n  $ kvorum user delete shop')
    .action(async (name: string, _flags: unknown, command: Command) => {
      await confirm(command, `User ${name} is deleted, with all tokens: connections lose their rights at once.`);
      await clientOf(command).deleteUser(name);
      if (wantsJson(command)) printJson({ deleted: name });
      else process.stdout.write(`user ${name} deleted\n`);
    });
}

function resetCommand(): Command {
  return new Command('reset-admin')
    .description('Reset the password of an administrator through the data directory of a replica')
    .argument('<directory>', 'data directory of one replica, for example data/n1')
    .option('--name <name>', 'user name; the user is created if missing', 'admin')
    .addOption(newPasswordOption())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum user reset-admin data/n1\n  $ kvorum user reset-admin data/n1 --name ann',
    )
    .action(async (directory: string, flags: PasswordFlags & { readonly name: string }) => {
      if (!existsSync(join(directory, 'IDENTITY'))) {
        throw new KvorumError('usage', `${directory} is no data directory of a replica, which has a file IDENTITY`);
      }
      const { requestAdminReset } = await import('../../host/first-user.js');
      const password = await newPassword(flags, flags.name);
      const path = await requestAdminReset(directory, flags.name, password);
      process.stdout.write(
        `${path} written: the replica makes ${flags.name} an administrator as soon as a majority runs\n`,
      );
    });
}
