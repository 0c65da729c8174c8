/** The moves and imports that were in progress when a backup was taken (backup/FORMAT.md#private-records). */
import type { PartHead } from '../../backup/documents.js';
import { shownKey } from '../../base/visible.js';
import { itemsOf, type BackupChain } from './backup-chain.js';

export function unfinishedWarnings(parts: readonly PartHead[]): string[] {
  const imported = new Set(parts.flatMap(({ importing, keyspace }) => (importing === true ? keyspace : [])));
  return [
    ...Array.from(
      imported,
      (keyspace) => `${keyspace} was saved during an import --follow, so keys or parts of transactions may be missing`,
    ),
    ...parts.flatMap(({ keyspace, moving = [] }) =>
      moving
        .filter(({ key, saved_as: name }) => key !== name)
        .map(
          ({ key, saved_as: name }) =>
            `${shownKey(key)} of ${keyspace} was written again during its MOVE: the old value is saved as ${shownKey(name)}`,
        ),
    ),
  ];
}

/** The moving keys, as `<keyspace>/<key>` of their source, that a restored destination has already. */
export async function deliveredKeys(
  { links, summary }: BackupChain,
  restored: ReadonlyMap<string, string>,
): Promise<ReadonlySet<string>> {
  const moves = summary.parts.flatMap(({ keyspace, moving = [] }) => moving.map((move) => ({ ...move, keyspace })));
  const delivered = new Set<string>();
  for (const [at, { keyspace, moving = [] }] of summary.parts.entries()) {
    // A key that moves on, or back, is no proof: two such moves would each drop the other's original.
    const awaited = moves.filter(
      ({ key, saved_as: name, to }) => to === keyspace && key === name && !moving.some((own) => own.saved_as === key),
    );
    if (awaited.length === 0 || !restored.has(keyspace)) continue;
    for await (const { key } of itemsOf(links[at] ?? []))
      for (const move of awaited) if (move.key === key) delivered.add(`${move.keyspace}/${key}`);
  }
  return delivered;
}
