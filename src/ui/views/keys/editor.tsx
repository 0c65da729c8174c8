import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { hasLeader } from '../../../base/engines.js';
import { Icon } from '../../components/icon.js';
import { Card, Empty, Loading, Notice } from '../../components/parts.js';
import { formatBytes, formatDuration } from '../../format.js';
import { Problem, toProblem } from '../../shell/http.js';
import { escape, parse, preview, toText, unescape, write, type Notation } from './bytes.js';
import { Elements, lengthText, summaryOf, typeName } from './elements.js';
import { BreakQuestion, leaseName } from './leases.js';
import { changeKey, Conflict, readKey, type Change, type Collection, type Item, type Source } from './requests.js';

export interface KeyEditorProps {
  readonly source: Source;
  /** The key; null for a new one, which begins with `prefix`. */
  readonly name: string | null;
  readonly prefix: string;
  /** The prefixes that the viewer may write. */
  readonly writable: readonly string[];
  /** The cluster time. */
  readonly nowMs: number;
  /** The key in the listing. When it changes, an editor without edits reads the key again. */
  readonly listed: Item | undefined;
  /** The message about the last write of this key. */
  readonly success: string | null;
  /** Reports a write, or with a null message that the editor was closed. `key` is the one to show next. */
  readonly onDone: (message: string | null, key: string | null) => void;
}

/** The viewer's edits. A null field is untouched, so that the stored bytes or expiry stay exactly as they are. */
interface Draft {
  readonly text: string | null;
  readonly notation: Notation | null;
  readonly ttl: string | null;
}

const UNTOUCHED: Draft = { text: null, notation: null, ttl: null };
const LEADERLESS_CHECK = 'Without a leader, the check for other changes covers only writes that reached this replica.';
const NOTATIONS = { text: 'Text', escaped: 'Escaped', hex: 'Hex' } as const;

/** Shows and edits one key. A write is conditional on the state that the editor has read. */
export function KeyEditor(props: KeyEditorProps): JSX.Element {
  const { listed, name, onDone, source } = props;
  // A merged key can change without a new version, so without a leader every listing reads it again.
  const listedState = hasLeader(source.keyspace) ? listed?.state : listed;
  const [base, setBase] = useState<Item | Problem | null | undefined>(name === null ? null : undefined);
  const [draft, setDraft] = useState(UNTOUCHED);
  const isEdited = useRef(false);
  isEdited.current = draft.text !== null || draft.ttl !== null;
  const frame = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => (frame.current?.querySelector<HTMLElement>('input') ?? frame.current)?.focus(), []);
  const [writes, setWrites] = useState(0);
  useEffect(() => {
    if (name === null) return undefined;
    let isCurrent = true;
    const show = (result: Item | Problem | null): void => {
      if (isCurrent && !isEdited.current) setBase(result);
    };
    readKey(source, name).then(show, (error: unknown) => show(toProblem(error)));
    return () => void (isCurrent = false);
  }, [listedState, source.isLocal, writes]);
  const onWritten = (message: string, key: string | null, written: Item | null): void => {
    setDraft({ ...UNTOUCHED, notation: draft.notation });
    if (written === null) setWrites(writes + 1);
    else setBase(written);
    onDone(message, key);
  };
  const close = (
    <button class="button square quiet" aria-label="Close" onClick={() => onDone(null, null)}>
      <Icon name="x" />
    </button>
  );
  return (
    <div ref={frame} tabIndex={-1} class="key-editor">
      <Card title={name === null ? 'New key' : 'Key'} actions={close}>
        {base === undefined && <Loading label="Reading the key" />}
        {base instanceof Problem && (
          <Empty icon={base.status === 403 ? 'lock' : 'alert'} title="The key cannot be read">
            <p role="alert">{base.message}</p>
          </Empty>
        )}
        {base !== undefined &&
          !(base instanceof Problem) &&
          // A draft that is kept after a conflict stays editable, and saving it replaces the collection.
          (base?.collection && !isEdited.current ? (
            <CollectionView {...{ ...props, base, setBase }} collection={base.collection} />
          ) : (
            <KeyForm {...{ ...props, base, draft, setBase, setDraft, onWritten }} />
          ))}
      </Card>
    </div>
  );
}

interface CollectionViewProps extends KeyEditorProps {
  readonly base: Item;
  readonly collection: Collection;
  readonly setBase: (base: Item | null) => void;
}

/** Shows a collection, which the page can delete but not edit. */
function CollectionView(props: CollectionViewProps): JSX.Element {
  const { base, collection, nowMs, onDone, setBase, source, writable } = props;
  const { expiresAtMs, key } = base;
  const [failure, setFailure] = useState<Conflict | Problem | null>(null);
  const remove = (): void =>
    void changeKey(source.keyspace, key, base, null).then(
      () => onDone(`Deleted ${key}`, null),
      (error: unknown) => {
        setFailure(error instanceof Conflict ? error : toProblem(error));
        if (error instanceof Conflict) setBase(error.current);
      },
    );
  const leftMs = expiresAtMs === null ? null : Math.max(0, expiresAtMs - nowMs);
  return (
    <div class="stack">
      <KeyFacts name={key} item={base} leftMs={leftMs} hasVersions={!hasLeader(source.keyspace)} />
      <Elements key={collection.type} source={source} name={key} type={collection.type} item={base} nowMs={nowMs} />
      {failure instanceof Conflict && (
        <Notice tone="warn" title="The key was changed meanwhile">
          Nothing was deleted.
        </Notice>
      )}
      {failure instanceof Problem && <FailureNotice problem={failure} />}
      {writable.some((prefix) => key.startsWith(prefix)) && <DeleteButtons onDelete={remove} />}
    </div>
  );
}

interface KeyFormProps extends KeyEditorProps {
  readonly base: Item | null;
  readonly draft: Draft;
  readonly setBase: (base: Item | null) => void;
  readonly setDraft: (draft: Draft) => void;
  /** Reports a write, with the key's state after it if that could be read. */
  readonly onWritten: (message: string, key: string | null, written: Item | null) => void;
}

/** The notation, text and bytes of the value in the editor. The bytes are null while the text is invalid. */
function valueOf(base: Item | null, draft: Draft): { notation: Notation; text: string; bytes: Uint8Array | null } {
  const stored = base?.value ?? new Uint8Array();
  if (draft.text !== null) {
    const notation = draft.notation ?? 'text';
    return { notation, text: draft.text, bytes: parse(draft.text, notation) };
  }
  const wanted = draft.notation ?? 'text';
  const text = write(stored, wanted);
  return { notation: text === null ? 'escaped' : wanted, text: text ?? escape(stored), bytes: stored };
}

/** Builds the put that the form describes. Throws a Problem for invalid input. */
function putOf({ base, draft, nowMs }: KeyFormProps): Change {
  const { bytes } = valueOf(base, draft);
  if (bytes === null) throw new Problem(400, 'bad_request', 'The value is not hex: write two digits for each byte');
  if (draft.ttl === null) {
    const expiresAtMs = base?.expiresAtMs ?? null;
    return { value: bytes, ttlMs: expiresAtMs === null ? null : Math.max(1, expiresAtMs - nowMs) };
  }
  if (draft.ttl.trim() === '') return { value: bytes, ttlMs: null };
  const ttlMs = Math.round(1000 * Number(draft.ttl));
  if (Number.isSafeInteger(ttlMs) && ttlMs >= 1) return { value: bytes, ttlMs };
  throw new Problem(400, 'bad_request', 'The time to live is a positive number of seconds, or empty for none');
}

/** The form's key with its present expiry, which the owner of a lease has moved since the editor read it. */
async function withPresentExpiry({ base, source }: KeyFormProps): Promise<Item | null> {
  if (base === null || base.lease === null) return base;
  const present = await readKey({ ...source, isLocal: false }, base.key);
  return present?.state === base.state ? present : base;
}

function KeyForm(props: KeyFormProps): JSX.Element {
  const { base, draft, name, nowMs, setDraft, source, success, writable } = props;
  const [typedKey, setTypedKey] = useState(props.prefix);
  const [failure, setFailure] = useState<Conflict | Problem | null>(null);
  const [isBusy, setBusy] = useState(false);
  const [asked, setAsked] = useState<{ readonly item: Item; readonly isDelete: boolean } | null>(null);
  const key = escape(unescape(name ?? typedKey));
  const mayWrite = name === null || writable.some((prefix) => key.startsWith(prefix));
  const submit = async (isDelete: boolean): Promise<void> => {
    if (isBusy) return;
    setBusy(true);
    setAsked(null);
    try {
      await changeKey(
        source.keyspace,
        key,
        base,
        isDelete ? null : putOf({ ...props, base: await withPresentExpiry(props) }),
      );
      const written = isDelete ? null : await readKey({ ...source, isLocal: false }, key).catch(() => null);
      setFailure(null);
      props.onWritten(isDelete ? `Deleted ${key}` : 'Saved', isDelete ? null : key, written);
    } catch (error) {
      setFailure(error instanceof Conflict ? error : toProblem(error));
    }
    setBusy(false);
  };
  const lease = base !== null && base.lease !== null ? base : null;
  const ask = (isDelete: boolean): void =>
    lease === null ? void submit(isDelete) : setAsked({ item: lease, isDelete });
  const resolve = (current: Item | null, keepsEdits: boolean): void => {
    const { notation, text } = valueOf(base, draft);
    // An untouched value follows the other writer's, unless the key was deleted and only this copy is left.
    const kept = current === null ? { ...draft, notation, text } : draft;
    setDraft(keepsEdits ? kept : UNTOUCHED);
    props.setBase(current);
    setFailure(null);
  };
  const rename = (typed: string): void => {
    setTypedKey(typed);
    // A conflict, and the state read for it, belong to the previous name.
    props.setBase(null);
    setFailure(null);
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    if (mayWrite) ask(false);
  };
  const leftMs = typeof base?.expiresAtMs === 'number' ? Math.max(0, base.expiresAtMs - nowMs) : null;
  const isEdited = draft.text !== null || draft.ttl !== null;
  return (
    <form class="stack" onSubmit={onSubmit}>
      {name === null && <NewKeyField value={typedKey} onInput={rename} />}
      {name !== null && <KeyFacts name={key} item={base} leftMs={leftMs} hasVersions={!hasLeader(source.keyspace)} />}
      {base !== null && base.siblings.length > 1 && (
        <Siblings item={base} onChoose={(value) => setDraft({ ...draft, ...textOf(value) })} />
      )}
      <ValueField base={base} draft={draft} isReadOnly={!mayWrite} setDraft={setDraft} />
      <ExpiryField draft={draft} expires={leftMs !== null} isReadOnly={!mayWrite} setDraft={setDraft} />
      {failure instanceof Conflict && (
        <ConflictNotice current={failure.current} isNew={base === null} onResolve={resolve} />
      )}
      {failure instanceof Problem && <FailureNotice problem={failure} />}
      {failure === null && success !== null && !isEdited && <Notice tone="good" title={success} />}
      {!mayWrite && <Notice tone="info" title="You may read this key, but not change it" />}
      {asked !== null && asked.item === base && (
        <BreakQuestion {...asked} onCancel={() => setAsked(null)} onConfirm={() => void submit(asked.isDelete)} />
      )}
      {mayWrite && <Actions item={base} isBusy={isBusy} onDelete={() => ask(true)} />}
      {mayWrite && !hasLeader(source.keyspace) && <p class="hint">{LEADERLESS_CHECK}</p>}
    </form>
  );
}

function textOf(value: Uint8Array): Pick<Draft, 'notation' | 'text'> {
  const text = toText(value);
  return text === null ? { notation: 'escaped', text: escape(value) } : { notation: 'text', text };
}

function NewKeyField(props: { readonly value: string; readonly onInput: (value: string) => void }): JSX.Element {
  return (
    <label class="field">
      Key
      <input
        class="mono"
        required
        autocapitalize="none"
        autocomplete="off"
        spellcheck={false}
        value={props.value}
        onInput={({ currentTarget }) => props.onInput(currentTarget.value)}
      />
    </label>
  );
}

interface KeyFactsProps {
  readonly name: string;
  readonly item: Item | null;
  readonly leftMs: number | null;
  readonly hasVersions: boolean;
}

function KeyFacts({ hasVersions, item, leftMs, name }: KeyFactsProps): JSX.Element {
  return (
    <>
      <h3 class="key-name">{name.trim() === '' ? `"${name}"` : name}</h3>
      {item === null ? (
        <Notice tone="info" title="This key does not exist">
          Saving creates it.
        </Notice>
      ) : (
        <dl class="facts">
          {[
            [hasVersions ? 'Version' : 'Revision', item.state],
            ...(item.collection === null
              ? [['Size', formatBytes(item.value.length)]]
              : [
                  ['Type', typeName(item.collection)],
                  ['Length', lengthText(item.collection)],
                ]),
            ...(item.lease === null
              ? [['Expires', leftMs === null ? 'never' : `in ${formatDuration(leftMs)}`]]
              : [
                  ['Type', leaseName(item)],
                  ['Expires', 'if not renewed'],
                ]),
          ].map(([label, value]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      )}
    </>
  );
}

function ValueField({
  base,
  draft,
  isReadOnly,
  setDraft,
}: Pick<KeyFormProps, 'base' | 'draft' | 'setDraft'> & { readonly isReadOnly: boolean }): JSX.Element {
  const { bytes, notation, text } = useMemo(() => valueOf(base, draft), [base, draft]);
  const isText = useMemo(() => bytes !== null && toText(bytes) !== null, [bytes]);
  const convert = (to: Notation): void =>
    setDraft({ ...draft, notation: to, text: draft.text === null || bytes === null ? null : write(bytes, to) });
  return (
    <div class="field">
      <div class="row spread">
        <label for="key-value">Value</label>
        <div class="segmented" role="group" aria-label="Notation">
          {(['text', 'escaped', 'hex'] as const).map((each) => (
            <button
              key={each}
              type="button"
              aria-pressed={each === notation}
              disabled={each !== notation && (bytes === null || (each === 'text' && !isText))}
              onClick={() => each !== notation && convert(each)}
            >
              {NOTATIONS[each]}
            </button>
          ))}
        </div>
      </div>
      <textarea
        id="key-value"
        class="mono"
        rows={6}
        spellcheck={false}
        autocapitalize="none"
        readOnly={isReadOnly}
        aria-invalid={bytes === null}
        value={text}
        onInput={({ currentTarget }) => setDraft({ ...draft, notation, text: currentTarget.value })}
      />
      {notation === 'escaped' && <span class="hint">{'\\xHH is any byte, and \\\\ is a backslash.'}</span>}
    </div>
  );
}

interface ExpiryFieldProps extends Pick<KeyFormProps, 'draft' | 'setDraft'> {
  /** Whether the stored value has a time to live. */
  readonly expires: boolean;
  readonly isReadOnly: boolean;
}

function ExpiryField({ draft, expires, isReadOnly, setDraft }: ExpiryFieldProps): JSX.Element {
  return (
    <>
      <label class="field">
        Time to live in seconds
        <input
          inputMode="decimal"
          placeholder={expires && draft.ttl === null ? 'Unchanged' : 'Never expires'}
          readOnly={isReadOnly}
          value={draft.ttl ?? ''}
          onInput={({ currentTarget: { value } }) => setDraft({ ...draft, ttl: value === '' ? null : value })}
        />
      </label>
      {!isReadOnly && expires && (
        <label class="inline-field">
          <input
            type="checkbox"
            checked={draft.ttl === ''}
            onChange={() => setDraft({ ...draft, ttl: draft.ttl === '' ? null : '' })}
          />
          Remove the time to live
        </label>
      )}
    </>
  );
}

function Siblings({
  item,
  onChoose,
}: {
  readonly item: Item;
  readonly onChoose: (value: Uint8Array) => void;
}): JSX.Element {
  return (
    <Notice tone="info" title={`${item.siblings.length} concurrent values`}>
      Saving replaces all of them.
      <ul class="siblings" aria-label="Siblings">
        {item.siblings.map(({ origin, value }, at) => (
          <li key={at}>
            <span class="bytes">{preview(value)}</span>
            <span class="hint">from {origin.split('~', 1)[0]}</span>
            <button type="button" class="button" aria-label={`Use value ${at + 1}`} onClick={() => onChoose(value)}>
              Use
            </button>
          </li>
        ))}
      </ul>
    </Notice>
  );
}

interface ConflictNoticeProps {
  readonly current: Item | null;
  readonly isNew: boolean;
  readonly onResolve: (current: Item | null, keepsEdits: boolean) => void;
}

function ConflictNotice({ current, isNew, onResolve }: ConflictNoticeProps): JSX.Element {
  const title =
    current === null
      ? 'The key was deleted meanwhile'
      : isNew
        ? 'The key exists already'
        : 'The key was changed meanwhile';
  return (
    <Notice tone="warn" title={title}>
      Nothing was written.
      {current !== null && <p class="bytes">Now: {summaryOf(current)}</p>}
      <div class="row">
        <button type="button" class="button" onClick={() => onResolve(current, false)}>
          Discard my edits
        </button>
        <button type="button" class="button" onClick={() => onResolve(current, true)}>
          Keep my edits
        </button>
      </div>
    </Notice>
  );
}

function FailureNotice({ problem }: { readonly problem: Problem }): JSX.Element {
  const isUnknown = ['outcome_unknown', 'cannot_connect', 'storage_failed', 'unexpected_response'].includes(
    problem.code,
  );
  return (
    <Notice tone="bad" title={isUnknown ? 'The write may or may not have taken effect' : 'Nothing was written'}>
      {problem.message}
    </Notice>
  );
}

function Actions({
  isBusy,
  item,
  onDelete,
}: {
  readonly item: Item | null;
  readonly isBusy: boolean;
  readonly onDelete: () => void;
}): JSX.Element {
  return (
    <div class="row spread">
      <button class="button primary" aria-busy={isBusy}>
        Save
      </button>
      {item?.lease === null && <DeleteButtons onDelete={onDelete} />}
      {item !== null && item.lease !== null && (
        <button type="button" class="button danger" onClick={onDelete}>
          <Icon name="trash" /> Delete
        </button>
      )}
    </div>
  );
}

function DeleteButtons({ onDelete }: { readonly onDelete: () => void }): JSX.Element {
  const [isConfirming, setConfirming] = useState(false);
  const confirm = (): void => {
    setConfirming(false);
    onDelete();
  };
  return (
    <span class="row">
      <button
        type="button"
        class={isConfirming ? 'button' : 'button danger'}
        onClick={() => setConfirming(!isConfirming)}
      >
        {!isConfirming && <Icon name="trash" />} {isConfirming ? 'Cancel' : 'Delete'}
      </button>
      {isConfirming && (
        <button type="button" class="button danger" onClick={confirm}>
          <Icon name="trash" /> Delete for good
        </button>
      )}
    </span>
  );
}
