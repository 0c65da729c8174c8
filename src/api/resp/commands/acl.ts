import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import { DEFAULT_USER } from '../../../access/access-control.js';
import { describeAccount, flagsOf, isSecretRule, listedSecrets, type Account } from '../../../access/acl-rules.js';
import { denialText, Rights } from '../../../access/rights.js';
import { selectorsOf } from '../../../access/role-selectors.js';
import { fieldsOf, NOTHING, type Selector } from '../../../access/selectors.js';
import { CallAccess, wordsOf } from '../../../commands/call-access.js';
import { accountsOf, checkAccount, unstoredAccount } from '../../accounts.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { arityMatches, admitsLastWord, CATEGORIES, categoriesOf } from '../../../commands/facts.js';
import { anyNumber, integer, multiple, oneOf, optional, string, word } from '../../../commands/syntax.js';
import { refuseFirstFrom } from '../../first-user.js';
import { hostIn } from '../client-host.js';
import { keyspaceOf, type Client } from '../client.js';
import { subcommandNamed } from '../metadata.js';
import { errorLine, wrongArity } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { calledBy, checkRightsKept } from '../rights.js';
import type { Answer, LaterCommand } from './command.js';
import type { CommandTable } from './introspection.js';
import { container, cString, type Subcommand } from './subcommands.js';

/** The default and the maximum number of bits of ACL GENPASS. */
const BITS = 256;
const BITS_MAX = 4096n;
const LOG_ENTRIES = 10n;
const NO_FILE =
  'ERR This instance is not configured to use an ACL file: the cluster keeps the users. Use ACL SETUSER, or kvorum user load <file>';

function accountNamed(client: Client, name: string): Account | undefined {
  return accountsOf(client.server.access).find(({ user }) => user.name === name);
}

function list(client: Client, _request: Request, out: ReplyWriter): void {
  const accounts = accountsOf(client.server.access);
  out.array(accounts.length);
  for (const account of accounts) {
    client.server.keepAlive();
    out.byteString(`user ${Buffer.from(account.user.name).toString('latin1')} ${describeAccount(account)}`);
  }
}

function writeSelector(out: ReplyWriter, selector: Selector): void {
  for (const [name, value] of Object.entries(fieldsOf(selector))) {
    out.text(name);
    out.byteString(value);
  }
}

function getUser(client: Client, request: Request, out: ReplyWriter): void {
  const account = accountNamed(client, request.text(2));
  if (account === undefined) {
    out.nil();
    return;
  }
  const [first = NOTHING, ...others] = selectorsOf(account.user);
  const [flags, secrets] = [flagsOf(account.user), listedSecrets(account)];
  out.map(3 + Object.keys(fieldsOf(first)).length);
  out.text('flags');
  out.set(flags.length);
  for (const flag of flags) out.text(flag);
  out.text('passwords');
  out.array(secrets.length);
  for (const secret of secrets) out.text(secret);
  writeSelector(out, first);
  out.text('selectors');
  out.array(others.length);
  for (const other of others) {
    out.map(Object.keys(fieldsOf(other)).length);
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
  for (const { client: info, context, count: times, firstMs, id, lastMs, object, reason, user } of shown) {
    out.map(10);
    out.text('count');
    out.integer(times);
    for (const [name, value] of [
      ['reason', reason],
      ['context', context],
      ['object', object],
      ['username', user],
    ] as const) {
      out.text(name);
      out.byteString(value);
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
function dryRun(table: CommandTable, client: Client, request: Request, out: ReplyWriter): void {
  const name = request.text(2);
  const command = table.find(request.byteString(3).toLowerCase());
  const user = accountNamed(client, name)?.user;
  const called = command && calledBy(command, request, 4);
  const args = request.argumentsAfter(3);
  const lacksSubcommand =
    called === command && args.length > 0 && (command?.subcommands ?? command?.shown?.subcommands) !== undefined;
  if (user === undefined) out.error(`ERR User '${cString(name).slice(0, 64)}' not found`);
  else if (called === undefined || lacksSubcommand)
    out.error(`ERR Command '${cString(request.byteString(3)).slice(0, 128)}' not found`);
  else if (!arityMatches(called.arity, args.length + 1) && !admitsLastWord(called, args)) {
    out.error(wrongArity(called.name).message);
  } else {
    const denial = new Rights(selectorsOf(user)).denialOf(
      keyspaceOf(client).name,
      new CallAccess(called, wordsOf(args, request.onProgress)),
    );
    if (denial === null) out.ok();
    else out.byteString(denialText(request.byteString(2), denial, true));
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
function setUser(client: Client, request: Request): Promise<Answer> {
  const name = request.text(2);
  const rules = Array.from({ length: request.count - 3 }, (_, at) => request.byteString(at + 3));
  const { access, router } = client.server;
  const details: Record<string, string> = { name: name.replace(/[\s>][^]*/, '').slice(0, 64), rules: '' };
  return act(client, 'aclSetUser', details, async () => {
    refuseFirstFrom(hostIn(client.address), hostIn(client.localAddress), access.isOpen);
    const users = router.system?.users.guardedBy(() => checkRightsKept(client));
    if (users === undefined) throw new KvorumError('unsupported_operation', 'This cluster keeps no users');
    await users.applyRules([{ name, rules, unstored: unstoredAccount(access, name) }], (account) => {
      // An invalid rule is not logged, because it may be a password without its `>`.
      details['rules'] = Buffer.from(
        rules
          .filter((rule) => !isSecretRule(rule))
          .join(' ')
          .slice(0, 200),
        'latin1',
      ).toString();
      checkAccount(access, account);
    });
    return (out) => out.ok();
  });
}

/** ACL DELUSER name [name …], which replies with the number of deleted users. */
function deleteUsers(client: Client, request: Request): Answer | Promise<Answer> {
  const names = Array.from({ length: request.count - 2 }, (_, at) => request.text(at + 2));
  const { access, router } = client.server;
  if (names.includes(DEFAULT_USER) && !access.users.some(({ name }) => name === DEFAULT_USER)) {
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
const LATER: Readonly<Record<string, (client: Client, request: Request) => Answer | Promise<Answer>>> = {
  'acl|setuser': setUser,
  'acl|deluser': deleteUsers,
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
    help: ['', 'Refused: the cluster keeps the users, and reads no file.'],
    run: (_client, _request, out) => out.error(NO_FILE),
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
    help: ['', 'Does nothing: each change of a user is durable already.'],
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
      const accounts = accountsOf(client.server.access);
      out.array(accounts.length);
      for (const { user } of accounts) out.text(user.name);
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
function subcommandsAbout(table: CommandTable): readonly Subcommand[] {
  return [
    {
      ...ADMIN,
      name: 'acl|getuser',
      arity: 3,
      arguments: [string('username')],
      since: '6.0.0',
      summary: 'Get the rules for a specific ACL user',
      help: ['<username>', "Get the user's details."],
      run: getUser,
    },
    {
      ...ADMIN,
      name: 'acl|list',
      arity: 2,
      since: '6.0.0',
      summary: 'List the current ACL rules in ACL config file format',
      help: ['', 'Show users details in config file format.'],
      run: list,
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

export function createAclCommand(table: CommandTable): LaterCommand {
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
        return later(client, request);
      }
      return (out) => local.run(client, request, out);
    },
  };
}
