// The command rules of Redis' ACL, such as `-@all +@read -keys +client|id +select|0`. The last rule that matches a command decides.

import { isInCategory } from './command-catalog.js';

/** True if the rule, whatever its sign, names the command, its container, or a category of either. */
export function isAbout(rule: string, command: string): boolean {
  const target = rule.slice(1);
  if (target === '@all' || target === command) return true;
  const at = command.indexOf('|');
  const container = at === -1 ? command : command.slice(0, at);
  if (!target.startsWith('@')) return target === container;
  return isInCategory(command, target.slice(1)) || isInCategory(container, target.slice(1));
}

export function allows(rules: readonly string[], command: string): boolean {
  return rules.findLast((rule) => isAbout(rule, command))?.startsWith('+') === true;
}

/** The first arguments with which the rules allow a command that they otherwise deny, as `+select|0` does. */
export function firstArgumentsOf(rules: readonly string[], command: string): readonly string[] {
  const start = `+${command}|`;
  const later = rules.slice(rules.findLastIndex((rule) => isAbout(rule, command)) + 1);
  return later.flatMap((rule) => (rule.startsWith(start) ? rule.slice(start.length) : []));
}

/** True if the rules allow the command with any first argument, or with some. */
export function isAllowedAtAll(rules: readonly string[], command: string): boolean {
  return allows(rules, command) || firstArgumentsOf(rules, command).length > 0;
}

/** Appends rules. Each drops the earlier ones with its name or with a subcommand of that name, as in Redis' listing. */
export function withRules(rules: readonly string[], ...added: readonly string[]): readonly string[] {
  const isReplaced = (earlier: string, name: string): boolean =>
    name === '@all' || (earlier.startsWith(name, 1) && (earlier[name.length + 1] ?? '|') === '|');
  return added.reduce((before, rule) => [...before.filter((each) => !isReplaced(each, rule.slice(1))), rule], rules);
}

/** Appends a denial for each of the commands that the rules allow. */
export function without(rules: readonly string[], commands: readonly string[]): readonly string[] {
  const allowed = commands.filter((name) => isAllowedAtAll(rules, name));
  return withRules(rules, ...allowed.map((name) => `-${name}`));
}

export function isCommandRule(value: unknown): value is string {
  return typeof value === 'string' && /^[+-][^\t-\r \0]+$/.test(value);
}
