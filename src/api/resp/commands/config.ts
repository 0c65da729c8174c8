import { toKvorumError } from '../../../base/errors/error.js';
import { globMatcher } from '../../../base/glob.js';
import { block, multiple, string } from '../../../commands/syntax.js';
import type { Client } from '../client.js';
import { checkLookups } from '../checks.js';
import { checkPattern } from '../patterns.js';
import { Refusal, SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { Settings } from '../settings.js';
import type { Transaction } from '../transaction.js';
import type { Answer, RespCommand } from './command.js';
import { mustWait, runAtOnce, runEverywhere, type OrderPlan } from './orders.js';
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

/** A valid CONFIG SET. */
interface Change {
  /** The names as the client has spelt them, for the audit log. */
  readonly names: string;
  readonly values: ReadonlyMap<string, string | null>;
}

/** Parses CONFIG SET, or returns an error line. All values apply or none, so they are tried on scratch settings. */
function changeOf(client: Client, request: Request): Change | string {
  if (request.count % 2 === 1) return SYNTAX_ERROR.message;
  const given = new Map<string, string>();
  const seen = new Set<string>();
  for (let at = 2; at < request.count; at += 2) {
    const name = request.byteString(at);
    if (seen.has(name.toLowerCase())) return failed(name, 'duplicate parameter');
    seen.add(name.toLowerCase());
    given.set(name, request.text(at + 1));
  }
  const scratch = new Settings();
  const values = new Map<string, string | null>();
  for (const [name, text] of given) {
    const error = changeOne(client, scratch, name, text);
    if (error !== null) return error;
    const setting = SETTINGS.get(name.toLowerCase());
    if (setting?.change !== undefined) values.set(...(setting.stored?.(text) ?? ([setting.name, text] as const)));
  }
  return { names: [...given.keys()].join(' ').slice(0, 200), values };
}

/** Applies a change, and writes its outcome to the audit log. Null if there is nothing to wait for. */
function apply(client: Client, { names, values }: Change): Promise<void> | null {
  const audit = (result: string): void => client.server.audit(client, 'configSet', { names }, result);
  const storing = client.server.lastingSettings.set(values);
  if (storing === null) {
    audit('ok');
    return null;
  }
  return storing.then(
    () => audit('ok'),
    (error: unknown) => {
      audit(toKvorumError(error).code);
      throw error;
    },
  );
}

/** CONFIG SET in a transaction, or of values that change nothing. Its reply waits for the other replicas. */
function set(client: Client, request: Request, out: ReplyWriter): void {
  const change = changeOf(client, request);
  if (typeof change === 'string') return out.error(change);
  if (client.server.router.system === undefined) return runAtOnce(client, planWithoutSystem(client, change), out);
  const storing = apply(client, change);
  // The reply of EXEC is already written, so only closing the connection can withhold an untrue OK.
  if (storing !== null) client.holdReplies(storing.catch(() => client.destroy()));
  out.ok();
}

/** A cluster without a system group stores no settings, so each replica is told. */
function planWithoutSystem(client: Client, { names, values }: Change): OrderPlan {
  return {
    name: 'CONFIG SET',
    order: { kind: 'configure', values: [...values] },
    isLocal: values.size === 0,
    audit: (_results, result) => client.server.audit(client, 'configSet', { names }, result),
    answer: (out) => out.ok(),
  };
}

/** The work of a valid CONFIG SET whose reply depends on other replicas; null for any other request of CONFIG. */
function workOf(client: Client, request: Request): (() => Promise<Answer>) | null {
  const stored = storedChangeOf(client, request);
  if (stored !== null) return () => setByMajority(client, stored);
  if (client.server.router.system !== undefined || !request.is(1, 'set')) return null;
  const change = changeOf(client, request);
  const plan = typeof change === 'string' ? null : planWithoutSystem(client, change);
  return plan !== null && mustWait(client, plan) ? () => runEverywhere(client, plan) : null;
}

/** The change of a valid CONFIG SET that the system group must store; null for any other request of CONFIG. */
function storedChangeOf(client: Client, request: Request): Change | null {
  if (client.server.router.system === undefined || !request.is(1, 'set')) return null;
  const change = changeOf(client, request);
  return typeof change !== 'string' && change.values.size > 0 ? change : null;
}

async function setByMajority(client: Client, change: Change): Promise<Answer> {
  await client.server.lastingSettings.confirmStorable();
  await apply(client, change);
  return (out) => out.ok();
}

/** Makes EXEC fail if a queued CONFIG SET needs a majority that is missing. */
export function confirmQueuedSettings(client: Client, transaction: Transaction): Promise<void> | null {
  const needsMajority = transaction.queued.some(
    (each) => each.kind === 'local' && each.command.name === 'config' && storedChangeOf(client, each.request) !== null,
  );
  const confirming = needsMajority ? client.server.lastingSettings.confirmStorable() : null;
  return confirming?.catch((error: unknown) => transaction.fail(Refusal.of(toKvorumError(error)))) ?? null;
}

/** CONFIG REWRITE writes no file, and tells whether the values of CONFIG SET will outlast a restart. */
function rewrite({ server }: Client, _request: Request, out: ReplyWriter): void {
  if (server.router.system === undefined) out.error('ERR The server is running without a config file');
  else out.ok();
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

const CONTAINER = container(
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

export const CONFIG: RespCommand = {
  ...CONTAINER,
  laterFor(client, request) {
    const run = workOf(client, request);
    return run && { ...CONTAINER, kind: 'later', run };
  },
};
