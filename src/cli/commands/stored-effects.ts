/** Renders the effects of merge batches as text and JSON, as stored-text.ts renders commands. */
import { bytesDocument } from '../../api/http/format/bytes.js';
import { decodeBatch } from '../../engines/leaderless/batch-codec.js';
import { validateDottedBatch } from '../../kv/dotted/index.js';
import { valueOfAmount, type Amount } from '../../kv/merged/amount.js';
import { effectsOf, isMergeBatch, type Effect } from '../../kv/merged/effects.js';
import { instantText, quoted } from './stored-text.js';

export type ShownEffect = Exclude<Effect, { readonly kind: 'event' }>;

/** The effects of each command in an entry of an origin's log, without keyspace events; null unless it is a valid merge batch. */
export function effectsIn(entry: Uint8Array): readonly (readonly ShownEffect[])[] | null {
  const batch = decodeBatch(entry);
  if (batch === null || !isMergeBatch(batch.payload) || !validateDottedBatch(batch.payload, batch.commands))
    return null;
  return effectsOf(batch.payload).map((effects) => effects.filter((effect) => effect.kind !== 'event'));
}

function amountText(amount: Amount): string {
  return Buffer.from(valueOfAmount(amount)).toString();
}

export function effectDocument(effect: ShownEffect): Record<string, unknown> {
  if (effect.kind === 'settle') return { effect: effect.kind, counter: effect.counter };
  return {
    effect: effect.kind,
    ...bytesDocument('key', Buffer.from(effect.key, 'latin1')),
    ...('member' in effect &&
      effect.part !== 'string' && { type: effect.part, ...bytesDocument('member', effect.member) }),
    ...('value' in effect && bytesDocument('value', effect.value)),
    ...('amount' in effect && { by: amountText(effect.amount) }),
    ...('deadlineMs' in effect && effect.deadlineMs > 0 && { expires_at_ms: effect.deadlineMs }),
  };
}

/** Formats an effect, such as `increment "cart" hash "milk" by 2`. */
export function effectText(effect: ShownEffect): string {
  if (effect.kind === 'settle') return `settle ${effect.counter}`;
  let text = `${effect.kind} ${quoted(Buffer.from(effect.key, 'latin1'))}`;
  if ('member' in effect && effect.part !== 'string') text += ` ${effect.part} ${quoted(effect.member)}`;
  if ('value' in effect) text += `=${quoted(effect.value)}`;
  if ('amount' in effect) text += ` by ${amountText(effect.amount)}`;
  if ('deadlineMs' in effect && effect.deadlineMs > 0) return `${text} until ${instantText(effect.deadlineMs)}`;
  return effect.kind === 'expire' ? `${text} never` : text;
}
