/**
 * `kvorum member add --host` and `member replace --host`. They run in the admin directory that `kvorum init` wrote, and write
 * a *folder* there: the topology and certificates that the operator copies to the new host. A host may run several replicas.
 */
import { isIPv6 } from 'node:net';
import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { hasLeft } from '../../client/member-progress.js';
import { prepareHost, type HostRequest } from '../admin-directory.js';
import { printJson } from '../output/json.js';
import { isAdminDirectory } from '../own-cluster.js';
import { memberOf } from '../replica-list.js';
import { CERTIFICATE_DAYS, hostsOf, validFor } from './certs.js';
import { clientOf, wantsJson } from './client-command.js';
import { shellWord } from '../../base/shell.js';

/**
 * Writes the folder, asks the cluster to add each of its replicas, and prints the operator's next steps. The cluster only
 * records the changes, and carries them out once the host runs. An interrupted command can be repeated.
 */
export async function admitHost(command: Command, request: HostRequest): Promise<void> {
  const host = checkedHost(request);
  const { replaces } = request;
  const client = clientOf(command);
  const view = await client.members();
  const { changes: recorded, members } = view;
  const unknown = replaces.find((old) => ![...members, ...recorded].some(({ id }) => id === old));
  if (unknown !== undefined) throw new KvorumError('unknown_member', `There is no member ${unknown}`);

  const { entries, folder, superseded } = prepareHost(command, view, { ...request, host }, validFor(CERTIFICATE_DAYS));
  let changes = recorded;
  for (const [at, entry] of entries.entries()) {
    const old = replaces[at];
    // To request the replacement of an unreachable replica gives up the writes that only it has. A recorded replacement is
    // therefore not sent again: the old replica may have failed since.
    if (recorded.some(({ id, replaced_by: successor }) => id === old && successor === entry.id)) continue;
    // A replica that the cluster knows is named by its id alone, and keeps its addresses.
    const member = members.some(({ id }) => id === entry.id) ? { id: entry.id } : memberOf(entry);
    const isAddition = old === undefined || hasLeft(view, old);
    const isVoter = view.keyspaces.some(({ voters }) => voters.includes(entry.id));
    if (isAddition && isVoter) continue;
    ({ changes } = await (isAddition
      ? client.addMember(member, { detach: true, promote: true })
      : client.replaceMember(old, member, { detach: true })));
  }

  const replicas = entries.map(({ id }) => id);
  if (wantsJson(command)) {
    printJson({ host, folder, replicas, changes });
    return;
  }
  process.stdout.write(`${folder}  for ${host}\n`);
  for (const id of superseded) process.stderr.write(`the former successor ${id} is withdrawn\n`);
  const isJoining = changes.some(({ id }) => replicas.includes(id));
  process.stderr.write(isJoining ? nextSteps(folder, host, replaces) : `${folder} is a member already\n`);
}

/** Checks the options and the working directory before anything is written, and returns the one host. Throws `usage`. */
function checkedHost({ host: text, id, region }: HostRequest): string {
  if (!isAdminDirectory())
    throw new KvorumError(
      'usage',
      '--host needs the directory that kvorum init wrote. Elsewhere, give an id and --peer',
    );
  const [host, ...others] = hostsOf(text);
  if (host === undefined || others.length > 0) throw new KvorumError('usage', '--host takes one host');
  if (id !== undefined && !/^n[1-9]\d{0,8}$/.test(id))
    throw new KvorumError('usage', 'With --host, an id is n and a number, such as n4');
  if (region !== undefined && !/^[\w-]{1,64}$/.test(region))
    throw new KvorumError('usage', '--region takes a text of 1 to 64 characters A-Z a-z 0-9 _ -');
  return host;
}

function nextSteps(folder: string, host: string, replaces: readonly string[]): string {
  return (
    `\nnext   scp ${shellWord(folder)}/* ${shellWord(`kvorum@${isIPv6(host) ? `[${host}]` : host}:`)}\n` +
    `       ssh root@${host} systemctl start kvorum      # or there, in the folder: kvorum start\n` +
    `watch  kvorum member list --wait${replaces.length === 0 ? '' : `, and only then stop ${replaces.join(', ')}`}\n`
  );
}
