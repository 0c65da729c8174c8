import type { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename, join } from 'node:path';
import { Command } from 'commander';
import { systemClock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { decodeText } from '../../base/text-encoding.js';
import { certificatesIn } from '../../tls/credentials.js';
import { commonNames } from '../../tls/identity.js';
import { createAuthority, hostsIn, issue, subjectOf, type Validity } from '../../tls/issue.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { writeNew } from '../pem-files.js';
import { clientCommand, clientOf, positiveNumber, wantsJson } from './client-command.js';

const DAY_MS = 24 * 3_600_000;
export const AUTHORITY_DAYS = 3650;
export const CERTIFICATE_DAYS = 365;
/** The time by which certificates are backdated, to tolerate clock skew. */
const EARLIER_MS = 3_600_000;

interface Flags {
  readonly dir: string;
  readonly days: number;
  readonly force?: boolean;
}

interface IssueFlags extends Flags {
  readonly hosts?: string[];
  readonly out?: string;
}

export function certsCommand(): Command {
  return new Command('certs')
    .description('Create, renew and inspect the certificates of a cluster')
    .addCommand(initCommand())
    .addCommand(issueCommand())
    .addCommand(renewCommand())
    .addCommand(showCommand())
    .addCommand(reloadCommand())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum certs init\n  $ kvorum certs issue n1 --hosts db1.example.com,10.0.0.1' +
        '\n  $ kvorum certs issue app\n  $ kvorum certs show',
    );
}

/** A validity period that ends `days` from now. */
export function validFor(days: number): Validity {
  const nowMs = systemClock.wallMs();
  return { from: new Date(nowMs - EARLIER_MS), until: new Date(nowMs + days * DAY_MS) };
}

/** The default directory of the certificate authority of `kvorum certs init`. */
const OWN_DIR = 'certs';
/** The directory of the certificate authority of `kvorum init`. */
const CLUSTER_DIR = 'ca';

/** The default authority directory: that of `kvorum init` if only it exists here, else that of `kvorum certs init`. */
function presentDir(): string {
  return existsSync(join(CLUSTER_DIR, 'ca.crt')) && !existsSync(OWN_DIR) ? CLUSTER_DIR : OWN_DIR;
}

function makingCommand(name: string, description: string, days: number, dir: string): Command {
  return new Command(name)
    .description(description)
    .option('--dir <directory>', 'directory of the certificate authority', dir)
    .option('--days <n>', 'validity period in days', positiveNumber, days)
    .option('--force', 'replace files that exist');
}

function initCommand(): Command {
  return makingCommand('init', 'Create the certificate authority of a cluster', AUTHORITY_DAYS, OWN_DIR)
    .option('--name <text>', 'name of the authority', 'Kvorum authority')
    .addHelpText('after', '\nExamples:\n  $ kvorum certs init\n  $ kvorum certs init --dir /root/shop --name "shop"')
    .action(({ days, dir, force = false, name }: Flags & { name: string }) => {
      const { cert, key } = createAuthority(name, validFor(days));
      const [certFile, keyFile] = [join(dir, 'ca.crt'), join(dir, 'ca.key')];
      writeNew(
        [
          { path: certFile, text: cert },
          { path: keyFile, text: key, secret: true },
        ],
        force,
      );
      process.stdout.write(`${certFile} and ${keyFile}\n`);
      process.stderr.write(`anyone with ${keyFile} can become any replica: keep it off their hosts\n`);
    });
}

function issueCommand(): Command {
  return makingCommand(
    'issue',
    'Issue a replica certificate, or without --hosts a client certificate',
    CERTIFICATE_DAYS,
    presentDir(),
  )
    .argument('<name>', 'id of the replica, or name of the client')
    .option('--hosts <list>', 'names and addresses under which others reach the replica', hostsOf)
    .option('--out <directory>', 'output directory (default: --dir)')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum certs issue n1 --hosts db1.example.com,10.0.0.1\n  $ kvorum certs issue app',
    )
    .action((name: string, { days, dir, force = false, hosts = [], out = dir }: IssueFlags) => {
      if (!/^[A-Za-z0-9_][A-Za-z0-9._@-]{0,63}$/.test(name) || name === 'ca') {
        throw new KvorumError('usage', `${JSON.stringify(name)} cannot be a file: use up to 64 of A-Z a-z 0-9 . _ @ -`);
      }
      const text = (file: string): string => readAuthority(join(dir, file));
      const purpose = hosts.length === 0 ? 'client' : 'replica';
      const issued = issue({ cert: text('ca.crt'), key: text('ca.key') }, { name, purpose, hosts, ...validFor(days) });
      const [certFile, keyFile] = [join(out, `${name}.crt`), join(out, `${name}.key`)];
      writeNew(
        [
          { path: certFile, text: issued.cert },
          { path: keyFile, text: issued.key, secret: true },
        ],
        force,
      );
      process.stdout.write(`${certFile} and ${keyFile}, for a ${purpose}\n`);
    });
}

function renewCommand(): Command {
  return new Command('renew')
    .description('Reissue certificates with new keys and the same names, replacing the files')
    .argument('<files...>', 'certificates; the key of n1.crt is n1.key')
    .option('--dir <directory>', 'directory of the certificate authority', presentDir())
    .option('--days <n>', 'validity period in days', positiveNumber, CERTIFICATE_DAYS)
    .addHelpText('after', '\nExamples:\n  $ kvorum certs renew n*/n*.crt')
    .action((paths: string[], { days, dir }: Flags) => {
      const authority = { cert: readAuthority(join(dir, 'ca.crt')), key: readAuthority(join(dir, 'ca.key')) };
      const files = paths.flatMap((path) => {
        const [certificate] = certificatesOf(path);
        if (certificate === undefined || certificate.ca) {
          throw new KvorumError('usage', `${path} is an authority: kvorum certs init makes a new one`);
        }
        const issued = issue(authority, { ...subjectOf(certificate), ...validFor(days) });
        return [
          { path: path.replace(/\.\w+$/, '.key'), text: issued.key, secret: true },
          { path, text: issued.cert },
        ];
      });
      writeNew(files, true);
      process.stdout.write(paths.map((path) => `${path}\n`).join(''));
    });
}

function readAuthority(path: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `There is no authority: ${reason}. Make one with kvorum certs init`, {
      cause: error,
    });
  }
}

/** Parses `--hosts`. Throws `usage` for an invalid host. */
export function hostsOf(text: string): string[] {
  const hosts = text
    .split(',')
    .map((host) => host.trim().replace(/^\[(.*)\]$/, '$1'))
    .filter((host) => host !== '');
  for (const host of hosts) {
    const isName = /^(?=.{1,253}$)[A-Za-z0-9_]([A-Za-z0-9_-]{0,62})(\.[A-Za-z0-9_-]{1,63})*$/.test(host);
    if (isIP(host) === 0 && (!isName || /^[\d.]+$/.test(host))) {
      throw new KvorumError('usage', `${JSON.stringify(host)} is no host: write names or addresses, without a port`);
    }
  }
  if (hosts.length === 0) throw new KvorumError('usage', '--hosts is empty');
  return hosts;
}

function showCommand(): Command {
  return new Command('show')
    .description('Show the subject and expiry of certificates')
    .argument(
      '[files...]',
      'certificate files (default: those in --dir, or in the host directories made by kvorum init)',
    )
    .option('--dir <directory>', 'directory of the certificates')
    .addHelpText('after', '\nExamples:\n  $ kvorum certs show\n  $ kvorum certs show /etc/kvorum/n1.crt -o json')
    .action((files: string[], { dir }: Partial<Flags>, command: Command) => {
      const shown = (files.length > 0 ? files : presentFiles(dir)).flatMap(described);
      if (wantsJson(command)) printJson(shown);
      else {
        const rows = shown.map(({ authority, days, expires, file, name, names }) => {
          return [file, name, names ?? '-', authority, expires.slice(0, 10), String(days)];
        });
        printTable(['file', 'name', 'hosts', 'authority', 'expires', 'days'], rows);
      }
    });
}

function presentFiles(dir: string | undefined): string[] {
  if (dir !== undefined || presentDir() !== CLUSTER_DIR) return filesIn(dir ?? OWN_DIR);
  const folders = readdirSync('.', { withFileTypes: true }).filter((entry) => entry.isDirectory());
  // Skip the copy of the authority's certificate in each host directory.
  const issued = folders.flatMap(({ name }) => filesIn(name)).filter((path) => basename(path) !== 'ca.crt');
  return [join(CLUSTER_DIR, 'ca.crt'), ...issued.sort()];
}

function filesIn(dir: string): string[] {
  try {
    const names = readdirSync(dir).filter((name) => /\.(crt|pem|cert)$/.test(name));
    return names.sort().map((name) => join(dir, name));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('usage', `There are no certificates: ${reason}`, { cause: error });
  }
}

interface Described {
  readonly file: string;
  readonly name: string;
  readonly names: string | null;
  readonly authority: string;
  readonly expires: string;
  readonly days: number;
}

function certificatesOf(file: string): X509Certificate[] {
  try {
    return certificatesIn(decodeText(readFileSync(file)), file);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('certificate_invalid', reason, { cause: error });
  }
}

function described(file: string): Described[] {
  return certificatesOf(file).map((certificate) => {
    const expiresMs = Date.parse(certificate.validTo);
    const hosts = hostsIn(certificate);
    return {
      file,
      name: commonNames(certificate).join(', ') || certificate.subject.replaceAll('\n', ', '),
      names: hosts.length === 0 ? null : hosts.join(', '),
      authority: certificate.ca ? 'is one' : certificate.issuer.replaceAll('\n', ', ').replace(/^CN=/, ''),
      expires: new Date(expiresMs).toISOString(),
      days: Math.floor((expiresMs - systemClock.wallMs()) / DAY_MS),
    };
  });
}

function reloadCommand(): Command {
  return clientCommand('reload', 'Make a replica reload its certificate files now, instead of within ten seconds')
    .addHelpText('after', '\nExamples:\n  $ kvorum certs reload --node https://db1:8101')
    .action(async (_flags: unknown, command: Command) => {
      const certificates = await clientOf(command).reloadCertificates();
      if (wantsJson(command)) printJson(certificates);
      else {
        const rows = certificates.map(({ expires_at: expires, file, port }) => [port, file, expires.slice(0, 10)]);
        printTable(['port', 'file', 'expires'], rows);
      }
    });
}
