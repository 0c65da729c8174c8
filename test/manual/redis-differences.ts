import { DIFFERENCES } from '../conformance/shapes/differences.js';
import type { Trait } from '../conformance/shapes/shapes.js';
import { withGeneratedPart } from './generated-part.js';

const HEADINGS: readonly (readonly [Trait | undefined, string])[] = [
  [undefined, 'In every keyspace:'],
  ['partitions', 'With [partitions](docs/partitions.md):'],
  ['merging', 'In a [merging keyspace](docs/regions.md):'],
  ['semisync', 'In a `semisync` keyspace without partitions:'],
];

/** Returns the text of docs/redis-differences.md with the current list of differences. */
export function generateDifferenceDocs(page: string): string {
  const lines = HEADINGS.flatMap(([trait, heading]) => {
    const items = DIFFERENCES.flatMap(({ commands, text, where }) => {
      if (text === undefined || where !== trait) return [];
      const names = commands?.split(' ').map((name) => `\`${name.toUpperCase()}\``);
      return names === undefined ? `- ${text}` : `- ${names.join(', ')}: ${text}`;
    });
    return ['', heading.replace('](docs/', ']('), '', ...items];
  });
  return withGeneratedPart(page, 'the table of the differential test', lines.slice(1));
}
