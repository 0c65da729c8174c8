/** Keeps the admin directory in step with its cluster, and prepares the folders of joining hosts in it. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { KvorumError } from '../base/errors/error.js';
import { decodeText } from '../base/text-encoding.js';
import { awaitedSuccessors, hasLeft, isCurrent } from '../client/member-progress.js';
import type { MembersView } from '../client/members.js';
import { loadTopology } from '../config/load.js';
import type { Validity } from '../tls/issue.js';
import { nodesIn, tlsOf } from './commands/client-command.js';
import {
  entriesOf,
  filesOfFounders,
  filesOfHost,
  filesOfList,
  folderOf,
  hostsAfter,
  numberOf,
  readFolders,
} from './host-folders.js';
import { OWN_TOPOLOGY } from './own-cluster.js';
import { writeNew } from './pem-files.js';
import { currentEntries, isOnHost, sharesAddress, type Entry } from './replica-list.js';

/** Whether the view is of this directory's cluster. `--node` may name another, even one with the same name and ids. */
function isOwn(command: Command, view: MembersView): boolean {
  const { cluster, local, replicas, tls } = loadTopology({ file: OWN_TOPOLOGY, env: process.env }).topology;
  const ca = tls?.http?.ca ?? null;
  const isVerified =
    ca === null ||
    (nodesIn(command).every((node) => node.startsWith('https:')) &&
      tlsOf(command)?.ca === decodeText(readFileSync(ca)));
  const overlaps = replicas.some(({ id }) => view.members.some((member) => member.id === id));
  return local.length === 0 && view.cluster === cluster && isVerified && overlaps;
}

function usedIds({ changes, members }: MembersView): readonly string[] {
  return [...members, ...changes].map(({ id }) => id);
}

/** Lists the current members in the directory's topology. `withdrawn` replicas go too, if the cluster never had them. */
export function recordMembers(command: Command, view: MembersView, withdrawn: readonly string[]): void {
  if (!isCurrent(view) || !isOwn(command, view)) return;
  const [folders, used] = [readFolders('.'), usedIds(view)];
  const entries = currentEntries(folders.known, view).filter(({ id }) => used.includes(id) || !withdrawn.includes(id));
  writeNew([...filesOfList(folders, entries, used), ...filesOfFounders(folders, used)], true);
}

export interface HostRequest {
  readonly host: string;
  /** The name of the folder; by default the next unused number. */
  readonly id: string | undefined;
  readonly region: string | undefined;
  /** The replicas that leave in exchange, one for each new replica. */
  readonly replaces: readonly string[];
}

export interface PreparedHost {
  readonly folder: string;
  readonly entries: readonly Entry[];
  /** The former successors of the replaced replicas, which the request withdraws. */
  readonly superseded: readonly string[];
}

/** Writes the folder of a joining host. The topology lists its replicas first, so a repetition finds their ids. */
export function prepareHost(
  command: Command,
  view: MembersView,
  request: HostRequest,
  validity: Validity,
): PreparedHost {
  if (!isOwn(command, view))
    throw new KvorumError('usage', `This is not the admin directory of the cluster that ${view.id} belongs to`);
  if (!isCurrent(view)) throw new KvorumError('no_leader', `${view.id} may not know the current members`);
  const { host, replaces } = request;
  const folders = readFolders('.');
  let listed = currentEntries(folders.known, view);
  const used = usedIds(view);
  const earlier = earlierFolder(listed, view, request);
  const folder = earlier ?? request.id ?? `n${Math.max(folders.lastNumber, ...used.map(numberOf)) + 1}`;
  if (earlier === undefined) {
    const taken = [...used, ...listed.map(({ id }) => id)].find((id) => folderOf(id) === folder);
    if (taken !== undefined || folders.topologies.has(folder))
      throw new KvorumError(hasLeft(view, taken) ? 'id_removed' : 'already_member', `The id ${folder} is taken`);
    const leavers = view.members.filter(({ id }) => replaces.includes(id));
    // A successor on the host of an unreachable replica takes its ports, which firewalls and applications know.
    const beside = listed.filter(({ id }) => !leavers.some((each) => each.id === id && !each.connected));
    const region = request.region ?? leavers[0]?.region ?? null;
    const hosts = hostsAfter(numberOf(folder) - 1, [host], beside, replaces.length || folders.replicasPerHost);
    const added = entriesOf(hosts).map((entry) => ({ ...entry, ...(region !== null && { region }), joining: true }));
    listed = [...listed.filter((entry) => !added.some((each) => sharesAddress(each, entry))), ...added];
  }
  const entries = listed.filter(({ id }) => folderOf(id) === folder);
  // A successor that has never started leaves no trace in the cluster, so no later view would unlist it.
  const superseded = awaitedSuccessors(view, replaces).filter((id) => folderOf(id) !== folder);
  listed = listed.filter(({ id }) => !superseded.includes(id));
  if (replaces.length > 0 && entries.length !== replaces.length)
    throw new KvorumError(
      'usage',
      `${folder} has ${entries.length} replicas, and cannot replace ${replaces.join(', ')}`,
    );
  const files = folders.topologies.has(folder)
    ? []
    : filesOfHost(folders, { id: folder, host, replicas: entries }, listed, validity);
  writeNew(
    [
      ...filesOfList(folders, listed, used),
      ...files,
      ...filesOfFounders(folders, [...used, ...entries.map(({ id }) => id)]),
    ],
    true,
  );
  return { folder, entries, superseded };
}

/** The folder that an earlier run of the same command chose. */
function earlierFolder(listed: readonly Entry[], view: MembersView, request: HostRequest): string | undefined {
  const { host, id: named, replaces } = request;
  const { changes, members } = view;
  const stateOf = (id: string): string =>
    changes.find((each) => each.id === id)?.state ?? (members.some((each) => each.id === id) ? 'active' : 'unknown');
  const there = listed.filter((entry) => isOnHost(entry, host)).map(({ id }) => id);
  const staying = there.filter((id) => stateOf(id) !== 'leaving' && !replaces.includes(id));
  const fits = (id: string): boolean => {
    if (replaces.every((old) => hasLeft(view, old))) return true;
    const predecessor = changes.find(({ replaced_by: successor }) => successor === id);
    return predecessor === undefined ? stateOf(id) !== 'active' : replaces.includes(predecessor.id);
  };
  const found = staying.findLast((id) => (named === undefined || folderOf(id) === named) && fits(id));
  if (found !== undefined) return folderOf(found);
  if (named === undefined && staying.length > 0 && !replaces.some((id) => there.includes(id)))
    throw new KvorumError(
      'already_member',
      `${host} runs ${staying.join(', ')}. For a further replica there, name its id`,
    );
  return undefined;
}
