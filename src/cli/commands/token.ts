import { Command } from 'commander';
import { tokenId } from '../../access/secrets.js';
import type { TokenView } from '../../client/users.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { duration } from '../times.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

export function tokenCommand(): Command {
  return new Command('token')
    .description('Create, list and revoke access tokens for programs')
    .addCommand(listCommand())
    .addCommand(createCommand())
    .addCommand(revokeCommand())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum token create shop --expires 90d --label checkout\n  $ KVORUM_TOKEN=kvt_… kvorum get cart-1',
    );
}

function listCommand(): Command {
  return clientCommand('list', 'List the tokens of all users')
    .addHelpText('after', '\nExamples:\n  $ kvorum token list')
    .action(async (_flags: unknown, command: Command) => {
      const tokens = await clientOf(command).tokens();
      if (wantsJson(command)) printJson(tokens);
      else printTable(['id', 'user', 'label', 'created', 'expires'], tokens.map(rowOf));
    });
}

function rowOf({ created_ms: created, expires_at_ms: expires, id, label, user }: TokenView): string[] {
  return [id, user, label ?? '-', dateOf(created), expires === null ? 'never' : dateOf(expires)];
}

function dateOf(milliseconds: number): string {
  return new Date(milliseconds).toISOString().slice(0, 16).replace('T', ' ');
}

function createCommand(): Command {
  return clientCommand('create', 'Create a token with the rights of a user')
    .argument('<user>')
    .option('--expires <time>', 'lifetime, such as 30s, 10m, 12h or 90d (default: unlimited)', duration)
    .option('--label <text>', 'description of the token')
    .addHelpText('after', '\nExamples:\n  $ kvorum token create shop --expires 90d --label checkout')
    .action(async (user: string, flags: { readonly expires?: number; readonly label?: string }, command: Command) => {
      const { expires, label } = flags;
      const options = { ...(expires !== undefined && { ttlMs: expires }), ...(label !== undefined && { label }) };
      const created = await clientOf(command).createToken(user, options);
      if (wantsJson(command)) {
        printJson(created);
        return;
      }
      process.stdout.write(`${created.token}\n`);
      process.stderr.write(
        'the token is shown only now: keep it where the program finds it, for example in KVORUM_TOKEN\n',
      );
    });
}

function revokeCommand(): Command {
  return clientCommand('revoke', 'Revoke a token: connections that use it lose their rights at once')
    .argument('<id>', 'token id from kvorum token list, or the token itself')
    .addHelpText('after', '\nExamples:\n  $ kvorum token revoke Ab3dE6gH')
    .action(async (given: string, _flags: unknown, command: Command) => {
      const id = tokenId(given.trim()) ?? given; // The token's secret part is neither sent nor printed.
      await clientOf(command).revokeToken(id);
      if (wantsJson(command)) printJson({ revoked: id });
      else process.stdout.write(`token ${id} revoked\n`);
    });
}
