import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Empty, Loading, Notice, Pager } from '../../components/parts.js';
import { formatCount, formatDuration, plural, sum, UNKNOWN } from '../../format.js';
import { escape, preview } from './bytes.js';
import { FOLLOWED_BYTES_MAX, OldBadge, useReading } from './reading.js';
import { listElements, type Collection, type ElementPage, type Item, type Source } from './requests.js';

const TYPES: Readonly<Record<Collection['type'], { name: string; unit: string; columns: readonly string[] }>> = {
  hash: { name: 'hash', unit: 'field', columns: ['Field', 'Value'] },
  list: { name: 'list', unit: 'element', columns: ['Index', 'Value'] },
  set: { name: 'set', unit: 'member', columns: ['Member'] },
  zset: { name: 'sorted set', unit: 'member', columns: ['Score', 'Member'] },
  stream: { name: 'stream', unit: 'entry', columns: ['Id', 'Fields'] },
};

/** The most bytes of one string, and the most fields of a stream entry, that an opened row shows. */
const SHOWN_BYTES_MAX = 16 * 1024;
const SHOWN_FIELDS_MAX = 100;

export function typeName({ type }: Collection): string {
  return TYPES[type].name;
}

/** The length of a collection with its unit, for example `3 fields`. */
export function lengthText({ length, type }: Collection): string {
  return type === 'stream' && length !== 1 ? `${formatCount(length)} entries` : plural(length, TYPES[type].unit);
}

/** The beginning of a string, or the type and length of a collection. */
export function summaryOf({ collection, value }: Item): string {
  return collection === null ? preview(value) : `${typeName(collection)}, ${lengthText(collection)}`;
}

interface ElementsProps {
  readonly source: Source;
  readonly name: string;
  readonly type: Collection['type'];
}

/** Shows the elements of a collection, a page at a time. */
export function Elements({ name, source, type }: ElementsProps): JSX.Element {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const cursor = cursors.at(-1) ?? null;
  const reading = useReading(source, {
    id: `${cursor} ${name}`,
    read: () => listElements(source, name, cursor),
    follows: ({ rows }) =>
      sum(rows.flatMap(({ strings }) => strings.map(({ length }) => length))) <= FOLLOWED_BYTES_MAX,
    expiring: ({ rows }) => rows,
  });
  const { problem } = reading;
  const page = problem === null ? reading.value : undefined;
  const next = page?.nextCursor ?? null;
  return (
    <div class="elements">
      {problem === null && <OldBadge reading={reading} />}
      {problem !== null && (
        <Notice tone="bad" title="The elements cannot be read">
          {problem.message}
        </Notice>
      )}
      {problem === null && page === undefined && <Loading label="Reading the elements" />}
      {page?.rows.length === 0 && <Empty icon="layers" title="No elements" />}
      {page !== undefined && page.rows.length > 0 && (
        <ElementTable key={cursor} page={page} type={type} nowMs={source.nowMs} />
      )}
      {(next !== null || cursor !== null) && (
        <Pager
          onPrevious={cursor === null ? null : () => setCursors(cursors.slice(0, -1))}
          onNext={next === null ? null : () => setCursors([...cursors, next])}
        >
          Page {cursors.length + 1}
        </Pager>
      )}
    </div>
  );
}

/** The time to live of a key or a field. */
export function timeLeftText(expiresAtMs: number | null, nowMs: number): string {
  return expiresAtMs === null ? UNKNOWN : expiresAtMs > nowMs ? formatDuration(expiresAtMs - nowMs) : 'expired';
}

function ElementTable({
  nowMs,
  page,
  type,
}: Pick<ElementsProps, 'type'> & { readonly page: ElementPage; readonly nowMs: number }): JSX.Element {
  const hasExpiries = page.rows.some(({ expiresAtMs }) => expiresAtMs !== null);
  return (
    <table class={`elements-table ${type}`} aria-label="Elements">
      <thead>
        <tr>
          {TYPES[type].columns.map((column) => (
            <th key={column}>{column}</th>
          ))}
          {hasExpiries && <th class="expiry">Expires in</th>}
        </tr>
      </thead>
      <tbody>
        {page.rows.map(({ expiresAtMs, label, strings }, at) => (
          <tr key={at}>
            {label !== null && <td class="bytes">{label}</td>}
            {type === 'stream' ? (
              <FieldsCell strings={strings} />
            ) : (
              strings.map((bytes, column) => (
                <td key={column}>
                  <Text bytes={bytes} />
                </td>
              ))
            )}
            {hasExpiries && <td class="expiry">{timeLeftText(expiresAtMs, nowMs)}</td>}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function FieldsCell({ strings }: { readonly strings: readonly Uint8Array[] }): JSX.Element {
  const left = strings.length / 2 - SHOWN_FIELDS_MAX;
  return (
    <td>
      <div class="entry-fields">
        {strings.slice(0, 2 * SHOWN_FIELDS_MAX).map((bytes, at) => (
          <Text key={at} bytes={bytes} />
        ))}
      </div>
      {left > 0 && <span class="hint">and {plural(left, 'more field')}</span>}
    </td>
  );
}

/** Up to this length a string wraps in its cell. A longer one is a line that opens. */
const INLINE_BYTES_MAX = 80;

function Text({ bytes }: { readonly bytes: Uint8Array }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  if (bytes.length <= INLINE_BYTES_MAX) return <div class="bytes whole">{escape(bytes)}</div>;
  const rest = bytes.length > SHOWN_BYTES_MAX ? '…' : '';
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary class="bytes">{escape(bytes.subarray(0, INLINE_BYTES_MAX))}…</summary>
      {isOpen && <div class="bytes whole">{escape(bytes.subarray(0, SHOWN_BYTES_MAX)) + rest}</div>}
    </details>
  );
}
