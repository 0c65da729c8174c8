/** Finds the function libraries that depend on Valkey's name `server` for the API, which Redis lacks. */
import { Buffer } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LibraryCompiler } from '../../commands/library-compiler.js';
import type { Findings } from '../shared/findings.js';
import type { Library } from '../import/import-source.js';

/** Lua's comments and strings, which may mention any name. */
const NOT_CODE = /(?:--)?\[(=*)\[[^]*?\]\1\]|--[^\n]*|"(?:\\[^]|[^"\\])*"|'(?:\\[^]|[^'\\])*'/g;
const USES_SERVER = /(?<![\w.:])server\s*[.[]/;

/** Runs the library's code with `server` hidden. */
async function loadsWithoutServer(text: string): Promise<boolean> {
  const compiler = new LibraryCompiler({ mintNonce: randomUUID, pause: () => nextTurn(), onProgress: () => undefined });
  const hidden = Buffer.from(text.replace('\n', '\nlocal server; '), 'latin1');
  return !('error' in (await compiler.compileAll([hidden])));
}

/** Returns the libraries that Redis loads, and lists the others: for any of them, Redis refuses the whole file. */
export async function librariesForRedis(
  libraries: readonly Library[],
  findings: Findings,
): Promise<readonly Library[]> {
  const remedy = 'write redis in its place, or use --format rdb-valkey-9 for Valkey';
  const loadable: Library[] = [];
  for (const library of libraries) {
    const text = Buffer.from(library.code).toString('latin1');
    const subject = `the function library ${library.name}`;
    if (text.includes('server') && !(await loadsWithoutServer(text))) {
      findings.omit(`${subject}, which Redis cannot load because it uses the name server: ${remedy}`);
      continue;
    }
    loadable.push(library);
    if (USES_SERVER.test(text.replaceAll(NOT_CODE, ' '))) {
      findings.warn(`${subject} uses the name server, which Redis does not define: ${remedy}`);
    }
  }
  return loadable;
}
