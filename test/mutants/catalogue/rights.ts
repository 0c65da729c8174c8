import type { Mutant } from '../mutant.js';

function mutant(
  name: string,
  title: string,
  test: string,
  ...[file, find, replace]: readonly [string, string, string]
): Mutant {
  return {
    name,
    title,
    rule: 'none',
    test: `test/${test}.test.ts`,
    edits: [{ file: `src/${file}.js`, find, replace }],
  };
}

/** Bugs by which a user gets more than its rules give, or keeps a secret that was removed. */
export const RIGHTS_MUTANTS: readonly Mutant[] = [
  {
    name: 'forwarded-script-is-unrestricted',
    title: "a forwarded script loses its caller's rules",
    rule: 'none',
    mixed: true,
    by: ['rights-travel'],
    edits: [
      {
        file: 'src/kv/script-caller.js',
        find: 'const caller = { database, rights };',
        replace: 'const caller = { database, rights: null };',
      },
    ],
  },
  mutant(
    'script-uses-any-key',
    'the data commands of a script are not checked',
    'unit/host/acl',
    'commands/script-server',
    'this.#caller.rights === null ? null : this.#refusal(name, args)',
    'null',
  ),
  mutant(
    'write-pattern-reads',
    'a pattern gives every permission on its keys',
    'unit/host/acl',
    'access/rights',
    '(this.permissions & needs) === needs',
    'true',
  ),
  mutant(
    'token-outlives-resetpass',
    'resetpass leaves the tokens',
    'unit/access/acl-rules',
    'access/acl-rules',
    '(token) => this.#secrets.has(token)',
    '() => true',
  ),
  mutant(
    'removed-password-stays-connected',
    'the connections of a removed password stay open',
    'unit/access/access-control',
    'access/access-control',
    '!logins.has(hash)',
    'false',
  ),
  mutant(
    'nopass-on-exposed-port',
    'nopass logs in at a port that other machines reach',
    'unit/access/acl-rules',
    'access/access-control',
    ' && !this.isExposed',
    '',
  ),
];
