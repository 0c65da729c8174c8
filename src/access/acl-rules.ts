// ACL SETUSER and the lines of ACL LIST, for a whole user: its state, its secrets and its selectors.

import { Buffer, isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { KvorumError } from '../base/errors/error.js';
import { isAllowedAtAll } from './command-rules.js';
import { OVERRIDING, withDenied } from './denied-commands.js';
import { isBackupGrant } from './grants.js';
import { deniedCommands, selectorsOf, type UserRights } from './role-selectors.js';
import { hashToken, PASSWORD_BYTES_MAX, tokenId, type Password, type PasswordHasher } from './secrets.js';
import { describeSelectors, isRemoval, NOTHING, withRule, type Selector } from './selectors.js';
import { passwordsOf, withPasswords, type Token, type User } from './users.js';

/** A user and its tokens. */
export interface Account {
  readonly user: User;
  readonly tokens: readonly Token[];
}

/** Each request searches the selectors of its user, and each forwarded script carries them. */
const RULES_MAX = 4096;
const SELECTORS_MAX = 256;
const SELECTOR_BYTES_MAX = 256 * 1024;
const PASSWORDS_MAX = 64;
/** Begins the name of a secret in listings: `kvorum` in hexadecimal. */
const LISTED = '6b766f72756d';

/** The name of a secret in listings. It has the form of Redis' hashes, but tells nothing about the secret. */
function listedName({ hash }: Password | Token): string {
  return LISTED + createHash('sha256').update(hash).digest('hex').slice(LISTED.length);
}

export function listedSecrets({ tokens, user }: Account): readonly string[] {
  return [...passwordsOf(user), ...tokens].map(listedName);
}

/** Kvorum always checks the payload of RESTORE. */
export function flagsOf({ disabled, nopass }: User): readonly string[] {
  return [disabled === true ? 'off' : 'on', ...(nopass === true ? ['nopass'] : []), 'sanitize-payload'];
}

/** The rules of a user in a line of ACL LIST, as a byte string. */
export function describeAccount(account: Account): string {
  const secrets = listedSecrets(account).map((name) => `#${name}`);
  return [...flagsOf(account.user), ...secrets, describeSelectors(selectorsOf(account.user))].join(' ');
}

export function newAccount(name: string): Account {
  return { user: { name, password: null, grants: [], selectors: [NOTHING], disabled: true }, tokens: [] };
}

export function isSecretRule(rule: string): boolean {
  return /^[><#!]/.test(rule);
}

/** Applies rules, which are byte strings, to a copy of an account. Rejects with `bad_request` and the message of Redis. */
export async function applyRules(before: Account, rules: readonly string[], hasher: PasswordHasher): Promise<Account> {
  if (rules.length > RULES_MAX) throw refusal(`One call has at most ${RULES_MAX} rules`);
  const edit = new AccountEdit(before, hasher);
  for (const rule of withSelectorsJoined(rules)) {
    const problem = await edit.apply(rule);
    if (problem !== null) throw refusal(`Error in ACL SETUSER modifier '${shown(rule)}': ${problem}`);
  }
  return edit.result();
}

function refusal(detail: string): KvorumError {
  return new KvorumError('bad_request', detail);
}

/** A rule as error messages show it: without passwords, also inside a selector, and without control characters. */
function shown(rule: string): string {
  const text = isSecretRule(rule) ? `${rule.charAt(0)}(redacted)` : rule.replace(/([ (][><#!])[^]*/, '$1(redacted)');
  return text.slice(0, 128).replaceAll(/[^ -~]/g, '?');
}

/** Makes one rule of the words from `(` to `)`. */
function withSelectorsJoined(rules: readonly string[]): readonly string[] {
  const joined: string[] = [];
  let isOpen = false;
  for (const rule of rules) {
    joined.push(isOpen ? `${joined.pop()} ${rule}` : rule);
    isOpen = (isOpen || rule.startsWith('(')) && !rule.endsWith(')');
  }
  if (isOpen)
    throw refusal(
      `Unmatched parenthesis in acl selector starting at '${shown(joined.at(-1)?.split(' ', 1)[0] ?? '')}'.`,
    );
  return joined;
}

class AccountEdit {
  readonly #before: Account;
  readonly #hasher: PasswordHasher;
  /** The secrets from before the call, which a rule may name again after `reset`, and those that the call has added. */
  readonly #known: Set<Password | Token>;
  readonly #secrets: Set<Password | Token>;
  #isOff: boolean;
  #nopass: boolean;
  #rights: UserRights;
  /** The rules about selectors that follow `#rights`, and the selectors that they give. */
  #edit: { readonly rules: string[]; selectors: readonly Selector[] } | null = null;

  constructor(before: Account, hasher: PasswordHasher) {
    const { disabled, hashes: _hashes, name: _name, nopass, password: _password, ...rights } = before.user;
    this.#before = before;
    this.#hasher = hasher;
    this.#known = new Set([...passwordsOf(before.user), ...before.tokens]);
    this.#secrets = new Set(this.#known);
    this.#isOff = disabled === true;
    this.#nopass = nopass === true;
    this.#rights = rights;
  }

  /** Returns the reason if the rule is refused. */
  async apply(rule: string): Promise<string | null> {
    const word = rule.toLowerCase();
    if (isSecretRule(rule)) return await this.#applySecret(rule.charAt(0), rule.slice(1));
    if (word === 'on' || word === 'off') this.#isOff = word === 'off';
    else if (word === 'nopass' || word === 'resetpass' || word === 'reset') {
      this.#secrets.clear();
      this.#nopass = word === 'nopass';
      if (word === 'reset')
        [this.#isOff, this.#rights, this.#edit] = [true, { grants: [], selectors: [NOTHING] }, null];
    } else if (word !== '' && word !== 'sanitize-payload' && word !== 'skip-sanitize-payload')
      return this.#applyToSelectors(rule);
    return null;
  }

  async #applySecret(sign: string, text: string): Promise<string | null> {
    const isHash = sign === '#' || sign === '!';
    const bytes = Buffer.from(text, 'latin1');
    if (isHash && !/^[0-9a-f]{64}$/.test(text))
      return 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters';
    if (!isUtf8(bytes) || bytes.length > PASSWORD_BYTES_MAX)
      return `A password is UTF-8, of at most ${PASSWORD_BYTES_MAX} bytes`;
    const secret = isHash ? { sha256: text } : { text: bytes.toString() };
    const isOurs = isHash ? text.startsWith(LISTED) : tokenId(text) !== null;
    const known = [...this.#known];
    const passwords = known.filter((each) => 'salt' in each);
    const found = isOurs
      ? known.filter((each) => (isHash ? listedName(each) === text : each.hash === hashToken(text)))
      : await this.#hasher.matching(secret, passwords);
    if (sign === '<' || sign === '!') {
      const removed = found.filter((each) => this.#secrets.delete(each));
      return removed.length > 0 ? null : 'The password you are trying to remove from the user does not exist';
    }
    if (found.length === 0 && isOurs)
      return 'This names a secret that Kvorum has made, and the user does not have it: set a password with >';
    const others = passwords.filter((each) => this.#secrets.has(each)).length;
    if (found.length === 0 && others >= PASSWORDS_MAX) return `A user has at most ${PASSWORDS_MAX} passwords`;
    const added = found[0] ?? (await this.#hasher.hash(this.#before.user.name, secret, passwords, others === 0));
    this.#known.add(added);
    this.#secrets.add(added);
    this.#nopass = false;
    return null;
  }

  #applyToSelectors(rule: string): string | null {
    const { grants } = this.#rights;
    // No rule stands for the role backup, so rules that restate the user's rights would hide that the role stays.
    if (grants.some(isBackupGrant))
      return 'The user has the role backup: use kvorum user grant and revoke, or reset first';
    const edit = (this.#edit ??= { rules: [], selectors: selectorsOf(this.#rights) });
    const selectors = edited(edit.selectors, rule);
    if (typeof selectors === 'string') return selectors;
    edit.rules.push(rule);
    edit.selectors = selectors;
    return null;
  }

  /** A denial that no rule has lifted stays apart from the selectors, so that it holds for later grants too. */
  #editedRights(): UserRights {
    if (this.#edit === null) return this.#rights;
    const { rules, selectors } = this.#edit;
    const { denied = [] } = this.#rights;
    const isLifted = (name: string): boolean => selectors.some(({ commands }) => isAllowedAtAll(commands, name));
    const kept = OVERRIDING.some(isLifted)
      ? []
      : deniedCommands(this.#rights).filter((name) => denied.includes(name) && !isLifted(name));
    if (kept.length === 0) return { grants: [], selectors };
    const undenied = selectorsOf({ ...this.#rights, denied: denied.filter((name) => !kept.includes(name)) });
    const again = rules.reduce((each, rule) => edited(each, rule) as readonly Selector[], undenied);
    return withDenied<UserRights>({ grants: [], selectors: again }, kept);
  }

  result(): Account {
    const rights = this.#editedRights();
    const { selectors = [] } = rights;
    if (selectors.length > SELECTORS_MAX || JSON.stringify(selectors).length > SELECTOR_BYTES_MAX)
      throw refusal(`A user has at most ${SELECTORS_MAX} selectors, with ${SELECTOR_BYTES_MAX} bytes of rules`);
    const secrets = [...this.#secrets];
    const user: User = {
      ...rights,
      name: this.#before.user.name,
      password: null,
      ...(this.#isOff && { disabled: true }),
      ...(this.#nopass && { nopass: true }),
    };
    const passwords = secrets.filter((each) => 'salt' in each);
    return {
      user: withPasswords(user, passwords),
      tokens: this.#before.tokens.filter((token) => this.#secrets.has(token)),
    };
  }
}

function edited(selectors: readonly Selector[], rule: string): readonly Selector[] | string {
  if (rule.toLowerCase() === 'clearselectors') return selectors.slice(0, 1);
  if (rule.startsWith('(') && rule.endsWith(')')) {
    const words = rule
      .slice(1, -1)
      .split(' ')
      .filter((word) => word !== '');
    if (words.length > RULES_MAX) return `A selector has at most ${RULES_MAX} rules`;
    const added = words.reduce<Selector | string>(
      (each, word) => (typeof each === 'string' ? each : withRule(each, word)),
      NOTHING,
    );
    return typeof added === 'string' ? added : [...selectors, added];
  }
  // The selectors of roles were never written as selectors, so a rule that takes a right away must not miss them.
  const results = selectors.map((each, at) =>
    at === 0 || (each.isRole === true && isRemoval(rule)) ? withRule(each, rule) : each,
  );
  return results.find((each) => typeof each === 'string') ?? results.filter((each) => typeof each !== 'string');
}
