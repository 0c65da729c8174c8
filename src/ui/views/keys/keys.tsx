import '../../styles/keys.css';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { KeyspaceView } from '../../../observe/cluster-view.js';
import { Icon } from '../../components/icon.js';
import { Badge, Card, Empty, Loading, Notice, PageHeader, Pager, Scroll } from '../../components/parts.js';
import { formatBytes, formatCount, formatTime, plural, UNKNOWN } from '../../format.js';
import type { ViewProps } from '../../shell/app.js';
import { linkTo, navigate, type Parameters } from '../../shell/location.js';
import { preview } from './bytes.js';
import { OtherDrafts } from './drafts.js';
import { KeyEditor, type Written } from './editor.js';
import { lengthText, timeLeftText, typeName } from './elements.js';
import { useFollowing, type Following } from './follow.js';
import { LeaseBadge } from './leases.js';
import { OldBadge, useReading, type Reading } from './reading.js';
import { countKeys, listKeys, type Count, type Item, type Page, type Source } from './requests.js';
import { prefixesWith } from './rights.js';

/** The pause in typing after which the prefix is listed. */
const TYPING_MS = 250;
const SUGGESTIONS_MAX = 8;

export function Keys({ cluster, parameters, session }: ViewProps): JSX.Element {
  const readable = cluster.keyspaces.find(({ name }) => prefixesWith('read', session, name).length > 0);
  const name = parameters.get('keyspace') ?? (readable ?? cluster.keyspaces[0])?.name;
  const keyspace = cluster.keyspaces.find((each) => each.name === name);
  if (keyspace === undefined) {
    return (
      <Empty icon="layers" title={`There is no keyspace ${name}`} isPage>
        <a class="button" href={linkTo('keyspaces')}>
          Show all keyspaces
        </a>
      </Empty>
    );
  }
  return <Browser keyspace={keyspace} cluster={cluster} session={session} parameters={parameters} />;
}

interface BrowserProps extends Omit<ViewProps, 'history'> {
  readonly keyspace: KeyspaceView;
}

function Browser({ cluster, keyspace, parameters, session }: BrowserProps): JSX.Element {
  const [prefix, key] = [parameters.get('prefix') ?? '', parameters.get('key')];
  const [isFollowing, setFollowing] = useState(false);
  const [isLocal, setLocal] = useState(false);
  const [refreshes, setRefreshes] = useState(0);
  const [outcome, setOutcome] = useState<Written | null>(null);
  const heading = useRef<HTMLDivElement>(null);
  const source = { keyspace, isLocal, refreshes, grants: session.grants, nowMs: cluster.time_ms };
  const refresh = (): void => setRefreshes((count) => count + 1);
  const listing = useListing(source, prefix);
  const following = useFollowing({ isOn: isFollowing, keyspace, prefix, ...listing });
  const here = { keyspace: keyspace.name, prefix };
  const isNew = key === null && parameters.has('new');
  const isEditing = key !== null || isNew;
  const writable = prefixesWith('write', session, keyspace.name);
  useEffect(() => setOutcome(null), [keyspace.name, prefix]);
  const place = { user: session.user, keyspace: keyspace.name, name: key };
  const onDone = (written: Written | null): void => {
    const next = written?.value ? written.key : null;
    setOutcome(written);
    if (written !== null) refresh();
    navigate('keys', { ...here, key: next }, written !== null);
    if (next === null) heading.current?.focus();
  };
  return (
    <>
      <PageHeader title="Keys" subtitle="Browse by prefix, edit, and follow changes">
        <button class="button" aria-pressed={isFollowing} onClick={() => setFollowing(!isFollowing)}>
          <Icon name={isFollowing ? 'pause' : 'play'} /> Follow changes
        </button>
        <button
          class="button primary"
          disabled={writable.length === 0}
          onClick={() => navigate('keys', { ...here, new: '1' })}
        >
          <Icon name="plus" /> New key
        </button>
      </PageHeader>
      <Toolbar keyspaces={cluster.keyspaces} source={source} prefix={prefix} onLocal={setLocal} onRefresh={refresh} />
      <OtherDrafts user={session.user} open={isEditing ? place : null} />
      {outcome?.value === null && !isEditing && <Notice tone="good" title={`Deleted ${outcome.key}`} />}
      <div class={`keys-layout${isEditing || isFollowing ? ' with-panel' : ''}`}>
        <div class="stack keys-panel">
          {isEditing && (
            <KeyEditor
              key={`${keyspace.name} ${isNew} ${key}`}
              {...{ source, place, prefix, writable, onDone }}
              saved={outcome?.key === key ? outcome.value : null}
            />
          )}
          {isFollowing && <Changes following={following} />}
        </div>
        <div ref={heading} tabIndex={-1} class="keys-list">
          <Card
            title={`Keys of ${keyspace.name}`}
            actions={following.mode === 'connecting' && <OldBadge reading={listing.reading} />}
            isFlush
          >
            <KeyList
              {...{ listing, here, selected: key, nowMs: cluster.time_ms }}
              readable={prefixesWith('read', session, keyspace.name)}
            />
          </Card>
        </div>
      </div>
    </>
  );
}

interface ToolbarProps {
  readonly keyspaces: readonly KeyspaceView[];
  readonly source: Source;
  readonly prefix: string;
  readonly onLocal: (isLocal: boolean) => void;
  readonly onRefresh: () => void;
}

function Toolbar({ keyspaces, onLocal, onRefresh, prefix, source: { isLocal, keyspace } }: ToolbarProps): JSX.Element {
  const [typed, setTyped] = useState(prefix);
  useEffect(() => setTyped(prefix), [prefix]);
  useEffect(() => {
    if (typed === prefix) return undefined;
    const timer = setTimeout(() => navigate('keys', { keyspace: keyspace.name, prefix: typed }, true), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed, prefix, keyspace.name]);
  return (
    <div class="card keys-toolbar" role="search">
      <label class="field">
        Keyspace
        <select
          value={keyspace.name}
          onChange={({ currentTarget }) => navigate('keys', { keyspace: currentTarget.value })}
        >
          {keyspaces.map(({ database, engine, name }) => (
            <option key={name} value={name}>
              {name} ({database === null ? engine : `db ${database}, ${engine}`})
            </option>
          ))}
        </select>
      </label>
      <label class="field">
        Reads
        <select value={String(isLocal)} onChange={({ currentTarget }) => onLocal(currentTarget.value === 'true')}>
          <option value="false">{keyspace.reads} (default)</option>
          <option value="true">local copy, may be stale</option>
        </select>
      </label>
      <label class="field keys-prefix">
        Prefix
        <input
          class="mono"
          type="search"
          placeholder="All keys"
          autocapitalize="none"
          autocomplete="off"
          spellcheck={false}
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
      </label>
      <button class="button square" aria-label="Refresh" title="Refresh" onClick={onRefresh}>
        <Icon name="refresh" />
      </button>
    </div>
  );
}

interface Listing {
  readonly reading: Reading<Page>;
  /** The listed page; null unless the latest read has succeeded. */
  readonly page: Page | null;
  /** The number of keys with the prefix, if there are several pages. */
  readonly total: Reading<Count>;
  readonly cursor: string | null;
  readonly number: number;
  readonly refresh: () => void;
  readonly onPrevious: (() => void) | null;
  readonly onNext: (() => void) | null;
}

/** Loads a page of a listing. It does not follow the writes by itself, which would move the rows under the pointer. */
function useListing(source: Source, prefix: string): Listing {
  const range = `${source.keyspace.name} ${source.isLocal} ${prefix}`;
  const [paging, setPaging] = useState<{ readonly range: string; readonly cursors: readonly string[] }>({
    range,
    cursors: [],
  });
  const cursors = paging.range === range ? paging.cursors : [];
  const cursor = cursors.at(-1) ?? null;
  const reading = useReading(source, {
    id: `${cursor} ${prefix}`,
    read: () => listKeys(source, prefix, cursor),
    expiring: ({ items }) => items,
  });
  const page = reading.problem === null ? (reading.value ?? null) : null;
  const next = page?.nextCursor ?? null;
  const hasPages = next !== null || cursor !== null;
  const total = useReading(source, { id: hasPages ? prefix : null, read: () => countKeys(source, prefix) });
  return {
    reading,
    page,
    total,
    cursor,
    number: cursors.length + 1,
    refresh: () => void reading.refresh(),
    onPrevious: cursor === null ? null : () => setPaging({ range, cursors: cursors.slice(0, -1) }),
    onNext: next === null ? null : () => setPaging({ range, cursors: [...cursors, next] }),
  };
}

interface KeyListProps {
  readonly listing: Listing;
  readonly here: Parameters & { readonly prefix: string };
  readonly selected: string | null;
  readonly readable: readonly string[];
  readonly nowMs: number;
}

function KeyList({ here, listing, nowMs, readable, selected }: KeyListProps): JSX.Element {
  const { number, onNext, onPrevious, page, total } = listing;
  const { problem } = listing.reading;
  if (problem?.status === 403) {
    return (
      <Empty icon="lock" title="You may not list these keys">
        <p>
          {readable.length === 0 ? 'You have no role in this keyspace.' : 'You may read the keys with these prefixes:'}
        </p>
        <Prefixes prefixes={readable} here={here} />
      </Empty>
    );
  }
  if (problem !== null) {
    return (
      <Empty icon="alert" title="The keys cannot be listed">
        <p role="alert">{problem.message}</p>
        {problem.status === 503 && <p>Without a quorum, the local copy can still be read: choose it under Reads.</p>}
        <button class="button" onClick={listing.refresh}>
          Try again
        </button>
      </Empty>
    );
  }
  const hasPages = onNext !== null || onPrevious !== null;
  if (page?.items.length === 0 && !hasPages) {
    return (
      <Empty icon="key" title={here.prefix === '' ? 'This keyspace is empty' : 'No key has this prefix'}>
        <p>
          {here.prefix === ''
            ? 'Create a key with New key, the HTTP API or a Redis client.'
            : 'Prefixes are case-sensitive. Write other bytes as \\xHH.'}
        </p>
      </Empty>
    );
  }
  return (
    <>
      {page === null ? (
        <Loading label="Listing keys" />
      ) : (
        <KeyTable {...{ items: page.items, here, selected, nowMs }} />
      )}
      <Pager onNext={onNext} onPrevious={onPrevious}>
        {page !== null &&
          (hasPages
            ? `Page ${number}: ${formatCount(page.items.length)}${totalText(total)}`
            : plural(page.items.length, 'key'))}
      </Pager>
    </>
  );
}

/** The count is optional: the listing reports any problem. */
function totalText({ atMs, isOld, problem, value }: Reading<Count>): string {
  if (value === undefined || problem !== null) return '';
  const text = ` of ${value.complete ? '' : 'at least '}${plural(value.count, 'key')}`;
  return isOld ? `${text}, counted at ${formatTime(atMs)}` : text;
}

function KeyTable({
  here,
  items,
  nowMs,
  selected,
}: Pick<KeyListProps, 'here' | 'selected' | 'nowMs'> & { readonly items: readonly Item[] }): JSX.Element {
  const longer = items.flatMap(({ key }) => /^.+?[:/]/.exec(key.slice(here.prefix.length))?.[0] ?? []);
  return (
    <>
      <Prefixes
        prefixes={[...new Set(longer)].slice(0, SUGGESTIONS_MAX).map((part) => here.prefix + part)}
        here={here}
      />
      <table class="keys-table">
        <thead>
          <tr>
            <th>Key</th>
            <th>Value</th>
            <th class="number optional">Size</th>
            <th class="number optional">Revision</th>
            <th class="number">Expires in</th>
          </tr>
        </thead>
        <tbody>
          {items.map((item) => (
            <KeyRow key={item.key} {...{ item, here, selected, nowMs }} />
          ))}
        </tbody>
      </table>
    </>
  );
}

function KeyRow({
  here,
  item,
  nowMs,
  selected,
}: Pick<KeyListProps, 'here' | 'selected' | 'nowMs'> & { readonly item: Item }): JSX.Element {
  const { collection, expiresAtMs, key, lease, revision, value } = item;
  return (
    <tr class={key === selected ? 'selectable selected' : 'selectable'}>
      <th scope="row">
        <a
          class="row-link bytes"
          href={linkTo('keys', { ...here, key })}
          aria-current={key === selected}
          aria-label={key.trim() === '' ? 'A key of spaces' : undefined}
        >
          {key}
        </a>
      </th>
      {collection === null ? (
        <td class="bytes muted">
          {lease !== null && (
            <>
              <LeaseBadge item={item} />{' '}
            </>
          )}
          {preview(value)}
        </td>
      ) : (
        <td class="collection-cell">
          <Badge tone="neutral" icon="layers">
            {typeName(collection)}
          </Badge>{' '}
          <span class="muted">{lengthText(collection)}</span>
        </td>
      )}
      <td class="number optional">{collection === null ? formatBytes(value.length) : UNKNOWN}</td>
      <td class="number optional">{revision}</td>
      <td class="number">{lease === null ? timeLeftText(expiresAtMs, nowMs) : 'renewing'}</td>
    </tr>
  );
}

function Prefixes({
  here,
  prefixes,
}: {
  readonly prefixes: readonly string[];
  readonly here: Parameters;
}): JSX.Element | null {
  if (prefixes.length === 0) return null;
  return (
    <nav class="prefixes" aria-label="Prefixes">
      {prefixes.map((prefix) => (
        <a key={prefix} class="button" href={linkTo('keys', { ...here, prefix })}>
          <Icon name="folder" size={14} /> <span class="bytes">{prefix}</span>
        </a>
      ))}
    </nav>
  );
}

const CHANGE_ICONS = { put: 'plus', update: 'layers', delete: 'trash', expire: 'clock' } as const;

function Changes({ following: { changes, mode, problem } }: { readonly following: Following }): JSX.Element {
  const state =
    mode === 'connecting' ? (
      <Badge tone="neutral" icon="refresh">
        Connecting
      </Badge>
    ) : (
      <Badge tone="good" icon="activity">
        Following
      </Badge>
    );
  return (
    <Card title="Changes" actions={state} isFlush>
      {problem !== null && <Notice tone="warn" title={problem.message} />}
      {changes.length === 0 ? (
        <Empty icon="activity" title="No changes yet" />
      ) : (
        <Scroll label="List of changes">
          <ul class="feed">
            {changes.map((change) => (
              <li key={change.id} class={change.type === 'put' || change.type === 'update' ? 'info' : 'warn'}>
                <Icon name={CHANGE_ICONS[change.type]} />
                <div class="bytes">
                  {change.type} <b>{change.key}</b> <span class="muted">{change.preview}</span>
                </div>
                <time class="hint">{formatTime(change.atMs)}</time>
              </li>
            ))}
          </ul>
        </Scroll>
      )}
      {mode === 'compare' && (
        <p class="pager hint">
          This replica cannot watch the keyspace, so only the net changes of the listed page appear.
        </p>
      )}
    </Card>
  );
}
