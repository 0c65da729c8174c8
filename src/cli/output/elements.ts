/** The elements of collections and the replies of commands, as lines of text and as JSON. */
import { Buffer } from 'node:buffer';
import type { ElementPage, HashElement, Reply } from '../../client/collections.js';
import { bytesMembers, bytesText } from './item.js';
import { visible } from './visible.js';

type Element = ElementPage['elements'][number];

/** Formats a double as Redis does where JSON has no number for it. */
function doubleJson(value: number): number | string {
  return Number.isFinite(value) ? value : value > 0 ? 'inf' : '-inf';
}

function fieldCells({ field, fieldBytes, value, valueBytes }: HashElement): string[] {
  return [bytesText(field, fieldBytes), bytesText(value, valueBytes)];
}

function cellsOf(element: Element): string[] {
  if ('fields' in element) return [element.id, ...element.fields.flatMap(fieldCells)];
  if ('field' in element) return fieldCells(element);
  if ('index' in element) return [bytesText(element.value, element.valueBytes)];
  const member = bytesText(element.member, element.memberBytes);
  return 'score' in element ? [member, String(doubleJson(element.score))] : [member];
}

/** One line, whose parts are separated by tabs. Tabs and line ends within them are escaped. */
export function elementLine(element: Element): string {
  return `${cellsOf(element).join('\t')}\n`;
}

/** An element as the HTTP API shows it. */
export function elementJson(element: Element): Record<string, unknown> {
  if ('fields' in element) return { id: element.id, fields: element.fields.map(elementJson) };
  return {
    ...('index' in element && { index: element.index }),
    ...('field' in element && bytesMembers('field', element.field, element.fieldBytes)),
    ...('value' in element && bytesMembers('value', element.value, element.valueBytes)),
    ...('expiresAtMs' in element && { expires_at_ms: element.expiresAtMs }),
    ...('member' in element && bytesMembers('member', element.member, element.memberBytes)),
    ...('score' in element && { score: doubleJson(element.score) }),
  };
}

/** A reply as the HTTP API shows it. */
export function replyJson(reply: Reply): unknown {
  if (typeof reply === 'bigint') return { integer: String(reply) };
  if (typeof reply === 'number' && !Number.isFinite(reply)) return { double: doubleJson(reply) };
  if (typeof reply !== 'object' || reply === null) return reply;
  return reply instanceof Uint8Array ? { base64: Buffer.from(reply).toString('base64') } : reply.map(replyJson);
}

function isList(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function replyCells(reply: Reply): string[] {
  if (isList(reply)) return reply.flatMap(replyCells);
  if (reply instanceof Uint8Array) return [bytesText(null, reply)];
  return [reply === null ? '(nil)' : visible(String(typeof reply === 'number' ? doubleJson(reply) : reply))];
}

/** A line for each element of a list, with tabs between the parts of a nested one. */
export function replyLines(reply: Reply): string {
  return (isList(reply) ? reply : [reply]).map((element) => `${replyCells(element).join('\t')}\n`).join('');
}
