import { describeProgress, type MemberChange } from '../../client/members.js';

/** Returns a function that prints what each change waits for, whenever that differs from before. */
export function progressPrinter(): (changes: readonly MemberChange[], moves: number) => void {
  let shown: readonly string[] = [];
  return (changes, moves) => {
    const lines = describeProgress(changes, moves);
    for (const line of lines) if (!shown.includes(line)) process.stderr.write(`${line}\n`);
    shown = lines;
  };
}

/** One line for each replica that leaves without handing over its writes to leaderless keyspaces. */
export function lossesOf(atRisk: ReadonlyMap<string, readonly string[]>, when: 'before' | 'after'): string {
  const lines = [...atRisk].map(([id, keyspaces]) => {
    if (keyspaces.length === 0) return '';
    const writes = `any writes to ${keyspaces.join(', ')} that only ${id} has`;
    return when === 'before'
      ? `${id} is unreachable: unless it returns, its removal discards ${writes}\n`
      : `${id} was unreachable: ${writes} are discarded. kvorum export reads them from its data directory\n`;
  });
  return lines.join('');
}
