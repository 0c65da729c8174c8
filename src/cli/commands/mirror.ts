import type { Command } from 'commander';
import { Option } from 'commander';
import { hasLeader } from '../../base/engines.js';
import { KvorumError } from '../../base/errors/error.js';
import type { KeyString } from '../../kv/types.js';
import type { MirrorTarget, TargetOptions } from '../../transfer/mirror/mirror-target.js';
import { runMirror } from '../../transfer/mirror/mirror.js';
import { PostgresTarget } from '../../transfer/mirror/postgres-target.js';
import { RedisTarget } from '../../transfer/mirror/redis-target.js';
import { POSTGRES_SCHEME, REDIS_SCHEME, SILENCE_MS } from '../../transfer/shared/address.js';
import { chosenKeyspace } from '../../transfer/shared/cluster/keyspace-copy.js';
import { shownKey } from '../../transfer/shared/key-limits.js';
import { redisAddress, type RedisLoginFiles } from '../../transfer/shared/redis.js';
import { ProgressLine } from '../output/progress-line.js';
import { visible } from '../output/visible.js';
import { withLogin, withRedisLoginOptions } from '../redis-login.js';
import { clientCommand, clientOf } from './client-command.js';

const HELP = `
Runs until Ctrl-C: copies all keys, then streams every change. The position is stored in the target, in the same
transaction as the data, so the mirror can be stopped or killed and restarted on any machine. It recopies everything
if the target has lost or changed data, or the keyspace has a new history. One mirror runs per target at a time.
Only strings are mirrored: a hash, list, set, sorted set or stream ends the mirror, unless --skip-collections is given.

Examples:
  $ kvorum mirror --to postgres://app@10.0.0.9/shop --keyspace orders
  $ kvorum mirror --to redis://10.0.0.9:6379/0 --keyspace sessions --prefix sessions:`;

/** The number of skipped keys that are reported by name; further ones are only counted. */
const NAMED_KEYS_MAX = 100;

interface MirrorFlags extends RedisLoginFiles {
  readonly to: string;
  readonly keyspace?: string;
  readonly table?: string;
  readonly text?: boolean;
  readonly prefix?: string;
  readonly full?: boolean;
  readonly skipCollections?: boolean;
  readonly timeout?: number;
}

export function mirrorCommand(): Command {
  return withRedisLoginOptions(
    clientCommand('mirror', 'Keep a PostgreSQL table, or keys in Redis, equal to a keyspace'),
  )
    .addOption(
      new Option('--to <url>', 'postgres://user@host/database, or redis://host:port/database')
        .env('KVORUM_MIRROR_TO')
        .makeOptionMandatory(),
    )
    .option('--keyspace <name>', 'keyspace instead of the default one')
    .option('--table <name>', 'PostgreSQL: table name, created if missing (default: kvorum_<keyspace>)')
    .option('--text', 'PostgreSQL: keys and values in columns of the type text instead of bytea')
    .option('--prefix <text>', 'Redis: prefix for the name of each key')
    .option('--full', 'copy all keys again, whatever position the target has')
    .option('--skip-collections', 'leave out and count keys that hold no string, instead of stopping')
    .addHelpText('after', HELP)
    .action((flags: MirrorFlags, command: Command) => mirror({ ...flags }, command));
}

async function mirror(flags: MirrorFlags, command: Command): Promise<void> {
  command.setOptionValue('keyspace', undefined);
  const admin = clientOf(command);
  const { cluster } = await admin.status();
  const { engine, keyspace } = await chosenKeyspace(admin, flags.keyspace);
  if (!hasLeader({ engine })) {
    const detail = `The engine ${engine} of keyspace ${keyspace} has no order of all writes that a mirror could follow. Copy it now and then: kvorum export`;
    throw new KvorumError('unsupported_by_engine', detail);
  }
  command.setOptionValue('keyspace', keyspace);
  const client = clientOf(command);
  const ending = new AbortController();
  const { signal } = ending;
  const report = new Report();
  const target = targetOf(flags, keyspace, {
    url: flags.to,
    source: `${cluster}/${keyspace}`,
    silenceMs: flags.timeout ?? SILENCE_MS,
    signal,
    onNotice: (text) => report.say(text),
    onLeftOut: (key, reason) => report.leftOut(key, reason),
  });
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => ending.abort());
  try {
    await runMirror({
      source: client,
      target,
      full: flags.full === true,
      signal,
      onCollection:
        flags.skipCollections === true ? (key, type) => report.leftOut(key, `it holds a ${type}`) : undefined,
      onCopied: (keys) => report.say(`${keys} keys copied to ${target.name}; changes follow`),
      onApplied: (changes) => report.applied(changes),
      probe: (signal) => client.scan({ limit: 1, signal }),
      onOutage: (error) =>
        report.say(error === null ? 'the cluster answers again' : `waiting for the cluster: ${error.message}`),
      onTrouble: ({ message }, willCopy) => report.say(`${message}; ${willCopy ? 'copying all keys' : 'trying'} again`),
    });
  } finally {
    admin.close();
    client.close();
  }
  report.end();
}

function targetOf(flags: MirrorFlags, keyspace: string, options: TargetOptions): MirrorTarget {
  const { prefix = '', table = `kvorum_${keyspace}`, text = false, to: url } = flags;
  const isPostgres = POSTGRES_SCHEME.test(url);
  if (!isPostgres && !REDIS_SCHEME.test(url)) {
    throw new KvorumError('usage', '--to takes postgres://user@host/database or redis://host:port/database');
  }
  for (const name of isPostgres ? (['prefix'] as const) : (['table', 'text'] as const)) {
    if (flags[name] !== undefined)
      options.onNotice(`--${name} has no effect with ${isPostgres ? 'PostgreSQL' : 'Redis'}`);
  }
  return isPostgres
    ? new PostgresTarget({ ...options, table, text })
    : new RedisTarget(withLogin(redisAddress(url), flags), { ...options, prefix });
}

/** The mirror's lines on stderr. They repeat texts of keys and servers, which must not drive the terminal. */
class Report {
  readonly #progress = new ProgressLine();
  readonly #named = new Set<KeyString>();
  #changes = 0;
  #leftOut = 0;

  say(text: string): void {
    this.#progress.end();
    process.stderr.write(`${visible(text)}\n`);
  }

  applied(changes: number): void {
    this.#changes += changes;
    this.#progress.show(() => `${this.#changes} changes${this.#leftOutText}`);
  }

  leftOut(key: KeyString, reason: string): void {
    this.#leftOut++;
    if (this.#named.has(key) || this.#named.size === NAMED_KEYS_MAX) return;
    this.#named.add(key);
    this.say(`left out: ${shownKey(key)}, as ${reason}`);
    if (this.#named.size === NAMED_KEYS_MAX) this.say('further keys that are left out are only counted');
  }

  end(): void {
    this.say(`${this.#changes} changes mirrored${this.#leftOutText}`);
  }

  get #leftOutText(): string {
    return this.#leftOut === 0 ? '' : `, ${this.#leftOut} values left out`;
  }
}
