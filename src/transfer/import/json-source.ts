import { statSync } from 'node:fs';
import { KvorumError } from '../../base/errors/error.js';
import { textLines } from '../../base/text-lines.js';
import { visible } from '../../base/visible.js';
import { isExpiringField } from '../../kv/collections/chunk.js';
import { ITEMS_BYTES } from '../backup/format/frames.js';
import type { BackupItem } from '../backup/format/items.js';
import { chunksOf } from '../shared/files/input-file.js';
import { LineJoiner, readLine, type ExportedItem } from '../shared/json/json-lines.js';
import { checkSize, elementsProblem, shownKey } from '../shared/key-limits.js';
import { barText } from '../shared/progress.js';
import type { ImportContext, ImportSource, Page } from './import-source.js';
import type { Target } from './import-targets.js';

/** A file of JSON lines as the source of an import. A first pass validates every line. */
export async function jsonSource(file: string, name: string, context: ImportContext): Promise<ImportSource> {
  const { findings, progress, targets } = context;
  const standard = targets.chosen(null);
  const known = new Map([[standard.view.keyspace, standard]]);
  const targetOf = async (keyspace: string | null, place: string): Promise<Target> => {
    if (keyspace === null || targets.isChosen) return standard;
    const target = known.get(keyspace) ?? (await targets.named(keyspace));
    if (target === null) {
      const detail = `${place} is for keyspace ${visible(keyspace)}, which does not exist: create it, or choose one with --keyspace`;
      throw new KvorumError('unknown_keyspace', detail);
    }
    known.set(keyspace, target);
    return target;
  };
  async function* pages(): AsyncGenerator<Page, void, undefined> {
    const { size } = statSync(file);
    const joiner = new LineJoiner();
    let page = null as (Page & { readonly items: BackupItem[] }) | null;
    let [characters, pageEnd] = [0, 0];
    for await (const line of textLines(chunksOf(file), name)) {
      characters += line.text.length + 1;
      const read = readLine(line, name);
      if (read === null || targets.exclusions.has(read.item.key)) continue;
      const place = `${name}:${line.number}`;
      const target = await targetOf(read.keyspace, place);
      checkLine(read, target, place);
      if (page?.target !== target || characters > pageEnd) {
        if (page !== null) yield page;
        page = { target, items: [], done: characters / size };
        pageEnd = characters + ITEMS_BYTES;
      }
      page.items.push(...joiner.itemsOf(read, place));
    }
    joiner.checkEnd(`${name} ends`);
    if (page !== null) yield page;
  }
  const used = new Set<Target>();
  let withLostSiblings = 0;
  for await (const { done, items, target } of pages()) {
    used.add(target);
    if (!target.view.siblings) withLostSiblings += items.filter(({ values }) => values.length > 1).length;
    progress.show(() => `${barText(done)} checking ${name}`);
  }
  if (withLostSiblings > 0) {
    findings.omit(`the older siblings of ${withLostSiblings} keys, as their keyspace keeps one value`);
  }
  return { targets: [...used], libraries: [], toleranceMs: 0, mayRepeatKeys: true, pages };
}

/** Throws if the keyspace would refuse the line. */
function checkLine({ collection, item }: ExportedItem, target: Target, place: string): void {
  const { view } = target;
  for (const { end, start } of item.values) checkSize(view, item.key, end - start, place);
  if (collection === undefined) return;
  checkSize(view, item.key, 0, place);
  const subject = `${place} (${shownKey(item.key)})`;
  const refusal = collection.elements.some(isExpiringField)
    ? target.fieldExpiryRefusal
    : target.refusalOf(collection.type);
  if (refusal !== null) {
    throw new KvorumError(
      'unsupported_by_engine',
      `${subject} is a ${collection.type}, and ${refusal}. Nothing was imported`,
    );
  }
  const problem = elementsProblem(view, collection.elements);
  if (problem !== null) throw new KvorumError('value_too_large', `${subject} has ${problem}. Nothing was imported`);
}
