import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../src/base/assert.js';
import { projectRoot } from '../../fixtures/project-root.js';

/** The commands under a heading of a page, in their order. */
export function commandsOf(path: string, heading: string): string {
  const page = readFileSync(join(projectRoot(), path), 'utf8');
  const [, section = ''] = page.split(`\n## ${heading}\n`);
  const blocks = section.split('\n## ', 1)[0]?.matchAll(/^( *)```sh\n(.*?)^ *```$/gms) ?? [];
  const commands = [...blocks].map(([, indent = '', block = '']) =>
    block.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  );
  assert(commands.length > 0, `${path} has commands under ${heading}`);
  return commands.join('\n');
}
