const NAMED_MAX = 4;

/** Lists the first few names for a message, and counts the rest. */
export function listed(names: readonly string[]): string {
  const rest = names.length - NAMED_MAX;
  return rest > 1 ? `${names.slice(0, NAMED_MAX).join(', ')} and ${rest} more` : names.join(', ');
}
