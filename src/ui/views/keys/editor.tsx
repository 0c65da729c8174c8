import type { JSX } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { hasLeader } from '../../../base/engines.js';
import { Icon } from '../../components/icon.js';
import { Card, Empty, Loading, Notice } from '../../components/parts.js';
import { formatBytes, formatDuration, formatTime } from '../../format.js';
import { isUnknown, Problem, toProblem } from '../../shell/http.js';
import { escape, parse, preview, toText, unescape, write, type Notation } from './bytes.js';
import { storeDraft, useDraft, type Draft, type Place } from './drafts.js';
import { Elements, lengthText, summaryOf, typeName } from './elements.js';
import { BreakQuestion, leaseName } from './leases.js';
import { FOLLOWED_BYTES_MAX, OldBadge, useReading, type Reading } from './reading.js';
import {
  changeKey,
  Conflict,
  isSameBytes,
  isSameItem,
  readKey,
  type Change,
  type Item,
  type Source,
} from './requests.js';

/** A write of the viewer. `value` is null for a delete. */
export interface Written {
  readonly key: string;
  readonly value: Uint8Array | null;
}

export interface KeyEditorProps {
  readonly source: Source;
  readonly place: Place;
  /** The beginning of a new key. */
  readonly prefix: string;
  /** The prefixes that the viewer may write. */
  readonly writable: readonly string[];
  /** The value that the viewer has last saved in this key. */
  readonly saved: Uint8Array | null;
  /** Reports a write, or with null that the editor was closed. */
  readonly onDone: (written: Written | null) => void;
}

const LEADERLESS_CHECK = 'Without a leader, the check for other changes covers only writes that reached this replica.';
const NOTATIONS = { text: 'Text', escaped: 'Escaped', hex: 'Hex' } as const;

/** Shows and edits one key. A write is conditional on the state that the viewer saw when beginning it. */
export function KeyEditor(props: KeyEditorProps): JSX.Element {
  const { onDone, place, source } = props;
  const { name } = place;
  const draft = useDraft(place);
  const reading = useReading(source, {
    id: name,
    read: () => readKey(source, name ?? ''),
    follows: (item) => (item?.value.length ?? 0) <= FOLLOWED_BYTES_MAX,
    expiring: (item) => (item === null ? [] : [item]),
  });
  const { problem, value } = reading;
  const frame = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => (frame.current?.querySelector<HTMLElement>('input') ?? frame.current)?.focus(), []);
  const actions = (
    <>
      <OldBadge reading={reading} />
      <button class="button square quiet" aria-label="Close" onClick={() => onDone(null)}>
        <Icon name="x" />
      </button>
    </>
  );
  const hasForm = name === null || value !== undefined || draft !== null;
  return (
    <div ref={frame} tabIndex={-1} class="key-editor">
      <Card title={name === null ? 'New key' : 'Key'} actions={actions}>
        {hasForm && <KeyForm {...{ ...props, draft, reading }} />}
        {!hasForm && problem === null && <Loading label="Reading the key" />}
        {!hasForm && problem !== null && (
          <Empty icon={problem.status === 403 ? 'lock' : 'alert'} title="The key cannot be read">
            <p role="alert">{problem.message}</p>
          </Empty>
        )}
      </Card>
    </div>
  );
}

interface KeyFormProps extends KeyEditorProps {
  readonly draft: Draft | null;
  readonly reading: Reading<Item | null>;
}

interface ShownValue {
  readonly notation: Notation;
  readonly text: string;
  /** Null while the text is invalid. */
  readonly bytes: Uint8Array | null;
}

function valueOf({ base, value }: Pick<Draft, 'base' | 'value'>, wanted: Notation): ShownValue {
  if (value !== null) return { ...value, bytes: parse(value.text, value.notation) };
  const stored = base?.value ?? new Uint8Array();
  const text = write(stored, wanted);
  return { notation: text === null ? 'escaped' : wanted, text: text ?? escape(stored), bytes: stored };
}

/** Builds the put that a draft describes. Throws a Problem for invalid input. */
function putOf(draft: Draft): Change {
  const { needsTtl, ttl } = draft;
  const { bytes } = valueOf(draft, 'text');
  if (bytes === null) throw new Problem(400, 'bad_request', 'The value is not hex: write two digits for each byte');
  if (ttl === null && needsTtl)
    throw new Problem(400, 'bad_request', 'The key had a time to live: enter a new one, or remove it');
  if (ttl === null) return { value: bytes, ttlMs: 'unchanged' };
  if (ttl.trim() === '') return { value: bytes, ttlMs: null };
  const ttlMs = Math.round(1000 * Number(ttl));
  if (Number.isSafeInteger(ttlMs) && ttlMs >= 1) return { value: bytes, ttlMs };
  throw new Problem(400, 'bad_request', 'The time to live is a positive number of seconds, or empty for none');
}

function hasExpiry(item: Item | null): boolean {
  return item !== null && item.expiresAtMs !== null;
}

/** Bases a draft on the key's present state. */
function rebased(draft: Draft, present: Item | null): Draft {
  // An untouched value follows the other writer's, unless that is no string, and only this copy is left.
  const isString = present !== null && present.collection === null;
  const value = draft.value ?? (isString ? null : textOf(draft.base?.value ?? new Uint8Array()));
  return { ...draft, base: present, value, needsTtl: present === null && (draft.needsTtl || hasExpiry(draft.base)) };
}

/** A write that awaits the viewer's confirmation, with the state that the viewer saw when asking for it. */
interface Question {
  readonly base: Item;
  readonly isDelete: boolean;
}

interface Writing {
  readonly isBusy: boolean;
  readonly failure: Conflict | Problem | null;
  readonly forget: () => void;
  /** Saves a draft, or with `isDelete` deletes the key, if the key is still in the state of the draft's base. */
  readonly submit: (draft: Draft, isDelete: boolean) => Promise<void>;
}

function useWriting({ onDone, place, reading, source }: KeyFormProps, key: string): Writing {
  const [failure, setFailure] = useState<Writing['failure']>(null);
  const [isBusy, setBusy] = useState(false);
  const submit = async (draft: Draft, isDelete: boolean): Promise<void> => {
    if (isBusy) return;
    setBusy(true);
    try {
      const change = isDelete ? null : putOf(draft);
      await changeKey(source.keyspace, key, draft.base, change);
      if (!isDelete) await reading.refresh();
      setFailure(null);
      storeDraft(place, null);
      onDone({ key, value: change?.value ?? null });
    } catch (error) {
      if (error instanceof Conflict) await reading.refresh();
      setFailure(error instanceof Conflict ? error : toProblem(error));
    }
    setBusy(false);
  };
  return { isBusy, failure, forget: () => setFailure(null), submit };
}

interface Shown {
  /** The key's latest known state. */
  readonly present: Item | null;
  /** The key when it last existed. */
  readonly lastSeen: Item | null;
  /** The viewer's draft, or else an untouched one of the present state. */
  readonly draft: Draft;
}

function useShown({ draft, place: { name }, reading }: KeyFormProps, failure: Writing['failure']): Shown {
  // A new key is read only by a write that finds it taken.
  const known = name === null && failure instanceof Conflict ? failure.current : reading.value;
  const present = known === undefined ? (draft?.base ?? null) : known;
  const lastSeen = useRef(present);
  lastSeen.current = present ?? lastSeen.current;
  // A key that vanishes while it is open must not return without an expiry unawares.
  const needsTtl = name !== null && present === null && hasExpiry(lastSeen.current);
  const untouched = { base: present, value: null, ttl: null, needsTtl, newName: null };
  return { present, lastSeen: lastSeen.current, draft: draft ?? untouched };
}

function KeyForm(props: KeyFormProps): JSX.Element {
  const { place, reading, source, writable } = props;
  const [question, setQuestion] = useState<Question | null>(null);
  const typedKey = props.draft?.newName ?? props.prefix;
  const key = escape(unescape(place.name ?? typedKey));
  const { failure, forget, isBusy, submit } = useWriting(props, key);
  const { draft, lastSeen, present } = useShown(props, failure);
  const edit = (changes: Partial<Draft>): void => storeDraft(place, { ...draft, ...changes });
  const isEdited = props.draft !== null;
  const isOvertaken = !isBusy && !isSameItem(draft.base, present);
  const mayWrite = place.name === null || writable.some((prefix) => key.startsWith(prefix));
  // A draft that is kept after a conflict stays editable, and saving it replaces the collection.
  const collection = isEdited ? null : (present?.collection ?? null);
  const ask = (isDelete: boolean): void => {
    const { base } = draft;
    if (base !== null && (isDelete || base.lease !== null)) setQuestion({ base, isDelete });
    else void submit(draft, isDelete);
  };
  const confirm = ({ base, isDelete }: Question): void => {
    setQuestion(null);
    void submit({ ...draft, base }, isDelete);
  };
  const resolve = (keepsEdits: boolean): void => {
    storeDraft(place, keepsEdits ? rebased(draft, present) : null);
    setQuestion(null);
    forget();
  };
  const rename = (newName: string): void => {
    // A conflict, and the state read for it, belong to the previous name.
    edit({ newName, base: null });
    forget();
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    if (mayWrite && collection === null) ask(false);
  };
  const fields = { draft, edit, isReadOnly: !mayWrite || isBusy };
  return (
    <form class="stack" onSubmit={onSubmit}>
      {place.name === null ? (
        <NewKeyField value={typedKey} onInput={rename} />
      ) : (
        <KeyFacts {...{ reading, source, lastSeen }} name={key} />
      )}
      {collection !== null && <Elements key={collection.type} source={source} name={key} type={collection.type} />}
      {draft.base !== null && draft.base.siblings.length > 1 && (
        <Siblings item={draft.base} onChoose={(value) => edit({ value: textOf(value) })} />
      )}
      {collection === null && <ValueField {...fields} />}
      {collection === null && <ExpiryField {...fields} />}
      {isOvertaken && <ConflictNotice {...{ base: draft.base, present, failure }} onResolve={resolve} />}
      {!isBusy && failure !== null && (failure instanceof Problem || !isOvertaken) && (
        <FailureNotice failure={failure} />
      )}
      {failure === null && !isEdited && <SavedNotice saved={props.saved} reading={reading} />}
      {!mayWrite && reading.problem === null && <Notice tone="info" title="You may read this key, but not change it" />}
      {mayWrite && (
        <Actions
          {...{ isBusy, question }}
          maySave={collection === null}
          mayDelete={draft.base !== null}
          onDelete={() => ask(true)}
          onCancel={() => setQuestion(null)}
          onConfirm={confirm}
        />
      )}
      {mayWrite && !hasLeader(source.keyspace) && <p class="hint">{LEADERLESS_CHECK}</p>}
    </form>
  );
}

function SavedNotice({
  reading: { problem, value },
  saved,
}: Pick<KeyFormProps, 'reading' | 'saved'>): JSX.Element | null {
  if (saved === null) return null;
  const isReplaced = problem === null && value !== undefined && (value === null || !isSameBytes(value.value, saved));
  return isReplaced ? (
    <Notice tone="info" title="The key has changed since you saved it" />
  ) : (
    <Notice tone="good" title="Saved" />
  );
}

function textOf(value: Uint8Array): NonNullable<Draft['value']> {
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

interface KeyFactsProps extends Pick<KeyFormProps, 'reading' | 'source'> {
  readonly name: string;
  /** The key when it last existed. */
  readonly lastSeen: Item | null;
}

/** Describes a key that existed as `item`, and does not any more. */
function goneText(item: Item): string {
  return hasExpiry(item) ? 'The key has expired, or was deleted' : 'The key was deleted meanwhile';
}

function KeyFacts({ lastSeen, name, reading, source }: KeyFactsProps): JSX.Element {
  const { atMs, problem, value: item } = reading;
  const hasVersions = !hasLeader(source.keyspace);
  return (
    <>
      <h3 class="key-name">{name.trim() === '' ? `"${name}"` : name}</h3>
      {problem !== null && (
        <Notice tone="warn" title="The key cannot be read">
          {problem.message}
          {item !== undefined && <p>This is its state of {formatTime(atMs)}.</p>}
        </Notice>
      )}
      {item === null && (
        <Notice tone="info" title={lastSeen === null ? 'This key does not exist' : goneText(lastSeen)}>
          Saving creates it.
        </Notice>
      )}
      {item !== null && item !== undefined && (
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
              ? [
                  [
                    'Expires',
                    item.expiresAtMs === null ? 'never' : `in ${formatDuration(item.expiresAtMs - source.nowMs)}`,
                  ],
                ]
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

interface FieldProps {
  readonly draft: Draft;
  readonly edit: (changes: Partial<Draft>) => void;
  readonly isReadOnly: boolean;
}

function ValueField({ draft, edit, isReadOnly }: FieldProps): JSX.Element {
  const [wanted, setWanted] = useState<Notation>('text');
  const { bytes, notation, text } = useMemo(() => valueOf(draft, wanted), [draft.base, draft.value, wanted]);
  const isText = useMemo(() => bytes !== null && toText(bytes) !== null, [bytes]);
  const convert = (to: Notation): void => {
    setWanted(to);
    const converted = draft.value === null || bytes === null ? null : write(bytes, to);
    if (converted !== null) edit({ value: { notation: to, text: converted } });
  };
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
        onInput={({ currentTarget }) => edit({ value: { notation, text: currentTarget.value } })}
      />
      {notation === 'escaped' && <span class="hint">{'\\xHH is any byte, and \\\\ is a backslash.'}</span>}
    </div>
  );
}

function ExpiryField({ draft, edit, isReadOnly }: FieldProps): JSX.Element {
  const expires = draft.needsTtl || hasExpiry(draft.base);
  const untouched = draft.needsTtl ? 'Enter a new one' : 'Unchanged';
  return (
    <>
      <label class="field">
        Time to live in seconds
        <input
          inputMode="decimal"
          placeholder={expires && draft.ttl === null ? untouched : 'Never expires'}
          readOnly={isReadOnly}
          value={draft.ttl ?? ''}
          onInput={({ currentTarget: { value } }) => edit({ ttl: value === '' ? null : value })}
        />
      </label>
      {expires && (
        <label class="inline-field">
          <input
            type="checkbox"
            disabled={isReadOnly}
            checked={draft.ttl === ''}
            onChange={() => edit({ ttl: draft.ttl === '' ? null : '' })}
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
  readonly base: Item | null;
  readonly present: Item | null;
  readonly failure: Writing['failure'];
  readonly onResolve: (keepsEdits: boolean) => void;
}

function ConflictNotice({ base, failure, onResolve, present }: ConflictNoticeProps): JSX.Element {
  const text = useMemo(() => present && textOf(present.value).text, [present]);
  const title =
    base === null
      ? 'The key exists already'
      : present === null
        ? 'Your edits are of a key that is gone'
        : 'The key was changed meanwhile';
  return (
    <Notice tone="warn" title={title}>
      {failure instanceof Conflict && <p>Nothing was written.</p>}
      {present?.collection && <p class="bytes">Now: {summaryOf(present)}</p>}
      {present?.collection === null && (
        <label class="field">
          Present value
          <textarea class="mono" rows={6} readOnly value={text ?? ''} />
        </label>
      )}
      <div class="row">
        <button type="button" class="button" onClick={() => onResolve(false)}>
          Discard my edits
        </button>
        <button type="button" class="button" onClick={() => onResolve(true)}>
          Keep my edits
        </button>
      </div>
    </Notice>
  );
}

function FailureNotice({ failure }: { readonly failure: Conflict | Problem }): JSX.Element {
  if (failure instanceof Conflict) {
    return (
      <Notice tone="warn" title="The key was changed meanwhile">
        Nothing was written or deleted.
      </Notice>
    );
  }
  return (
    <Notice
      tone="bad"
      title={isUnknown(failure) ? 'The write may or may not have taken effect' : 'Nothing was written'}
    >
      {failure.message}
    </Notice>
  );
}

interface ActionsProps {
  readonly isBusy: boolean;
  readonly maySave: boolean;
  readonly mayDelete: boolean;
  readonly question: Question | null;
  readonly onDelete: () => void;
  readonly onCancel: () => void;
  readonly onConfirm: (question: Question) => void;
}

function Actions({ isBusy, mayDelete, maySave, onCancel, onConfirm, onDelete, question }: ActionsProps): JSX.Element {
  const isConfirming = question !== null && question.base.lease === null;
  return (
    <>
      {question !== null && !isConfirming && (
        <BreakQuestion
          item={question.base}
          isDelete={question.isDelete}
          onCancel={onCancel}
          onConfirm={() => onConfirm(question)}
        />
      )}
      <div class="row spread">
        {maySave && (
          <button class="button primary" aria-busy={isBusy}>
            Save
          </button>
        )}
        {(mayDelete || isConfirming) && (
          <span class="row">
            <button
              type="button"
              class={isConfirming ? 'button' : 'button danger'}
              onClick={isConfirming ? onCancel : onDelete}
            >
              {!isConfirming && <Icon name="trash" />} {isConfirming ? 'Cancel' : 'Delete'}
            </button>
            {isConfirming && (
              <button type="button" class="button danger" onClick={() => onConfirm(question)}>
                <Icon name="trash" /> Delete for good
              </button>
            )}
          </span>
        )}
      </div>
    </>
  );
}
