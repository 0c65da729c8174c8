/** The moves and imports that were in progress when a backup was taken (backup/FORMAT.md#private-records). */
import type { PartHead } from '../format/documents.js';
import { shownKey } from '../../../base/visible.js';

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
