import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { REPLICAS_MAX } from '../../config/options.js';
import { createAuthority } from '../../tls/issue.js';
import { ARCHIVER_UNIT, filesOfArchiver, filesOfMovedArchiver } from '../archiver-unit.js';
import {
  filesOfCluster,
  filesOfNewHosts,
  filesOfSuccessor,
  hostsOfCluster,
  idsOf,
  type Host,
} from '../host-folders.js';
import { printJson } from '../output/json.js';
import { writeNew } from '../pem-files.js';
import { AUTHORITY_DAYS, CERTIFICATE_DAYS, hostsOf, validFor } from './certs.js';
import { positiveNumber, wantsJson } from './client-command.js';
import { shellWord } from '../../base/shell.js';

/** The directory to which `--anew` moves the directories of lost hosts. */
const LOST = 'lost';
const LEASE_TERMS = 'all clocks must run at one rate, within a tenth, and no virtual machine may be paused';

interface Flags {
  readonly hosts: string[];
  readonly replicasPerHost?: number;
  readonly leaseReads?: boolean;
  readonly add?: boolean;
  readonly anew?: boolean;
  readonly cluster: string;
  readonly out?: string;
  readonly days: number;
  readonly force?: boolean;
}

export function initCommand(): Command {
  return new Command('init')
    .description('Write a folder for each host of a new cluster, with its topology and certificates')
    .requiredOption('--hosts <list>', 'names or addresses under which the hosts reach each other', hostsOf)
    .addOption(
      new Option('--replicas-per-host <n>', 'use more cores: run this many replicas on each host (default: 1)')
        .argParser(replicasPerHostOf)
        .conflicts(['add', 'anew']),
    )
    .addOption(
      new Option('--lease-reads', `let the leader serve reads alone; ${LEASE_TERMS}`).conflicts(['add', 'anew']),
    )
    .option('--add', 'only write the folders of further hosts; kvorum member add --host also admits them')
    .addOption(
      new Option(
        '--anew',
        'replace a cluster whose hosts are all lost, keeping its certificate authority and options',
      ).conflicts('add'),
    )
    .option('--cluster <name>', 'name of the cluster', 'kvorum')
    .option('--out <directory>', 'output directory (default: the name of the cluster)')
    .option('--days <n>', 'validity of the certificates in days', positiveNumber, CERTIFICATE_DAYS)
    .option('--force', 'replace files that exist')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum init --hosts db1,db2,db3\n  $ kvorum init --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --cluster shop' +
        '\n  $ kvorum init --hosts db1,db2,db3 --replicas-per-host 4' +
        '\n  $ cd shop && kvorum init --hosts db1,db2,db4 --anew',
    )
    .action((flags: Flags, command: Command) => {
      const isNew = flags.add !== true && flags.anew !== true;
      const out = flags.out ?? (isNew ? flags.cluster : '.');
      const hosts = isNew ? create(flags, out) : flags.anew === true ? succeed(flags, out) : add(flags, out);
      if (wantsJson(command)) {
        printJson({
          ...(isNew && { cluster: flags.cluster }),
          folders: hosts.map((each) => ({ host: each.host, folder: join(out, each.id), replicas: idsOf(each) })),
        });
        return;
      }
      process.stdout.write(`${hosts.map(({ host, id }) => `${join(out, id)}  for ${host}`).join('\n')}\n`);
      if (flags.anew === true) process.stderr.write(nextOfSuccessor(out, hosts));
      else process.stderr.write(isNew ? nextOfNew(flags, out, hosts) : nextOfAdded(hosts));
    });
}

function replicasPerHostOf(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= REPLICAS_MAX) return Number(text);
  throw new InvalidArgumentError(`a whole number from 1 to ${REPLICAS_MAX}`);
}

function create(
  { cluster, days, force = false, hosts: names, leaseReads = false, replicasPerHost = 1 }: Flags,
  out: string,
): readonly Host[] {
  if (!/^[A-Za-z0-9_-]{1,64}$/.test(cluster)) {
    throw new KvorumError('usage', '--cluster takes a text of 1 to 64 characters A-Z a-z 0-9 _ -');
  }
  const hosts = hostsOfCluster(names, replicasPerHost);
  const authority = createAuthority(`${cluster} authority`, validFor(AUTHORITY_DAYS));
  const files = filesOfCluster(cluster, out, hosts, authority, validFor(days), leaseReads);
  writeNew([...files, ...filesOfArchiver(cluster, out, hosts)], force);
  return hosts;
}

function add({ days, force = false, hosts: names }: Flags, out: string): readonly Host[] {
  const [hosts, files] = filesOfNewHosts(out, names, validFor(days));
  writeNew(files, force);
  return hosts;
}

function succeed({ days, force = false, hosts: names }: Flags, out: string): readonly Host[] {
  const { files, hosts, lost } = filesOfSuccessor(out, names, validFor(days));
  writeNew([...files, ...filesOfMovedArchiver(out, hosts)], force);
  mkdirSync(join(out, LOST), { recursive: true });
  for (const id of lost) renameSync(join(out, id), join(out, LOST, id));
  return hosts;
}

function nextOfSuccessor(out: string, hosts: readonly Host[]): string {
  const domain = hasSeveral(hosts) ? 'no region' : 'no region or rack';
  return (
    `\nnext   copy each folder to its host, and start the replica in it:  kvorum start\n` +
    `       create an administrator on one of the hosts:  kvorum user create <name>\n` +
    `       then here, as that user:  kvorum restore <file>\n` +
    `apps   keep their certificates, and get their users and tokens back from the backup\n` +
    `note   the replicas have new ids, and ${domain}; the folders of the lost hosts are in ${join(out, LOST)}\n`
  );
}

function hasSeveral(hosts: readonly Host[]): boolean {
  return hosts.some(({ replicas }) => replicas.length > 1);
}

function nextOfNew({ leaseReads }: Flags, out: string, hosts: readonly Host[]): string {
  const count = hosts.length;
  // With several replicas per host a partition has three copies, on any greater number of hosts too.
  const isEven = hasSeveral(hosts) ? count === 2 : count % 2 === 0;
  const even = isEven
    ? `\nnote   ${count} hosts survive no more failures than ${count - 1} do: an odd number is better\n`
    : '';
  return (
    even +
    `\nnext   copy each folder to its host, and start the replica in it:  kvorum start\n` +
    `       then here:  cd ${shellWord(out)} && kvorum status\n` +
    `users  kvorum user create <name>, on one of the hosts: until then every client with a certificate may do everything\n` +
    `apps   ${join(out, 'clients')} has the certificate of a client; kvorum certs issue --dir ${shellWord(join(out, 'ca'))} makes others\n` +
    `undo   ${join(out, ARCHIVER_UNIT)} runs a continuous archive; its first lines say how to install it\n` +
    `reads  ${leaseReads === true ? 'the leader serves them under a lease' : 'each asks a majority; --lease-reads (reads: lease) is several times faster'}:\n` +
    `       for a lease, ${LEASE_TERMS}\n` +
    `keep   ${join(out, 'ca', 'ca.key')}: who has it can become any replica. It belongs on none of the hosts\n`
  );
}

function nextOfAdded(hosts: readonly Host[]): string {
  const commands = hosts.flatMap(idsOf).map((id) => `       kvorum member add ${id} --promote\n`);
  const start = `copy the folder to its host, and start the replica in it:  kvorum start\n       then here:\n${commands.join('')}`;
  return `\nnext   ${start}`;
}
