import type { Command } from 'commander';
import { toKvorumError } from '../../base/errors/error.js';
import type { MembersView } from '../../client/members.js';
import { isAdminDirectory, OWN_TOPOLOGY } from '../own-cluster.js';
import { clientOf } from './client-command.js';

const LEARN_MS = 5000;

/** Updates the admin directory, if the command runs in one, so that later commands find members that are new or have moved. */
export async function learnMembers(
  command: Command,
  view?: MembersView,
  withdrawn: readonly string[] = [],
): Promise<void> {
  if (!isAdminDirectory()) return;
  const known =
    view ??
    (await clientOf(command)
      .members({ timeoutMs: LEARN_MS })
      .catch(() => null));
  if (known === null) return;
  try {
    (await import('../admin-directory.js')).recordMembers(command, known, withdrawn);
  } catch (error) {
    process.stderr.write(`the members in ${OWN_TOPOLOGY} were not updated: ${toKvorumError(error).message}\n`);
  }
}
