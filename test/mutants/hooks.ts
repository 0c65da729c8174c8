import type { InitializeHook, LoadHook, ResolveHook } from 'node:module';
import { mutantOf } from './catalogue.js';
import type { Mutant } from './mutant.js';
import { patched } from './patch.js';

/**
 * Hooks of Node's module loader that change compiled files on their way into memory; nothing on disk is touched. Which
 * mutant a module belongs to follows from the address that it is imported by: `run.js?mutant=ack-before-sync`. What such a
 * module imports belongs to the same one if it is changed, or imports what is changed. All others are those of the program
 * itself, already loaded and compiled. So any number of mutants live side by side in one process. The program has to be loaded
 * first: that shows which module imports which. With KVORUM_MUTANT every module of the program belongs to that mutant.
 */

interface HookData {
  /** Address of the compiled tree, with a slash at the end. */
  readonly root: string;
  readonly everywhere: string | null;
  /** Whether the simulator gets shifted-prng.ts in place of the program's generator. */
  readonly isShifted: boolean;
}

const PARAMETER = 'mutant';

let data: HookData = { root: '', everywhere: null, isShifted: false };
/** By the address of a module of the program: those that import it. */
const importers = new Map<string, Set<string>>();
/** By name: the modules that each mutant has of its own. */
const own = new Map<string, ReadonlySet<string>>();

export const initialize: InitializeHook<HookData> = (given) => {
  data = given;
};

export const resolve: ResolveHook = async (specifier, context, nextResolve) => {
  const resolved = await nextResolve(specifier, context);
  const [url = resolved.url] = resolved.url.split('?');
  if (!isOurs(url)) return resolved;
  const isInSimulator = context.parentURL?.startsWith(`${data.root}src/lab/sim/`) === true;
  if (data.isShifted && isInSimulator && url === `${data.root}src/base/prng.js`) {
    return { ...resolved, url: new URL('./shifted-prng.js', import.meta.url).href };
  }
  const name = nameOf(resolved.url) ?? nameOf(context.parentURL);
  if (name === null) {
    noteImport(url, context.parentURL);
    return resolved;
  }
  return { ...resolved, url: ownModulesOf(name).has(url) ? `${url}?${PARAMETER}=${name}` : url };
};

function noteImport(url: string, parent: string | undefined): void {
  const known = importers.get(url) ?? new Set<string>();
  importers.set(url, known);
  if (parent !== undefined) known.add(parent);
}

/** The files that it changes, and whatever imports one of them, directly or not. */
function ownModulesOf(name: string): ReadonlySet<string> {
  let modules = own.get(name);
  if (modules === undefined) {
    const found = new Set(mutantOf(name).edits.map(({ file }) => `${data.root}${file}`));
    for (const url of found) for (const importer of importers.get(url) ?? []) found.add(importer); // It grows meanwhile.
    modules = found;
    own.set(name, modules);
  }
  return modules;
}

export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context);
  const name = nameOf(url) ?? (isOurs(url) ? data.everywhere : null);
  if (name === null) return loaded;
  const mutant = mutantOf(name);
  const file = (url.split('?')[0] ?? url).slice(data.root.length);
  if (!mutant.edits.some((edit) => edit.file === file)) return loaded;
  const source =
    typeof loaded.source === 'string' ? loaded.source : Buffer.from(loaded.source as Uint8Array).toString();
  return { ...loaded, source: `${patched(mutant, file, source)}\n${markOf(mutant, file)}` };
};

/** Notifies the main thread that the file was changed: a mutant that was never loaded would look like one never noticed. */
function markOf({ name }: Mutant, file: string): string {
  return `(globalThis.kvorumMutants ??= new Set()).add(${JSON.stringify(`${name} ${file}`)});\n`;
}

function nameOf(url: string | undefined): string | null {
  const query = url?.split('?')[1];
  return query === undefined ? null : new URLSearchParams(query).get(PARAMETER);
}

function isOurs(url: string): boolean {
  return url.startsWith(data.root) && !url.startsWith(`${data.root}test/`);
}
