/** Data that the key browser has read once, and that may have changed since. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { Badge } from '../../components/parts.js';
import { formatTime } from '../../format.js';
import { toProblem, type Problem } from '../../shell/http.js';
import type { Source } from './requests.js';

/** The open key follows the writes up to this size, since a busy keyspace has it read once per second. */
export const FOLLOWED_BYTES_MAX = 256 * 1024;

interface Outcome<Value> {
  /** The latest result, which outlasts a failure unless the viewer has lost the right to it. */
  readonly value: Value | undefined;
  /** The cluster time at which `value` was read. */
  readonly atMs: number;
  /** The reason why the latest attempt has failed. */
  readonly problem: Problem | null;
}

export interface Reading<Value> extends Outcome<Value> {
  /** Whether the keyspace has had a write since `value` was read. */
  readonly isOld: boolean;
  /** Resolves once a read that began after this call has ended. */
  readonly refresh: () => Promise<void>;
}

export interface ReadingOptions<Value> {
  /** Tells this reading from others of the same source; null reads nothing. */
  readonly id: string | null;
  readonly read: () => Promise<Value>;
  /** Whether a write to the keyspace repeats the read. Otherwise the write makes the value old. */
  readonly follows?: (value: Value) => boolean;
  /** The keys or fields in the value. Only a new read tells whether one has expired or was renewed. */
  readonly expiring?: (value: Value) => readonly { readonly expiresAtMs: number | null }[];
}

type Stored<Value> = Outcome<Value> & { readonly id: string; readonly mark: number };

/**
 * Reads with at most one request in flight. Each cluster view repeats the read if an expiry has passed, or if the last
 * attempt has met an outage. A change of the viewer's grants discards the value.
 */
export function useReading<Value>(source: Source, options: ReadingOptions<Value>): Reading<Value> {
  const { grants, isLocal, keyspace, nowMs, refreshes } = source;
  const id = JSON.stringify([keyspace.name, isLocal, grants, options.id]);
  const [stored, setStored] = useState<Stored<Value> | null>(null);
  const latest = useRef({ source, options });
  latest.current = { source, options };
  const reload = useRef(() => Promise.resolve());
  useEffect(() => {
    let isCurrent = options.id !== null;
    let running = Promise.resolve();
    let isQueued = false;
    const load = async (): Promise<void> => {
      isQueued = false;
      if (!isCurrent) return;
      const { keyspace: viewed, nowMs: atMs } = latest.current.source;
      const fresh = { id, mark: viewed.change_mark, atMs, value: undefined, problem: null };
      try {
        const value = await latest.current.options.read();
        if (isCurrent) setStored({ ...fresh, value });
      } catch (error) {
        const problem = toProblem(error);
        if (isCurrent) setStored((old) => ({ ...(old?.id === id && isOutage(problem) ? old : fresh), problem }));
      }
    };
    reload.current = () => {
      if (!isQueued) running = running.then(load);
      isQueued = true;
      return running;
    };
    return () => void (isCurrent = false);
  }, [id]);
  useEffect(() => void reload.current(), [id, refreshes]);
  const { atMs = nowMs, mark, problem = null, value } = stored?.id === id ? stored : {};
  const isBehind = value !== undefined && mark !== keyspace.change_mark;
  const follows = value !== undefined && options.follows?.(value) === true;
  useEffect(() => {
    const expiring = value === undefined ? [] : (options.expiring?.(value) ?? []);
    const hasExpiry = expiring.some(({ expiresAtMs }) => (expiresAtMs ?? Infinity) <= nowMs);
    if (problem === null ? (isBehind && follows) || hasExpiry : isOutage(problem)) void reload.current();
  }, [nowMs]);
  return { value, atMs, problem, isOld: isBehind && !follows, refresh: () => reload.current() };
}

/** Marks a value that may have changed, with the time at which it was read. */
export function OldBadge({ reading }: { readonly reading: Reading<unknown> }): JSX.Element | null {
  if (!reading.isOld) return null;
  return (
    <Badge tone="neutral" icon="clock">
      As of {formatTime(reading.atMs)}
    </Badge>
  );
}

function isOutage({ status }: Problem): boolean {
  return status === 0 || status === 429 || status >= 500;
}
