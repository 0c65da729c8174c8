// The command rules of Redis' ACL, such as `-@all +@read -keys +client|id`. The last rule that matches a command decides.

/** The ACL categories of each command and subcommand that rules can deny. A subcommand is named like `client|id`. */
export type CommandCatalog = ReadonlyMap<string, readonly string[]>;

/** True if the rule, without its sign, names the command, its container or one of its categories. */
export function isAbout(rule: string, command: string, categories: readonly string[]): boolean {
  const target = rule.slice(1);
  if (target.startsWith('@')) return target === '@all' || categories.includes(target.slice(1));
  return command === target || (command[target.length] === '|' && command.startsWith(target));
}

export function allows(rules: readonly string[], command: string, categories: readonly string[]): boolean {
  return rules.findLast((rule) => isAbout(rule, command, categories))?.startsWith('+') === true;
}

/** Appends rules. Each drops the earlier ones that it overrides, so the list never outgrows the catalog. */
export function withRules(rules: readonly string[], ...added: readonly string[]): readonly string[] {
  return added.reduce(
    (before, rule) => [...before.filter((each) => !rule.endsWith('@all') && each.slice(1) !== rule.slice(1)), rule],
    rules,
  );
}

export function isCommandRule(value: unknown): value is string {
  return typeof value === 'string' && /^[+-]@?[a-z_|-]{1,64}$/.test(value);
}
