/** Locks, elections and registrations. Their owners move the expiry without an event, so the page counts none of them down. */
import type { JSX } from 'preact';
import { Badge, Notice } from '../../components/parts.js';
import type { Item } from './requests.js';

const KINDS = {
  Lock: 'A program holds this lock, or waits for it. It may lose the lock in the middle of its work.',
  Election: 'A program leads this election, or is a candidate. It may lose the lead in the middle of its work.',
  Registration: 'A running program renews this registration. It loses the key, and has to register again.',
} as const;

/** The kind of a lease. Replicas mark the key of an election as a lock, so only its name tells the two apart. */
export function leaseName({ key, lease }: Item): keyof typeof KINDS {
  if (lease === 'registration') return 'Registration';
  return /election:\{[^{}]+\}:[^{}]+$/.test(key) ? 'Election' : 'Lock';
}

export function LeaseBadge({ item }: { readonly item: Item }): JSX.Element {
  return (
    <Badge tone="neutral" icon={item.lease === 'lock' ? 'lock' : 'activity'}>
      {leaseName(item)}
    </Badge>
  );
}

interface BreakQuestionProps {
  readonly item: Item;
  readonly isDelete: boolean;
  readonly onCancel: () => void;
  readonly onConfirm: () => void;
}

/** Asks before a write to a lease. A renewal changes no revision, so the check for other changes does not protect its owner. */
export function BreakQuestion({ isDelete, item, onCancel, onConfirm }: BreakQuestionProps): JSX.Element {
  const name = leaseName(item);
  return (
    <Notice tone="warn" title={`Break this ${name.toLowerCase()}?`}>
      <p>{KINDS[name]}</p>
      <div class="row">
        <button type="button" class="button" onClick={onCancel}>
          Cancel
        </button>
        <button type="button" class="button danger" onClick={onConfirm}>
          {isDelete ? 'Break and delete' : 'Break and save'}
        </button>
      </div>
    </Notice>
  );
}
