import { statSync } from 'node:fs';
import { Option, type Command } from 'commander';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import { Exclusions } from '../../transfer/import/applier/exclusions.js';
import { clusterClock } from '../../transfer/import/cluster-clock.js';
import { compare } from '../../transfer/import/comparison.js';
import type { Adviser } from '../../transfer/import/dry-run.js';
import { UNFINISHED, type FollowContext } from '../../transfer/import/follow/context.js';
import { importKeys } from '../../transfer/import/import-keys.js';
import type { ImportContext, ImportSource } from '../../transfer/import/import-source.js';
import { Targets } from '../../transfer/import/import-targets.js';
import { jsonSource } from '../../transfer/import/json-source.js';
import { manifestIn } from '../../transfer/import/redis-files/aof-file.js';
import { RedisFiles } from '../../transfer/import/redis-files/file-source.js';
import { redisSource } from '../../transfer/import/redis/redis-source.js';
import { checkReplacesNothing } from '../../transfer/import/replaced-keys.js';
import { REDIS_SCHEME, SILENCE_MS } from '../../transfer/shared/address.js';
import { withFiles } from '../../transfer/shared/files/input-file.js';
import { Findings } from '../../transfer/shared/findings.js';
import { redisAddress, type RedisAddress, type RedisLoginFiles } from '../../transfer/shared/redis.js';
import { printFindings } from '../output/findings.js';
import { printJson } from '../output/json.js';
import { ProgressLine } from '../output/progress-line.js';
import { visible } from '../output/visible.js';
import { connectionWords } from '../pasted-command.js';
import { withLogin, withRedisLoginOptions } from '../redis-login.js';
import { drainWhenSignalled } from '../signals.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const HELP = `
From Redis or Valkey, it reads a running server, all masters of a Redis Cluster, an RDB file, or an append-only file or
directory. Each database goes to the database of its number, with expiries and function libraries. An address that ends
with a database, or --keyspace, takes one database into one keyspace. Whatever is left out is listed, and the exit code is 2.
Users are no part of an import: \`kvorum user load\` brings them along.

--follow connects as a replica, loads the snapshot, and applies every later write exactly once. Stop the writers and press
Ctrl-C: it catches up and exits with 0. Its databases must be empty at first; --overwrite empties those that have keys in Redis.
If Redis is gone before that, --finish keeps the copy and restores its expiries.

JSON lines have the format of \`kvorum export\`, one key per line: {"key":"a","value":"1"}. "keyspace" and "expires_at_ms"
are optional, and binary data goes into "key_base64" and "value_base64". A collection has "type" and "elements" in place
of "value": {"key":"q","type":"list","elements":["a","b"]}.

A file is validated before the first write. Existing keys are replaced and others are kept, so an interrupted import can
be repeated. Only a keyspace whose database number follows from its position in the topology needs --overwrite for that.

Examples:
  $ kvorum import redis://127.0.0.1:6379 --follow --dry-run
  $ kvorum import redis://127.0.0.1:6379 --follow
  $ kvorum import dump.rdb
  $ kvorum import dump.rdb --verify
  $ kvorum import /var/lib/redis/appendonlydir
  $ kvorum import redis://127.0.0.1:6379/0 --keyspace sessions
  $ kvorum import carts.ndjson --keyspace carts2`;

/** The timeout of one request, including retries while the replica is busy. */
const REQUEST_MS = 60_000;

interface ImportFlags extends RedisLoginFiles {
  readonly exclude?: readonly string[];
  readonly keyspace?: string;
  readonly timeout?: number;
  readonly dryRun?: boolean;
  readonly finish?: boolean;
  readonly follow?: boolean;
  readonly verify?: boolean;
  readonly overwrite?: boolean;
}

interface Run extends ImportContext, Pick<FollowContext, 'client' | 'connectTo'> {
  readonly command: Command;
}

/** `kvorum import`: writes keys through a running replica, as an ordinary client. */
export function importCommand(): Command {
  const description = 'Import from Redis, its files or JSON lines into a running cluster';
  return withRedisLoginOptions(clientCommand('import', description, REQUEST_MS))
    .argument('[source]', 'redis://host:port; an RDB file; an append-only file or directory; JSON lines; - for stdin')
    .option('--keyspace <name>', 'target keyspace, overriding those named in the lines')
    .option(
      '--overwrite',
      'with --follow, empty the databases first; else also replace keys in a keyspace numbered by its position',
    )
    .option(
      '--exclude <pattern>',
      'pass over the keys that match, as in KEYS; may be repeated',
      (pattern, all: string[] | undefined) => [...(all ?? []), pattern],
    )
    .option('--dry-run', 'write nothing, and report what would not fit')
    .addOption(
      new Option('--verify', 'write nothing, and compare the source with the cluster after an import').conflicts(
        'dryRun',
      ),
    )
    .addOption(
      new Option('--follow', 'replicate a running Redis until Ctrl-C, then catch up and exit').conflicts([
        'verify',
        'keyspace',
      ]),
    )
    .addOption(
      new Option('--finish', 'end an interrupted --follow without its source').conflicts([
        'dryRun',
        'verify',
        'keyspace',
        'follow',
        'exclude',
      ]),
    )
    .addHelpText('after', HELP)
    .action(async (given: string | undefined, flags: ImportFlags, command: Command) => {
      if (flags.finish === true) {
        if (given !== undefined) throw new KvorumError('usage', '--finish takes no source');
        return await withRun(flags, command, (run) => finishing(flags, run));
      }
      if (given === undefined)
        command.error("error: missing required argument 'source'", { code: 'commander.missingArgument' });
      const address = REDIS_SCHEME.test(given) ? withLogin(redisAddress(given), flags) : null;
      if (address === null && /^[a-z][a-z\d+]*:\/\//i.test(given)) {
        throw new KvorumError('usage', 'The source is a file, - for stdin, or an address with redis:// or rediss://');
      }
      if (flags.follow === true) {
        if (address?.database !== null)
          throw new KvorumError('usage', '--follow takes all databases of a running server: redis://host:port');
        if (flags.dryRun !== true) return await withRun(flags, command, (run) => following(address, flags, run));
      }
      if (address !== null) return await withRun(flags, command, (run) => fromServer(address, flags, run));
      if (statSync(given, { throwIfNoEntry: false })?.isDirectory() === true) {
        const manifest = manifestIn(given);
        return await withRun(flags, command, (run) => fromFile(manifest, manifest, flags, run));
      }
      const name = given === '-' ? 'stdin' : given;
      await withFiles([given], ([file = given]) => withRun(flags, command, (run) => fromFile(file, name, flags, run)));
    });
}

async function withRun(flags: ImportFlags, command: Command, use: (run: Run) => Promise<void>): Promise<void> {
  const [client, findings, progress] = [clientOf(command, REQUEST_MS), new Findings(), new ProgressLine()];
  const connect = (keyspace: string): KvorumClient => clientOf(command, REQUEST_MS, undefined, keyspace);
  const targets = await Targets.of(client, connect, flags.keyspace, findings, new Exclusions(flags.exclude));
  try {
    const connection = connectionWords(command);
    const connectTo: Run['connectTo'] = (node, timeoutMs) => clientOf(command, timeoutMs, node);
    await use({
      client,
      command,
      connection,
      connectTo,
      findings,
      progress,
      targets,
      nowMs: await clusterClock(client),
    });
  } finally {
    progress.end();
  }
}

async function fromServer(address: RedisAddress, flags: ImportFlags, run: Run): Promise<void> {
  const silenceMs = flags.timeout ?? SILENCE_MS;
  const mustStandStill = flags.dryRun !== true && flags.verify !== true;
  const source = await redisSource(address, { ...run, silenceMs, mustStandStill });
  if (flags.dryRun !== true) return await fromSource(source, flags, run);
  // Imported lazily: the module loads the whole Redis service, which nothing else here needs.
  const { serverAdviser } = await import('../../transfer/import/redis/server-adviser.js');
  const context = { ...run, silenceMs, overwrite: flags.overwrite === true, finish: AbortSignal.abort() };
  await fromSource(source, flags, run, await serverAdviser(address, source, context, flags.follow === true));
}

async function following(address: RedisAddress, flags: ImportFlags, run: Run): Promise<void> {
  const { follow } = await import('../../transfer/import/follow/follow.js');
  const [finish, suspend] = [new AbortController(), new AbortController()];
  void drainWhenSignalled({
    reload: () => undefined,
    hangUp: () => suspend.abort(),
    drain: () => Promise.resolve(finish.abort()),
    stop: () => Promise.resolve(run.progress.line(`warning: ${UNFINISHED}`)),
  });
  const options = {
    silenceMs: flags.timeout ?? SILENCE_MS,
    overwrite: flags.overwrite === true,
    finish: finish.signal,
    suspend: suspend.signal,
  };
  const commands = await follow(address, { ...run, ...options }).finally(() => {
    run.progress.end();
    printFindings(run.findings);
  });
  if (wantsJson(run.command)) printJson({ commands, ...run.findings.document });
  else process.stdout.write(`caught up with the source, after ${commands} commands\n`);
}

async function finishing(flags: ImportFlags, run: Run): Promise<void> {
  const { finishWithoutSource } = await import('../../transfer/import/follow/finish.js');
  const options = { silenceMs: SILENCE_MS, overwrite: flags.overwrite === true, finish: AbortSignal.abort() };
  const finished = await finishWithoutSource({ ...run, ...options }).finally(() => printFindings(run.findings));
  if (wantsJson(run.command)) printJson({ finished });
  else
    process.stdout.write(
      finished ? 'finished without the source, whose last writes may be missing\n' : 'no import is unfinished\n',
    );
}

async function fromFile(file: string, name: string, flags: ImportFlags, run: Run): Promise<void> {
  await using files = new RedisFiles(run);
  const source = await files.sourceOf(file, name).catch((error: unknown) => {
    if (!isKvorumError(error) || (error.code !== 'source_damaged' && error.code !== 'source_unsupported')) throw error;
    throw new KvorumError(error.code, `${error.message}. Nothing was imported`, { cause: error });
  });
  await fromSource(source ?? (await jsonSource(file, name, run)), flags, run);
}

async function fromSource(source: ImportSource, flags: ImportFlags, run: Run, adviser?: Adviser): Promise<void> {
  for (const target of source.targets) for (const line of run.targets.planOf(target)) run.progress.line(line);
  if (flags.verify === true) return await verify(source, run);
  if (flags.overwrite !== true) await checkReplacesNothing(source, run);
  if (flags.dryRun === true) await dryRun(source, flags, run, adviser);
  else await write(source, run);
}

/** Prints the result, and the findings. */
function report({ command, findings, progress }: Run, { targets }: ImportSource, text: string, counts: object): void {
  progress.end();
  const databases = targets.flatMap(({ database, view: { engine, keyspace } }) =>
    database === null ? [] : [{ database, keyspace, engine }],
  );
  if (wantsJson(command)) printJson({ ...counts, databases, ...findings.document });
  else process.stdout.write(`${text}\n`);
  printFindings(findings);
}

function librariesText(count: number): string {
  return count === 0 ? '' : `; ${count} function libraries`;
}

const LEASE_NOTE =
  'by default each read of a raft keyspace asks a majority. With `reads: lease` its leader answers alone, as Redis does; ' +
  'all clocks must then run at one rate, within a tenth, and no virtual machine may be paused (docs/guarantees.md)';

async function dryRun(source: ImportSource, flags: ImportFlags, run: Run, adviser?: Adviser): Promise<void> {
  const { findings, progress } = run;
  // Imported lazily: the module loads the Lua runtime.
  const { tryImport } = await import('../../transfer/import/dry-run.js');
  const { keys, libraries, types } = await tryImport(source, run, flags.follow === true, adviser);
  if (source.targets.some(({ view }) => view.engine === 'raft')) progress.line(LEASE_NOTE);
  const kinds = Object.entries(types).map(([type, count]) => `${count} ${type}`);
  const text = `${keys} keys would be imported${keys > 0 ? ` (${kinds.join(', ')})` : ''}, ${findings.expired} have expired`;
  report(run, source, `${text}${librariesText(libraries)}`, { keys, expired: findings.expired, libraries, types });
  findings.check('nothing was written');
}

async function verify(source: ImportSource, run: Run): Promise<void> {
  const targets = [...source.targets, ...run.targets.othersBelow(source.databases ?? 0, source.targets)];
  const { differences, equal } = await compare(run.client, { ...source, targets }, run);
  const different = differences.reduce((sum, { sample }) => sum + sample.count, 0);
  const listed = differences.map(({ keyspace, kind, sample: { count, names } }) => ({ kind, keyspace, count, names }));
  const lines = [`${equal} keys are equal, ${different} differ`, ...differences.map(({ text }) => visible(text))];
  report(run, source, lines.join('\n'), { equal, different, differences: listed });
  if (different > 0) {
    throw new KvorumError(
      'check_failed',
      `The cluster differs from the source in ${different} keys or libraries; --verify writes nothing`,
    );
  }
  run.findings.check('all others are equal');
}

async function write(source: ImportSource, run: Run): Promise<void> {
  const imported = await importKeys(source, run);
  const { expired, keys, libraries } = imported;
  report(run, source, `${keys} keys imported, ${expired} had expired${librariesText(libraries)}`, imported);
  run.findings.check('all others were imported');
}
