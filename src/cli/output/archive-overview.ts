/** The overview of an archive, which `archive show` and `archive verify` print. */
import type { Overview } from '../../transfer/archive/cluster/overview.js';
import type { Deletion } from '../../transfer/archive/contents.js';
import { authorPartsText } from './key-actions.js';
import { formatTable } from './table.js';
import { visible } from './visible.js';
import { bytesText } from '../../transfer/shared/progress.js';

const ACTIONS: Readonly<Record<Deletion['action'], string>> = {
  flush: 'flush',
  drop: 'drop',
  range: 'deletion of',
  rewind: 'rewind',
};

export function overviewText({
  bytes,
  cluster,
  copies,
  damage,
  deletions,
  gaps,
  objects,
  restorable,
}: Overview): string {
  const periods = [
    ...restorable.map(({ from, to }) => [from, to, 'restorable']),
    ...gaps.map(({ from, keyspaces, to }) => [from, to, `gap in ${keyspaces.join(', ')}`]),
  ].sort(([one = ''], [other = '']) => (one < other ? -1 : 1));
  const undone = deletions.map(({ action, author, before, detail, keyspaces, only }) => [
    `--at ${before}${only === undefined ? '' : only.length === 0 ? ' (in a gap)' : ` --keyspace ${only.join(' ')}`}`,
    `${ACTIONS[action]} ${detail}`,
    keyspaces.join(', '),
    author === undefined ? '' : authorPartsText(author),
  ]);
  const copied = Object.entries(copies).map(([keyspace, times]) => [
    keyspace,
    String(times.length),
    times.at(-1) ?? '',
  ]);
  const rewinds = deletions.flatMap(({ rewind }) => (rewind === undefined ? [] : `  ${rewind}`));
  const sections = [
    visible(
      `${cluster === '' ? 'unreadable archive' : `archive of cluster ${cluster}`}: ${bytesText(bytes)} in ${objects} objects`,
    ),
    periods.length === 0 ? 'no time can be restored' : formatTable(['from', 'to', ''], periods),
    undone.length > 0 && formatTable(['just before', 'command', 'keyspaces', 'author'], undone),
    rewinds.length > 0 && `To take one back, with all later writes of its keyspaces:\n${rewinds.join('\n')}`,
    restorable.length > 0 && 'A command appears here about 5 s after it has run.',
    copied.length > 0 && formatTable(['keyspace', 'copies, each restorable at its own time', 'last'], copied),
    damage.length > 0 && damage.map((message) => visible(message)).join('\n'),
  ];
  return `${sections.filter((section) => section !== false).join('\n\n')}\n`;
}
