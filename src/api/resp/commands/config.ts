import { globMatcher } from '../../../base/glob.js';
import { block, multiple, string } from '../../../commands/syntax.js';
import type { Client } from '../client.js';
import { checkLookups } from '../checks.js';
import { checkPattern } from '../patterns.js';
import { SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { Settings } from '../settings.js';
import type { RespCommand } from './command.js';
import { SETTINGS } from './settings.js';
import { container, cString, type Subcommand } from './subcommands.js';

/** CONFIG GET returns each setting once, and echoes a literal name in the client's spelling, as Redis does. */
function get(client: Client, request: Request, out: ReplyWriter): void {
  const found = new Map<string, readonly [shown: string, value: string]>();
  for (let at = 2; at < request.count; at++) {
    const refusal = checkLookups(request) ?? checkPattern(request.byteLength(at));
    if (refusal !== null) return out.error(refusal.message);
    const pattern = request.byteString(at);
    const matches = globMatcher(pattern, true);
    const isGlob = /[*?[]/.test(pattern);
    for (const setting of SETTINGS.values()) {
      const { name } = setting;
      if (found.has(name) || !matches(name)) continue;
      found.set(name, [isGlob ? name : pattern, setting.value(client)]);
    }
  }
  out.map(found.size);
  for (const [shown, value] of found.values()) {
    out.byteString(shown);
    out.text(value);
  }
}

function failed(name: string, why: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${cString(name)}') - ${why}`;
}

/** Changes one setting, or returns an error line. An immutable setting accepts its current value. */
function changeOne(client: Client, settings: Settings, name: string, text: string): string | null {
  const setting = SETTINGS.get(name.toLowerCase());
  if (setting === undefined) return `ERR Unknown option or number of arguments for CONFIG SET - '${cString(name)}'`;
  const wrong = setting.change?.(settings, text);
  if (typeof wrong === 'string') return failed(name, wrong);
  const refusal = setting.refusal?.(client, text) ?? null;
  if (refusal !== null) return failed(name, refusal);
  if (wrong === null) return null;
  const value = setting.value(client);
  return text.toLowerCase() === value.toLowerCase()
    ? null
    : failed(name, `can't set immutable config: it is '${value}' here`);
}

/** CONFIG SET applies all changes or none: they are tried on scratch settings first. Its reply waits for the other replicas. */
function set(client: Client, request: Request, out: ReplyWriter): void {
  if (request.count % 2 === 1) {
    out.error(SYNTAX_ERROR.message);
    return;
  }
  const given = new Map<string, string>();
  const seen = new Set<string>();
  for (let at = 2; at < request.count; at += 2) {
    const name = request.byteString(at);
    if (seen.has(name.toLowerCase())) {
      out.error(failed(name, 'duplicate parameter'));
      return;
    }
    seen.add(name.toLowerCase());
    given.set(name, request.text(at + 1));
  }
  const scratch = new Settings();
  const values = new Map<string, string | null>();
  for (const [name, text] of given) {
    const error = changeOne(client, scratch, name, text);
    if (error !== null) return out.error(error);
    const setting = SETTINGS.get(name.toLowerCase());
    if (setting?.change !== undefined) values.set(...(setting.stored?.(text) ?? ([setting.name, text] as const)));
  }
  const storing = client.server.lastingSettings.set(values);
  if (storing !== null) client.holdReplies(storing);
  client.server.audit(client, 'configSet', { names: [...given.keys()].join(' ').slice(0, 200) }, 'ok');
  out.ok();
}

/** CONFIG REWRITE writes no file, and tells whether the values of CONFIG SET will outlast a restart. */
function rewrite({ server }: Client, _request: Request, out: ReplyWriter): void {
  const { failed: names } = server.lastingSettings;
  if (server.router.system === undefined) out.error('ERR The server is running without a config file');
  else if (names.length === 0) out.ok();
  else
    out.error(
      `ERR Rewriting config file: ${names.join(', ')} will be stored when all replicas are upgraded and a majority is reachable`,
    );
}

/** CONFIG RESETSTAT resets the counters of INFO. */
function resetStat(client: Client, _request: Request, out: ReplyWriter): void {
  client.server.resetStats();
  client.server.audit(client, 'configResetStat', {}, 'ok');
  out.ok();
}

const FACTS = { flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...FACTS,
    name: 'config|get',
    arity: -3,
    arguments: [multiple(string('parameter'))],
    since: '2.0.0',
    summary: 'Get the values of configuration parameters',
    help: ['<pattern>', 'Return parameters matching the glob-like <pattern> and their values.'],
    run: get,
  },
  {
    ...FACTS,
    name: 'config|resetstat',
    arity: 2,
    since: '2.0.0',
    summary: 'Reset the stats returned by INFO',
    help: ['', 'Reset statistics reported by the INFO command.'],
    run: resetStat,
  },
  {
    ...FACTS,
    name: 'config|set',
    arity: -4,
    arguments: [multiple(block('parameter_value', [string('parameter'), string('value')]))],
    since: '2.0.0',
    summary: 'Set configuration parameters to the given values',
    help: [
      '<directive> <value>',
      'Set the configuration <directive> to <value>, at every replica and across restarts.',
      'Options of Kvorum are set in the topology.',
    ],
    run: set,
  },
  {
    ...FACTS,
    name: 'config|rewrite',
    arity: 2,
    since: '2.8.0',
    summary: 'Rewrite the configuration file with the in memory configuration',
    help: ['', 'Confirm that the cluster has stored the values of CONFIG SET. No file is written.'],
    run: rewrite,
  },
];

export const CONFIG: RespCommand = container(
  {
    name: 'config',
    arity: -2,
    flags: [],
    group: 'server',
    since: '2.0.0',
    summary: 'A container for server configuration commands',
  },
  SUBCOMMANDS,
);
