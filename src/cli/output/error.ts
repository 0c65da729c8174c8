import type { KvorumError } from '../../base/errors/error.js';
import type { KeyspaceResult } from '../../client/members.js';
import { isConfigError } from '../../config/errors.js';
import { DECLINED } from '../commands/confirm.js';
import { paletteFor } from './colour.js';
import { visible } from './visible.js';

/**
 * Formats an error as message, cause, remedy and reference, one line each:
 *
 *     error: http://127.0.0.1:8101 cannot be reached: connect ECONNREFUSED 127.0.0.1:8101
 *       because  The replica cannot be reached
 *       help     Check the address and that the replica runs.
 *       see      docs/errors.md, cannot_connect
 */
export function formatError(error: KvorumError, connected = (text: string): string => text): string {
  const palette = paletteFor(process.stderr);
  if (isConfigError(error)) return error.format(palette);
  const { code, message, spec } = error;
  if (message === DECLINED) return message;
  const shown = connected(message).split('\n').map(visible).join('\n');
  const lines = [`${palette.error('error:')} ${shown}`];
  if (!message.startsWith(spec.title)) lines.push(`  because  ${spec.title}`);
  const current = currentValue(error);
  if (current !== null) lines.push(`  current  ${current}`);
  lines.push(...keyspaceResults(error));
  lines.push(`  help     ${helpOf(error)}`, `  see      docs/errors.md, ${code}`);
  return lines.join('\n');
}

/**
 * An error's remedy. The catalogue's "no effect" holds for one group, so it is replaced if a change to several
 * keyspaces or partitions partly succeeded.
 */
function helpOf({ extra, spec }: KvorumError): string {
  const results = (Array.isArray(extra?.['results']) ? extra['results'] : []) as readonly Partial<KeyspaceResult>[];
  const isPartly =
    results.some(({ done = [], ok }) => ok === true || done.length > 0) || Number(extra?.['done_partitions']) > 0;
  if (!isPartly || !/The request had no effect|Nothing was written/.test(spec.help)) return spec.help;
  return 'What is done stays done. The same command again finishes the rest.';
}

/** The current value reported by a failed compare-and-set; null for other errors. */
function currentValue({ code, extra }: KvorumError): string | null {
  if (code !== 'cas_mismatch') return null;
  const { current, current_base64: base64, current_revision: revision } = extra ?? {};
  if (typeof revision !== 'number') return null;
  return `${visible(JSON.stringify(current ?? { base64 }))} (revision ${revision})`;
}

/** The per-keyspace outcomes of a failed membership change. */
function keyspaceResults({ extra }: KvorumError): string[] {
  const results = extra?.['results'];
  if (!Array.isArray(results) || results.length < 2) return [];
  return (results as readonly Partial<KeyspaceResult>[]).map(({ code, done = [], keyspace, ok }) => {
    const did = done.length === 0 ? 'nothing to do' : done.join(' and ');
    return ok === true
      ? `  done     ${keyspace}: ${did}`
      : `  failed   ${keyspace}: ${[...done, code].join(', then ')}`;
  });
}
