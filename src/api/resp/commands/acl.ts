import { randomBytes } from 'node:crypto';
import { Principal } from '../../../access/principal.js';
import { restrictionsOf } from '../../../access/restrictions.js';
import { checkedPassword, rehashPassword } from '../../../access/secrets.js';
import type { User } from '../../../access/users.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { arityMatches, admitsLastWord, CATEGORIES, categoriesOf } from '../../../commands/facts.js';
import { anyNumber, integer, multiple, oneOf, optional, string, word } from '../../../commands/syntax.js';
import { refuseFirstFrom } from '../../first-user.js';
import type { AclCommands } from '../acl-commands.js';
import { applyRules } from '../acl-rules.js';
import { describeSelectors, selectorsOf, textsOf, type Selector } from '../acl-selectors.js';
import { hostIn } from '../client-host.js';
import { keyspaceOf, type Client } from '../client.js';
import { subcommandNamed } from '../metadata.js';
import { errorLine, wrongArity } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { accessRequestOf, checkRightsKept, foreseenDenialOf } from '../rights.js';
import type { Answer, LaterCommand } from './command.js';
import type { CommandTable } from './introspection.js';
import { container, cString, type Subcommand } from './subcommands.js';

/** The default and the maximum number of bits of ACL GENPASS. */
const BITS = 256;
const BITS_MAX = 4096n;
const LOG_ENTRIES = 10n;

type AclTable = CommandTable & { readonly acl: AclCommands };

/** All users, including a `default` user for anonymous clients, which Redis always has. */
function usersOf(client: Client): readonly User[] {
  const { access } = client.server;
  const { anonymous, users } = access;
  if (users.some(({ name }) => name === 'default')) return users;
  const off = { disabled: true, commands: ['-@all'] } as const;
  return [...users, { name: 'default', password: null, grants: anonymous.grants, ...(anonymous.isNobody && off) }];
}

function userNamed(client: Client, name: string): User | undefined {
  return usersOf(client).find((user) => user.name === name);
}

/** Passwords are omitted, since their hashes have no Redis format. */
function flagsOf({ server: { access } }: Client, { disabled, name }: User): readonly string[] {
  if (disabled === true) return ['off'];
  return access.principalNamed(name) === access.anonymous ? ['on', 'nopass'] : ['on'];
}

function list({ acl }: AclTable, client: Client, out: ReplyWriter): void {
  const keyspace = keyspaceOf(client).name;
  const users = usersOf(client);
  out.array(users.length);
  for (const user of users) {
    client.server.keepAlive();
    out.text(
      ['user', user.name, ...flagsOf(client, user), describeSelectors(selectorsOf(acl, user, keyspace))].join(' '),
    );
  }
}

function writeSelector(out: ReplyWriter, selector: Selector): void {
  for (const [name, value] of Object.entries(textsOf(selector))) {
    out.text(name);
    out.text(value);
  }
}

function getUser({ acl }: AclTable, client: Client, request: Request, out: ReplyWriter): void {
  const user = userNamed(client, request.text(2));
  if (user === undefined) {
    out.nil();
    return;
  }
  const [first, ...others] = selectorsOf(acl, user, keyspaceOf(client).name);
  out.map(6);
  out.text('flags');
  const flags = flagsOf(client, user);
  out.set(flags.length);
  for (const flag of flags) out.text(flag);
  out.text('passwords');
  out.array(0);
  writeSelector(out, first);
  out.text('selectors');
  out.array(others.length);
  for (const other of others) {
    out.map(3);
    writeSelector(out, other);
  }
}

/** ACL CAT [category] */
function cat(table: CommandTable, request: Request, out: ReplyWriter): void {
  if (request.count > 3) {
    out.error(`ERR unknown subcommand or wrong number of arguments for 'CAT'. Try ACL HELP.`);
    return;
  }
  const wanted = request.count === 3 ? request.byteString(2).toLowerCase() : null;
  const category = CATEGORIES.find((one) => one === wanted);
  if (wanted !== null && category === undefined) {
    out.error(`ERR Unknown category '${cString(request.byteString(2)).slice(0, 128)}'`);
    return;
  }
  const names =
    category === undefined
      ? CATEGORIES
      : table.all.flatMap((command) =>
          [command, ...(command.subcommands ?? command.shown?.subcommands ?? [])]
            .filter((each) => categoriesOf(each, command.group).includes(category))
            .map(({ name }) => name),
        );
  out.array(names.length);
  for (const name of names) out.text(name);
}

function genPass(_client: Client, request: Request, out: ReplyWriter): void {
  const bits = request.count === 3 ? request.integer(2) : BigInt(BITS);
  if (bits === null || bits < 1n || bits > BITS_MAX) {
    out.error(
      'ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096',
    );
    return;
  }
  const characters = Math.ceil(Number(bits) / 4);
  out.text(
    randomBytes(Math.ceil(characters / 2))
      .toString('hex')
      .slice(0, characters),
  );
}

/** ACL LOG [count | RESET] */
function log(client: Client, request: Request, out: ReplyWriter): void {
  const { denials } = client.server;
  if (request.count === 3 && request.is(2, 'reset')) {
    denials.clear();
    out.ok();
    return;
  }
  const count = request.count === 3 ? request.integer(2) : LOG_ENTRIES;
  if (count === null || request.count > 3) {
    out.error('ERR value is not an integer or out of range');
    return;
  }
  const shown = denials.newestFirst.slice(0, Math.max(0, Number(count)));
  const nowMs = systemClock.wallMs();
  out.array(shown.length);
  for (const { client: info, count: times, firstMs, id, lastMs, object, reason, user } of shown) {
    out.map(10);
    out.text('count');
    out.integer(times);
    for (const [name, value] of [
      ['reason', reason],
      ['context', 'toplevel'],
      ['object', object],
      ['username', user],
    ] as const) {
      out.text(name);
      out.text(value);
    }
    out.text('age-seconds');
    out.double(Math.max(0, Math.round(nowMs - lastMs)) / 1000);
    out.text('client-info');
    out.text(info);
    for (const [name, value] of Object.entries({
      'entry-id': id,
      'timestamp-created': firstMs,
      'timestamp-last-updated': lastMs,
    })) {
      out.text(name);
      out.integer(value);
    }
  }
}

/** ACL DRYRUN user command [argument …], which as in Redis ignores that a user is off. */
function dryRun(table: AclTable, client: Client, request: Request, out: ReplyWriter): void {
  const name = request.text(2);
  const command = table.find(request.byteString(3).toLowerCase());
  const user = userNamed(client, name);
  if (user === undefined) out.error(`ERR User '${cString(name).slice(0, 64)}' not found`);
  else if (command === undefined) out.error(`ERR Command '${cString(request.byteString(3)).slice(0, 128)}' not found`);
  else if (!arityMatches(command.arity, request.count - 3) && !admitsLastWord(command, request.argumentsAfter(3))) {
    out.error(wrongArity(command.name).message);
  } else {
    const principal = new Principal(name, null, user.grants, restrictionsOf(user, table.acl.catalog));
    const denial = foreseenDenialOf(principal, keyspaceOf(client).name, accessRequestOf(command, request, 3));
    if (denial === null) out.ok();
    else out.byteString(`User ${request.byteString(2)} has no permissions to ${denial.what}`);
  }
}

function failed(message: string): Answer {
  return (out) => out.error(message);
}

/** Runs an administrative action and writes its outcome to the audit log. */
async function act(
  client: Client,
  action: string,
  details: Readonly<Record<string, unknown>>,
  work: () => Promise<Answer>,
): Promise<Answer> {
  try {
    const answer = await work();
    client.server.audit(client, action, details, 'ok');
    return answer;
  } catch (error) {
    const known = toKvorumError(error);
    client.server.audit(client, action, details, known.code);
    return failed(errorLine(known));
  }
}

/** ACL SETUSER name [rule …] */
function setUser({ acl }: AclTable, client: Client, request: Request): Promise<Answer> {
  const name = request.text(2);
  const rules = Array.from({ length: request.count - 3 }, (_, at) => request.text(at + 3));
  const { access, router } = client.server;
  const known = access.users.find((user) => user.name === name) ?? null;
  const change = applyRules(acl, name, known, rules);
  // An invalid rule is not logged, because it may be a password without its `>`.
  const shown = typeof change === 'string' ? [] : rules.filter((rule) => !/^[><#!]/.test(rule));
  const shownName = name.replace(/[\s>][^]*/, '').slice(0, 64);
  return act(client, 'aclSetUser', { name: shownName, rules: shown.join(' ').slice(0, 200) }, async () => {
    refuseFirstFrom(hostIn(client.address), hostIn(client.localAddress), access.isOpen);
    const { system } = router;
    if (system === undefined) throw new KvorumError('unsupported_operation', 'This cluster keeps no users');
    if (typeof change === 'string') throw new RuleError(change);
    if (access.principalNamed(name) === access.anonymous && !access.isOpen && !access.anonymous.isNobody)
      throw new RuleError('The option auth.anonymous decides on the rights of clients without a login');
    const { password } = change;
    const hash =
      typeof password === 'string'
        ? await rehashPassword(checkedPassword(password), known?.password ?? null)
        : password;
    await system.users.replace(name, (before) => {
      checkRightsKept(client);
      const after = applyRules(acl, name, before, rules);
      if (typeof after === 'string') throw new RuleError(after);
      return { ...after.user, password: hash === undefined ? (before?.password ?? null) : hash };
    });
    return (out) => out.ok();
  });
}

/** An invalid ACL rule, with the message that Redis gives. */
class RuleError extends KvorumError {
  constructor(message: string) {
    super('bad_request', message.replace(/^ERR /, ''));
  }
}

/** ACL DELUSER name [name …], which replies with the number of deleted users. */
function deleteUsers(client: Client, request: Request): Answer | Promise<Answer> {
  const names = Array.from({ length: request.count - 2 }, (_, at) => request.text(at + 2));
  const { access, router } = client.server;
  if (names.includes('default') && !access.users.some(({ name }) => name === 'default')) {
    return failed("ERR The 'default' user cannot be removed");
  }
  return act(client, 'aclDelUser', { names: names.join(' ').slice(0, 200) }, async () => {
    const { system } = router;
    let deleted = 0;
    const isOwn = (name: string): number => Number(name === client.principal.user);
    // The client's own user goes last, as its rights go with it.
    for (const name of names.toSorted((one, other) => isOwn(one) - isOwn(other))) {
      if (!access.users.some((user) => user.name === name) || system === undefined) continue;
      checkRightsKept(client);
      await system.users.delete(name);
      deleted++;
    }
    return (out) => out.integer(deleted);
  });
}

const FACTS = { flags: ['noscript', 'loading', 'stale'] } as const;
const ADMIN = { flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

/** The asynchronous subcommands, which write to the system group. */
const LATER: Readonly<Record<string, (table: AclTable, client: Client, request: Request) => Answer | Promise<Answer>>> =
  {
    'acl|setuser': setUser,
    'acl|deluser': (_table, client, request) => deleteUsers(client, request),
  };

function never(): void {
  throw new KvorumError('internal', 'An asynchronous ACL subcommand was run synchronously');
}

const SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...ADMIN,
    name: 'acl|deluser',
    arity: -3,
    arguments: [multiple(string('username'))],
    since: '6.0.0',
    summary: 'Remove the specified ACL users and the associated rules',
    help: ['<username> [<username> ...]', 'Delete a list of users.'],
    run: never,
  },
  {
    ...FACTS,
    name: 'acl|genpass',
    arity: -2,
    arguments: [optional(integer('bits'))],
    since: '6.0.0',
    summary: 'Generate a pseudorandom secure password to use for ACL users',
    help: ['[<bits>]', 'Generate a secure 256-bit user password, or one of another size.'],
    run: genPass,
  },
  {
    ...ADMIN,
    name: 'acl|load',
    arity: 2,
    since: '6.0.0',
    summary: 'Reload the ACLs from the configured ACL file',
    help: ['', 'Does nothing: the cluster keeps the users.'],
    run: (_client, _request, out) => out.ok(),
  },
  {
    ...ADMIN,
    name: 'acl|log',
    arity: -2,
    arguments: [optional(oneOf('operation', [integer('count'), word('RESET')]))],
    since: '6.0.0',
    summary: 'List latest events denied because of ACLs in place',
    help: ['[<count> | RESET]', 'Show the ACL log entries of this replica.'],
    run: log,
  },
  {
    ...ADMIN,
    name: 'acl|save',
    arity: 2,
    since: '6.0.0',
    summary: 'Save the current ACL rules in the configured ACL file',
    help: ['', 'Does nothing: the cluster keeps the users.'],
    run: (_client, _request, out) => out.ok(),
  },
  {
    ...ADMIN,
    name: 'acl|setuser',
    arity: -3,
    arguments: [string('username'), anyNumber(string('rule'))],
    since: '6.0.0',
    summary: 'Modify or create the rules for a specific ACL user',
    help: ['<username> <attribute> [<attribute> ...]', 'Create or modify a user with the specified attributes.'],
    run: never,
  },
  {
    ...ADMIN,
    name: 'acl|users',
    arity: 2,
    since: '6.0.0',
    summary: 'List the username of all the configured ACL rules',
    help: ['', 'List all the registered usernames.'],
    run: (client, _request, out) => {
      const users = usersOf(client);
      out.array(users.length);
      for (const { name } of users) out.text(name);
    },
  },
  {
    ...FACTS,
    name: 'acl|whoami',
    arity: 2,
    since: '6.0.0',
    summary: 'Return the name of the user associated to the current connection',
    help: ['', 'Return the current connection username.'],
    run: (client, _request, out) => out.text(client.principal.user ?? 'default'),
  },
];

/** The subcommands of ACL that need the command registry. */
function subcommandsAbout(table: AclTable): readonly Subcommand[] {
  return [
    {
      ...ADMIN,
      name: 'acl|getuser',
      arity: 3,
      arguments: [string('username')],
      since: '6.0.0',
      summary: 'Get the rules for a specific ACL user',
      help: ['<username>', "Get the user's details, in the keyspace of the connection."],
      run: (client, request, out) => getUser(table, client, request, out),
    },
    {
      ...ADMIN,
      name: 'acl|list',
      arity: 2,
      since: '6.0.0',
      summary: 'List the current ACL rules in ACL config file format',
      help: ['', 'Show what each user may do in the keyspace of the connection, in config file format.'],
      run: (client, _request, out) => list(table, client, out),
    },
    {
      ...FACTS,
      name: 'acl|cat',
      arity: -2,
      arguments: [optional(string('category'))],
      since: '6.0.0',
      summary: 'List the ACL categories or the commands inside a category',
      help: ['[<category>]', 'List all commands that belong to <category>, or all command categories.'],
      run: (_client, request, out) => cat(table, request, out),
    },
    {
      ...ADMIN,
      name: 'acl|dryrun',
      arity: -4,
      arguments: [string('username'), string('command'), anyNumber(string('arg'))],
      since: '7.0.0',
      summary: 'Returns whether the user can execute the given command without executing the command.',
      help: [
        '<username> <command> [<arg> ...]',
        'Returns whether the user can execute the given command without executing the command.',
      ],
      run: (client, request, out) => dryRun(table, client, request, out),
    },
  ];
}

export function createAclCommand(table: AclTable): LaterCommand {
  const local = container(
    {
      name: 'acl',
      arity: -2,
      flags: [],
      group: 'server',
      since: '6.0.0',
      summary: 'A container for Access List Control commands ',
    },
    [...SUBCOMMANDS, ...subcommandsAbout(table)].sort((one, other) => (one.name < other.name ? -1 : 1)),
  );
  return {
    ...local,
    kind: 'later',
    run: (client, request) => {
      const found = subcommandNamed(local, request);
      const later = found === undefined ? undefined : LATER[found.name];
      if (later !== undefined && found !== undefined && arityMatches(found.arity, request.count)) {
        return later(table, client, request);
      }
      return (out) => local.run(client, request, out);
    },
  };
}
