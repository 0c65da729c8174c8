import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { ERRORS } from '../src/base/errors/catalogue.js';
import { RELEASES } from '../src/base/releases.js';
import { VERSION } from '../src/version.js';
import { containing } from './fixtures/patterns.js';

/** Checks of the tree itself: forbidden calls, dead files, folders without a word in the architecture. */
const root = fileURLToPath(new URL('../..', import.meta.url));

/** Files that something outside the import graph starts. */
const ENTRY_POINTS = [
  'src/index.ts',
  'src/cli/kvorum.cts',
  'src/host/prepare.ts',
  'src/host/replica-thread.ts',
  'src/host/stand-in-main.ts',
  'src/host/worker.ts',
  'src/ui/main.tsx',
  'src/ui/lab/main.tsx',
  'test/cluster/client/main.ts',
  'test/soak/main.ts',
];

/** Benchmarks that the pages of bench/ show how to start. */
const benchmarks = ['bench/README.md', 'bench/TOOLS.md']
  .map((page) => readFileSync(join(root, page), 'utf8'))
  .join()
  .matchAll(/dist\/(bench\/[\w/-]+)\.js/g);
const entryPoints = [...ENTRY_POINTS, ...[...benchmarks].map(([, path]) => `${path}.ts`)];

function walk(folder: string): string[] {
  return readdirSync(join(root, folder)).flatMap((name) => {
    const path = join(folder, name);
    if (statSync(join(root, path)).isDirectory()) return name === 'generated' ? [] : walk(path);
    return /\.(c?ts|tsx)$/.test(name) ? [path] : [];
  });
}

const sources = ['src', 'native-like', 'bench', 'test'].flatMap(walk);
const text = new Map(sources.map((path) => [path, readFileSync(join(root, path), 'utf8')]));

/** Code without comments, so that a word in prose is not a call. */
function code(path: string): string {
  return (text.get(path) ?? '').replaceAll(/\/\*[\s\S]*?\*\//g, '').replaceAll(/(^|\s)\/\/.*$/gm, '');
}

function offenders(pattern: RegExp, where: (path: string) => boolean): string[] {
  return sources.filter((path) => where(path) && pattern.test(code(path)));
}

t.test('forbidden calls stay where they belong', async (t) => {
  const inSrc = (path: string): boolean => path.startsWith('src/');
  t.strictSame(
    offenders(/\bconsole\./, inSrc),
    [],
    'console is not used: results go to stdout, logs through the logger',
  );
  t.strictSame(
    offenders(/\bprocess\.exit\(/, (path) => inSrc(path) && !path.startsWith('src/cli/')),
    ['src/host/replica-thread.ts', 'src/host/stand-in-main.ts'],
    'only the command line and the entries of threads and processes end anything',
  );
  t.strictSame(
    offenders(/\.versionOf\(/, (path) => inSrc(path) && !path.startsWith('src/transport/')),
    ['src/replica/streams/pubsub/transport.ts'],
    'only the messages that 0.10 lacks depend on the version of a peer',
  );
  t.strictSame(
    offenders(/\brunPlan\(drawPlan\(\d|\bdrawPlan\([\d_]{4}/, () => true),
    [],
    'a regression test saves its plan, because a seed draws another world after a change',
  );
  t.strictSame(offenders(/\bMath\.random\(/, inSrc), [], 'randomness is injected');
  t.strictSame(offenders(/Date\.now\(/, inSrc), ['src/base/clock.ts'], 'the wall clock is read in one place');
  t.strictSame(
    offenders(/\bas any\b|: any\b|@ts-ignore|@ts-nocheck|@ts-expect-error/, inSrc),
    [],
    'no way around the types',
  );
  t.strictSame(offenders(/\beval\(|new Function\(/, inSrc), [], 'nothing is evaluated');
  t.strictSame(
    offenders(/\.testdir\(/, () => true),
    ['test/fixtures/test-directory.ts'],
    'the directory of a test is removed after its teardowns',
  );
});

t.test('nothing is left for later', async (t) => {
  const marks = new RegExp(['TO', 'DO|FIX', 'ME|XX', 'X\\b'].join(''));
  t.strictSame(
    sources.filter((path) => marks.test(text.get(path) ?? '')),
    [],
  );
});

/** Local files that `path` imports, as paths of sources. */
function importsOf(path: string): string[] {
  const found = (text.get(path) ?? '').matchAll(/(?:from|import\(|import|new URL\()\s*'(\.{1,2}\/[^']+)'/g);
  return [...found].map(([, specifier]) => {
    const target = relative(root, resolve(root, dirname(path), specifier ?? ''));
    const source = target.replace(/\.js$/, '.ts').replace(/\.cjs$/, '.cts');
    return text.has(`${source}x`) ? `${source}x` : source;
  });
}

t.test('no source file is dead', async (t) => {
  const tests = sources.filter((path) => path.startsWith('test/'));
  const reached = new Set<string>();
  const queue = [...entryPoints.filter((path) => text.has(path)), ...tests];
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    if (reached.has(path)) continue;
    reached.add(path);
    queue.push(...importsOf(path).filter((target) => text.has(target)));
  }
  const dead = sources.filter((path) => !reached.has(path));
  t.strictSame(dead, [], 'every file is reached from an entry point, or from a test');
});

t.test('a server loads nothing of src/lab', async (t) => {
  const loaded = new Set<string>();
  const queue = ['src/cli/main.ts', 'src/cli/commands/start.ts', 'src/host/replica-thread.ts', 'src/index.ts'];
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    if (loaded.has(path)) continue;
    loaded.add(path);
    // Other commands are imported when they are run.
    const onDemand = new Set([...code(path).matchAll(/import\('(.+?)'\)/g)].map(([, specifier]) => specifier));
    queue.push(...importsOf(path).filter((target) => text.has(target) && !onDemand.has(specifierOf(path, target))));
  }
  t.ok(loaded.size > 300, 'it is a whole server');
  t.strictSame(
    [...loaded].filter((path) => path.startsWith('src/lab/')),
    [],
  );
});

function specifierOf(from: string, target: string): string {
  const path = relative(dirname(from), target).replace(/ts$/, 'js');
  return path.startsWith('.') ? path : `./${path}`;
}

t.test('every folder of src is explained in src/README.md', async (t) => {
  const architecture = readFileSync(join(root, 'src/README.md'), 'utf8');
  const folders = new Set(sources.filter((path) => path.startsWith('src/')).map((path) => dirname(path)));
  for (const folder of folders) t.matchStrict(architecture, containing(`${folder}/`), `src/README.md names ${folder}/`);
});

t.test('what is cited can be opened', async (t) => {
  const rules = new Set(
    [...readFileSync(join(root, 'src/RULES.md'), 'utf8').matchAll(/^\| ([A-Z]\d+) /gm)].map(([, rule]) => rule),
  );
  const isFile = (path: string): boolean => existsSync(join(root, path));
  for (const [path, content] of text) {
    for (const [cited] of content.matchAll(/\brules? [A-Z]\d+(?:(?:, |-)[A-Z]\d+)*/g)) {
      const unknown = cited.match(/[A-Z]\d+/g)?.filter((rule) => !rules.has(rule));
      t.strictSame(unknown, [], `${path} cites ${cited}`);
    }
    for (const [name] of content.matchAll(/(?<![\w./-])(?:docs\/)?[\w-]+\.md\b/g)) {
      t.ok(isFile(name) || isFile(join(dirname(path), name)), `${path} refers to ${name}`);
    }
  }
});

const pages = execFileSync('git', ['ls-files', '*.md'], { cwd: root, encoding: 'utf8' }).trim().split('\n');

/** The text of a Markdown page without its code blocks. */
function prose(page: string): string {
  return readFileSync(join(root, page), 'utf8').replaceAll(/^ *```[^]*?^ *```/gm, '');
}

function anchorsOf(page: string): string[] {
  const headings = [...prose(page).matchAll(/^#+ (.+)/gm)].map(([, heading = '']) => heading.toLowerCase());
  return headings.map((heading) => heading.replaceAll(/[^\w -]/g, '').replaceAll(' ', '-'));
}

t.test('the links of all pages resolve, and the architecture lists every design note', async (t) => {
  for (const page of pages) {
    const broken = [...prose(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]+))?\)/g)].filter(([, path, anchor]) => {
      const target = path ? join(dirname(page), path) : page;
      return !existsSync(join(root, target)) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
    });
    t.strictSame(
      broken.map(([link]) => link),
      [],
      page,
    );
  }
  const index = prose('docs/architecture.md');
  t.strictSame(
    pages.filter((page) => /(DESIGN|FORMAT)\.md$/.test(page) && !index.includes(`(../${page})`)),
    [],
  );
});

t.test('the pages and anchors that source, configs and other pages cite exist', async (t) => {
  const citation = '(^|[^[:alnum:]./-])(docs|src|test|bench)/[[:alnum:]/-]+[.]md(#[[:alnum:]_-]+)?';
  const found = execFileSync('git', ['grep', '-IoE', citation], { cwd: root, encoding: 'utf8' }).trim().split('\n');
  const broken = found.filter((line) => {
    const [, page = '', anchor] = /([\w/-]+\.md)(?:#([\w-]+))?$/.exec(line) ?? [];
    return !pages.includes(page) || (anchor !== undefined && !anchorsOf(page).includes(anchor));
  });
  t.strictSame(broken, []);
});

function wordsOf(page: string): number {
  return readFileSync(join(root, page), 'utf8').trim().split(/\s+/).length;
}

t.test('the page of benchmarks stays short', async (t) => {
  const words = wordsOf('bench/README.md');
  t.ok(words <= 3000, `it has ${words} words, of at most 3,000`);
});

t.test('each page of the manual stays short, and the index lists every page', async (t) => {
  const generated = ['docs/configuration.md', 'docs/errors.md', 'docs/metrics.md'];
  const index = prose('docs/README.md');
  for (const page of pages.filter((path) => path.startsWith('docs/'))) {
    const words = wordsOf(page);
    if (!generated.includes(page)) t.ok(words < 1800, `${page} has ${words} words, and needs fewer than 1,800`);
    if (page !== 'docs/README.md') t.ok(index.includes(`(${relative('docs', page)})`), `the index lists ${page}`);
  }
});

t.test('the manual stands alone: apart from the architecture, at most eight links lead into src', async (t) => {
  const links = pages
    .filter((page) => page.startsWith('docs/') && page !== 'docs/architecture.md')
    .flatMap((page) => [...prose(page).matchAll(/\]\(\.\.\/(src\/[^)]*)\)/g)].map(([, to]) => `${page} → ${to}`));
  t.ok(links.length <= 8, `${links.length} links: ${links.join(', ')}`);
});

t.test('only the upgrade page names an older release or a feature level', async (t) => {
  const older = RELEASES.filter(({ commit }) => commit !== null).map(({ name }) => name.replace('.', '\\.'));
  // A number such as 0.5 is a quantity if a unit follows.
  const release = `(?<![\\w.])(?:${older.join('|')})(?:\\.0)?(?!\\.?\\d| (?:%|(?:m?s|[KMG]iB|cores?|times|of)\\b))`;
  const mention = new RegExp(`${release}|\\blevels? \\d`, 'gi');
  const mentionsIn = (page: string): string[] => {
    const words = prose(page).replaceAll(/`[^`]*`|\]\([^)]*\)|upper bounds, in seconds.*/g, '');
    return words.replaceAll(/\s+/g, ' ').match(mention) ?? [];
  };
  for (const known of ['0.4', '0.9']) t.ok(mentionsIn('docs/upgrading.md').includes(known), `${known} is found`);
  for (const page of pages.filter((path) => path.startsWith('docs/') && path !== 'docs/upgrading.md')) {
    t.strictSame(mentionsIn(page), [], page);
  }
});

t.test('every error of the catalogue is used', async (t) => {
  const uses = sources
    .filter((path) => path.startsWith('src/') && !path.endsWith('catalogue.ts'))
    .map(code)
    .join('\n');
  for (const name of Object.keys(ERRORS)) t.matchStrict(uses, containing(`'${name}'`), name);
});

t.test('the package says the truth about itself', async (t) => {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, unknown>;
  t.equal(manifest['version'], VERSION);
  const [, newest] = /^## \[(.+?)\]/m.exec(readFileSync(join(root, 'CHANGELOG.md'), 'utf8')) ?? [];
  t.equal(newest, VERSION);
  for (const page of ['docs/deploy.md', 'docs/service.md', 'docs/upgrading.md']) {
    const named = readFileSync(join(root, page), 'utf8').match(/kvorum-[\d.]+tgz/g);
    t.strictSame([...new Set(named)], [`kvorum-${VERSION}.tgz`], page);
  }
  const lock = readFileSync(join(root, 'package-lock.json'), 'utf8');
  t.hasStrict(JSON.parse(lock), { version: VERSION, packages: { '': { version: VERSION } } });
  t.notMatch(lock, '"resolved"', 'the lock carries no addresses');
  const dependencies = { ...(manifest['dependencies'] as object), ...(manifest['devDependencies'] as object) };
  for (const [name, version] of Object.entries(dependencies))
    t.matchStrict(version, /^\d/, `${name} is pinned exactly`);
});

t.test('nothing generated is committed', async (t) => {
  const files = execFileSync('git', ['ls-files'], { cwd: root, encoding: 'utf8' }).split('\n');
  t.strictSame(
    files.filter((path) => /^(dist|data|\.out|\.tap)\/|\/generated\//.test(path)),
    [],
  );
});
