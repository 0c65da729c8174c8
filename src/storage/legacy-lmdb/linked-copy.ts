import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

/**
 * Mirrors the checkpoints in `dir` by symbolic links in a new temporary directory, which the caller removes. A migration
 * there replaces and deletes only links, so the release that wrote the originals can still open them.
 */
export function linkCheckpoints(dir: string): string {
  const links = mkdtempSync(join(tmpdir(), 'kvorum-checkpoints-'));
  try {
    for (const group of readdirSync(dir, { withFileTypes: true }).filter((entry) => !entry.isFile())) {
      mkdirSync(join(links, group.name));
      for (const name of readdirSync(join(dir, group.name))) {
        symlinkSync(resolve(dir, group.name, name), join(links, group.name, name));
      }
    }
    return links;
  } catch (error) {
    rmSync(links, { recursive: true });
    throw error;
  }
}
