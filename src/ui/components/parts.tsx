/** The small components that all views share. Their styles are in styles/parts.css. */
import type { ComponentChildren, JSX, RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { formatCount } from '../format.js';
import { Icon, type IconName } from './icon.js';

/** The meaning of a state. Each tone has a colour and an icon, so that colour is never the only signal. */
export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'neutral';

export const TONE_ICONS: Readonly<Record<Tone, IconName>> = {
  good: 'check-circle',
  warn: 'alert',
  bad: 'x-circle',
  info: 'info',
  neutral: 'question',
};

interface Parent {
  readonly children?: ComponentChildren;
}

/** The heading of a view, with its controls as children. */
export function PageHeader(props: Parent & { readonly title: string; readonly subtitle?: string }): JSX.Element {
  return (
    <div class="page-header">
      <div>
        <h1>{props.title}</h1>
        {props.subtitle !== undefined && <p class="muted">{props.subtitle}</p>}
      </div>
      {props.children !== undefined && <div class="row">{props.children}</div>}
    </div>
  );
}

export interface CardProps extends Parent {
  readonly title: string;
  /** Controls or a summary, shown beside the title. */
  readonly actions?: ComponentChildren;
  /** Removes the padding, for a table or a list. */
  readonly isFlush?: boolean;
  readonly class?: string;
}

/** A titled section, which is a landmark named by its title. */
export function Card({ actions, children, isFlush, title, ...rest }: CardProps): JSX.Element {
  return (
    <section class={`card ${rest.class ?? ''}`} aria-label={title}>
      <div class="card-header">
        <h2>{title}</h2>
        {actions !== undefined && <div class="row">{actions}</div>}
      </div>
      <div class={isFlush === true ? 'card-body flush' : 'card-body'}>{children}</div>
    </section>
  );
}

export function Badge({
  children,
  icon,
  tone,
}: Parent & { readonly tone: Tone; readonly icon?: IconName }): JSX.Element {
  return (
    <span class={`badge ${tone}`}>
      <Icon name={icon ?? TONE_ICONS[tone]} size={14} />
      {children}
    </span>
  );
}

/** A message with a title. Screen readers announce it when it appears. */
export function Notice({
  children,
  title,
  tone,
}: Parent & { readonly tone: Tone; readonly title: string }): JSX.Element {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' || tone === 'warn' ? 'alert' : 'status'}>
      <Icon name={TONE_ICONS[tone]} size={18} />
      <div>
        <strong>{title}</strong>
        {children !== undefined && <div>{children}</div>}
      </div>
    </div>
  );
}

export interface EmptyProps extends Parent {
  readonly icon: IconName;
  readonly title: string;
  /** Set if the component is all that the view shows, so that its title is the page's heading. */
  readonly isPage?: boolean;
}

/** Fills the place of missing content, and says why it is missing. */
export function Empty({ children, icon, isPage, title }: EmptyProps): JSX.Element {
  return (
    <div class={isPage === true ? 'empty page' : 'empty'}>
      <span class="empty-icon">
        <Icon name={icon} size={22} />
      </span>
      {isPage === true ? <h1>{title}</h1> : <strong>{title}</strong>}
      {children}
    </div>
  );
}

export function Loading({ isPage, label }: { readonly label: string; readonly isPage?: boolean }): JSX.Element {
  return (
    <div class={isPage === true ? 'empty page' : 'empty'} role="status">
      <span class="spinner" />
      <p>{label}…</p>
    </div>
  );
}

export interface StatProps extends Parent {
  readonly label: string;
  readonly value: string;
  readonly unit?: string;
}

/** A headline figure, with a remark as children. Its parent is a `<dl class="stats">`. */
export function Stat({ children, label, unit, value }: StatProps): JSX.Element {
  return (
    <div class="card stat">
      <dt>{label}</dt>
      <dd class="stat-value">
        {value}
        {unit !== undefined && <small> {unit}</small>}
      </dd>
      <dd class="stat-remark">{children}</dd>
    </div>
  );
}

/** A region that scrolls by itself, also by keyboard: a wide table or a long list. */
export function Scroll({ children, label }: Parent & { readonly label: string }): JSX.Element {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label={label}>
      {children}
    </div>
  );
}

export interface PagerProps extends Parent {
  /** The actions of the two buttons; null disables a button. */
  readonly onPrevious: (() => void) | null;
  readonly onNext: (() => void) | null;
}

/** The footer of a paged list. Its buttons use `aria-disabled`, so that they keep the focus on the last page. */
export function Pager({ children, onNext, onPrevious }: PagerProps): JSX.Element {
  return (
    <div class="pager">
      <span class="muted">{children}</span>
      {(onNext !== null || onPrevious !== null) && (
        <span class="row">
          <button
            type="button"
            class="button square"
            aria-label="Previous page"
            aria-disabled={!onPrevious}
            onClick={() => onPrevious?.()}
          >
            <Icon name="left" />
          </button>
          <button
            type="button"
            class="button square"
            aria-label="Next page"
            aria-disabled={!onNext}
            onClick={() => onNext?.()}
          >
            <Icon name="right" />
          </button>
        </span>
      )}
    </div>
  );
}

/** Splits rows into pages. Returns the rows of the current page, and its pager if there are several. */
export function usePages<Row>(
  rows: readonly Row[],
  size: number,
): readonly [shown: readonly Row[], pager: JSX.Element | null] {
  const [wanted, setPage] = useState(0);
  const last = Math.max(0, Math.ceil(rows.length / size) - 1);
  const page = Math.min(wanted, last);
  const shown = rows.slice(page * size, (page + 1) * size);
  const pager = (
    <Pager
      onPrevious={page === 0 ? null : () => setPage(page - 1)}
      onNext={page === last ? null : () => setPage(page + 1)}
    >
      {formatCount(page * size + 1)}–{formatCount(page * size + shown.length)} of {formatCount(rows.length)}
    </Pager>
  );
  return [shown, last === 0 ? null : pager];
}

/** The width of an element in pixels, kept current; 0 before the first layout. */
export function useWidth(element: RefObject<HTMLElement | null>): number {
  return useLength(element, 'clientWidth');
}

export function useHeight(element: RefObject<HTMLElement | null>): number {
  return useLength(element, 'clientHeight');
}

function useLength(element: RefObject<HTMLElement | null>, dimension: 'clientWidth' | 'clientHeight'): number {
  const [length, setLength] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setLength(element.current?.[dimension] ?? 0);
    const observer = new ResizeObserver(measure);
    if (element.current !== null) observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, [element, dimension]);
  return length;
}
