/** How `kvorum undo` shows an element, and its former and present value. */
import { Buffer, isUtf8 } from 'node:buffer';
import { utcText } from '../../base/time-text.js';
import { shownKey } from '../../base/visible.js';
import { stringOf, valueOf } from '../../commands/arguments.js';
import { bytesOfName, decodeValue, EXPIRY_NAME, NAME, type NamedType } from '../../kv/collections/named-elements.js';
import { idText, readId } from '../../kv/collections/stream-id.js';
import { decimalText } from '../../kv/decimal.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import type { Difference } from '../../transfer/revert/undo-plan.js';

/** A longer value is cut in JSON. `kvorum export --at` has all of it. */
const JSON_BYTES_MAX = 64 * 1024;
/** More than the characters that `shownKey` keeps. */
const TEXT_BYTES_MAX = 400;

/** A user's bytes, or else our description of the value. */
type Shown = ({ readonly bytes: Uint8Array } | { readonly description: string }) & {
  readonly expiresAtMs?: number | null | undefined;
};

function shownKeyValue(value: CopiedKey): Shown {
  if (!('values' in value)) return { description: value.type, expiresAtMs: value.expiresAtMs };
  const [first] = value.values;
  return { bytes: first === undefined ? new Uint8Array(0) : valueOf(first), expiresAtMs: first?.expiresAtMs };
}

function shownElement(type: NamedType, name: string, value: Uint8Array): Shown {
  if (name === EXPIRY_NAME) return { description: utcText(Number(stringOf(value))) };
  const elements = decodeValue(type, value);
  const [element] = elements;
  if (element?.kind === 'field') return { bytes: element.value, expiresAtMs: element.expiresAtMs };
  if (element?.kind === 'scored') return { bytes: Buffer.from(String(element.score)) };
  if (element?.kind === 'entry') return { bytes: Buffer.from(element.fields.map(stringOf).join(' '), 'latin1') };
  if (element?.kind !== 'group') return { description: 'present' };
  const pending = elements.filter(({ kind }) => kind === 'pending').length;
  return { description: `delivered up to ${stringOf(idText(element.lastDeliveredId))}, ${pending} pending` };
}

/** Null stands for an absent value. Without a leader, the former value is unknown. */
function valuesOf(difference: Difference): readonly [former: Shown | null, present: Shown | null] {
  if (difference.name !== null) {
    const { former, name, present, type } = difference;
    return [former && shownElement(type, name, former), present && shownElement(type, name, present)];
  }
  const [{ former, obstacle }, present] = [difference, difference.present()];
  const shown = obstacle?.reason === 'no_leader' ? { description: 'unknown' } : former && shownKeyValue(former);
  return [shown, present && shownKeyValue(present)];
}

function elementOf(difference: Difference): { readonly kind: string; readonly name: Uint8Array | null } | null {
  if (difference.name === null) return null;
  if (difference.name === EXPIRY_NAME) return { kind: 'expiry', name: null };
  const [{ type }, name] = [difference, bytesOfName(difference.name)];
  if (difference.name.startsWith(NAME.entry)) return { kind: 'entry', name: idText(readId(name)) };
  return { kind: type === 'hash' ? 'field' : type === 'stream' ? 'group' : 'member', name };
}

function bytesJson(member: string, bytes: Uint8Array): Record<string, string | number> {
  const cut = Buffer.from(bytes.subarray(0, JSON_BYTES_MAX));
  const whole = cut.length < bytes.length && { [`${member}_bytes`]: bytes.length };
  return {
    ...(isUtf8(cut) ? { [member]: cut.toString() } : { [`${member}_base64`]: cut.toString('base64') }),
    ...whole,
  };
}

function valueJson(shown: Shown | null): unknown {
  if (shown === null) return null;
  const value = 'bytes' in shown ? bytesJson('value', shown.bytes) : { description: shown.description };
  return { ...value, expires_at_ms: shown.expiresAtMs ?? undefined };
}

export function differenceJson(difference: Difference): Record<string, unknown> {
  const [element, [former, present], amount] = [
    elementOf(difference),
    valuesOf(difference),
    difference.counter?.amount,
  ];
  return {
    ...(element !== null && { element: { kind: element.kind, ...(element.name && bytesJson('name', element.name)) } }),
    former: valueJson(former),
    present: valueJson(present),
    ...(typeof amount === 'bigint' && { amount: decimalText(amount) }),
  };
}

function quoted(bytes: Uint8Array): string {
  return bytes.length === 0 ? '""' : `"${shownKey(stringOf(bytes.subarray(0, TEXT_BYTES_MAX)))}"`;
}

function valueText(shown: Shown | null): string {
  if (shown === null) return 'none';
  const text = 'bytes' in shown ? quoted(shown.bytes) : shown.description;
  return shown.expiresAtMs ? `${text} until ${utcText(shown.expiresAtMs)}` : text;
}

export function differenceText(difference: Difference): string {
  const [element, [former, present], amount] = [
    elementOf(difference),
    valuesOf(difference),
    difference.counter?.amount,
  ];
  const name = element === null ? '' : `${element.kind}${element.name === null ? '' : ` ${quoted(element.name)}`}: `;
  const added = typeof amount === 'bigint' ? `, selected ${amount > 0n ? '+' : ''}${decimalText(amount)}` : '';
  return `${name}former ${valueText(former)}, present ${valueText(present)}${added}`;
}
