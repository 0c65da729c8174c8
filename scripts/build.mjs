#!/usr/bin/env node
// Builds Kvorum: from the .proto files src/wire/generated (never committed), then from TypeScript dist/.
// `node scripts/build.mjs [outDir] [--force]` builds only when a source has changed since the last build;
// `--pages` only checks and bundles the web pages of src/ui into an existing build;
// `--prepare` is for prepare.sh.
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';

const { positionals, values: flags } = parseArgs({
  allowPositionals: true,
  options: { force: { type: 'boolean' }, pages: { type: 'boolean' }, prepare: { type: 'boolean' } },
});
const root = fileURLToPath(new URL('..', import.meta.url));
const [outDir = 'dist'] = positionals;
const protoDir = join(root, 'src/wire/proto');
const uiDir = join(root, 'src/ui/');
const generatedDir = join(root, 'src/wire/generated');
/** In the output: the fingerprint of the sources that it was built from. */
const STAMP = '.sources';
/** Not the output itself: what runs from there, and what was built before, stays until the new build is whole. */
const NEW = '.build-';
const BEFORE = '.before';

function run(bin, args, cwd = root) {
  execFileSync(join(root, 'node_modules/.bin', bin), args, { cwd, stdio: 'inherit' });
}

function filesBelow(folder) {
  if (!existsSync(join(root, folder))) return [];
  const entries = readdirSync(join(root, folder), { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile() && !(entry.parentPath ?? entry.path).startsWith(generatedDir))
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name));
}

const sources = ['src', 'native-like', 'bench', 'test'].flatMap(filesBelow);

/** Of everything that the output depends on. */
function fingerprint() {
  const others = ['tsconfig.json', 'package.json', 'scripts/build.mjs', 'node_modules/.package-lock.json'];
  return [...sources, ...others.map((file) => join(root, file)).filter(existsSync)]
    .map((path) => {
      const { mtimeMs, size } = statSync(path);
      return `${path.slice(root.length)} ${size} ${mtimeMs}\n`;
    })
    .sort()
    .join('');
}

/** Whether the output was built from the sources as they are, and is still whole. */
function isUpToDate(built) {
  const stamp = join(root, outDir, STAMP);
  if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== built) return false;
  const compiled = sources.filter((path) => /(?<!\.d)\.c?ts$/.test(path) && !path.startsWith(uiDir));
  const outputs = compiled.map((path) => path.slice(root.length));
  return outputs.every((path) => existsSync(join(root, outDir, path.replace(/ts$/, 'js'))));
}

/** What the .proto files describe, as data for protobufjs and as a type with an entry for each message. */
function generateProtobuf() {
  // Not above: where nothing is installed, this script still says so.
  const protobuf = createRequire(import.meta.url)('protobufjs');
  const protos = readdirSync(protoDir).filter((name) => name.endsWith('.proto'));
  const described = new protobuf.Root().loadSync(protos.map((name) => join(protoDir, name))).resolveAll();
  const nameOf = ({ fullName }) => fullName.replace('.kvorum.', '');
  const typeOf = ({ partOf, repeated, resolvedType, type }) => {
    const isMessage = resolvedType instanceof protobuf.Type;
    const scalar = { bool: 'boolean', bytes: 'Uint8Array', string: 'string' }[type] ?? 'number';
    const single = isMessage ? `Messages['${nameOf(resolvedType)}']` : scalar;
    if (repeated) return `${single}[]`;
    return isMessage || partOf ? `${single} | null` : single;
  };
  const declare = ({ nestedArray = [] }) =>
    nestedArray.flatMap((item) => {
      if (!(item instanceof protobuf.Type)) return declare(item);
      const fields = item.fieldsArray.map((field) => `    ${field.name}: ${typeOf(field)};\n`);
      return [`  '${nameOf(item)}': {\n${fields.join('')}  };\n`, ...declare(item)];
    });
  const types = [
    `export declare const descriptor: import('protobufjs').INamespace;\n`,
    `export interface Messages {\n${declare(described).join('')}}\n`,
  ];
  mkdirSync(generatedDir, { recursive: true });
  const data = JSON.stringify(described.toJSON());
  writeFileSync(join(generatedDir, 'messages.js'), `export const descriptor = ${data};\n`);
  writeFileSync(join(generatedDir, 'messages.d.ts'), types.join(''));
}

/** `kvorum/client` and its types as CommonJS, for programs and compilers that cannot require an ES module. */
function compileCommonJsClient(folder) {
  const out = join(folder, 'commonjs');
  const flags = '--ignoreConfig --noCheck --declaration --strict --module commonjs --target es2022 --types node';
  run('tsc', [
    'src/client/index.ts',
    ...flags.split(' '),
    '--lib',
    'es2023,esnext.disposable',
    '--outDir',
    out,
    '--rootDir',
    '.',
  ]);
  writeFileSync(join(root, out, 'package.json'), '{ "type": "commonjs" }\n');
}

/** Packages with binaries, or that a replica does without, stay outside of its bundle. */
const OUTSIDE = ['@node-rs/crc32', 'ioredis', 'lmdb', 'pg', 'snappy'];
/** Of which prepare.ts makes a file. */
const LUA = 'node_modules/wasmoon-lua5.1/package.json';

/** What most runs of a command on keys do without. Together these take half as long as the start of Node.js. */
const ON_DEMAND = [
  'ajv',
  ...['child_process', 'crypto', 'https', 'os', 'readline', 'stream/consumers', 'tls'].map((name) => `node:${name}`),
];
/** Makes the `require` of a bundle load those modules at the first use of an export. */
const REQUIRE_ON_DEMAND = `require = ((load) => (name) => ${JSON.stringify(ON_DEMAND)}.includes(name)
  ? new Proxy({}, { get: (_, member) => load(name)[member] }) : load(name))(require);`;

/**
 * Writes one file in place of a module and all its imports, packages included, for src/host/bundle.ts to load. The modules
 * stay beside it, for programs that import them. Returns the file's path.
 */
function bundle(folder, module, { banner, flags, alsoLicensed = [] }) {
  const file = join(root, folder, `${module}.cjs`);
  const common = ['--bundle', '--platform=node', '--format=cjs', '--target=node20', '--sourcemap'];
  // The banner comes first in the file, and the directive counts only there.
  common.push('--log-level=warning', `--banner:js="use strict"; ${banner}`);
  const output = [`--metafile=${file}.json`, `--outfile=${file}`];
  run('esbuild', [`${module}.js`, ...common, ...flags, ...output], join(root, folder));
  writeLicenses(file, [...Object.keys(JSON.parse(readFileSync(`${file}.json`, 'utf8')).inputs), ...alsoLicensed]);
  rmSync(`${file}.json`);
  writeFileSync(file, inAscii(readFileSync(file, 'utf8')));
  return file;
}

/** Bundles what has to start fast: the thread of a replica, and the commands on keys. */
async function bundlePrograms(folder) {
  const { precompileValidator, prepare } = await import(pathToFileURL(join(root, folder, 'src/host/prepare.js')));
  precompileValidator();
  const replica = bundle(folder, 'src/host/replica-thread', {
    banner: 'const __url = require("node:url").pathToFileURL(__filename).href;',
    flags: [...OUTSIDE.map((name) => `--external:${name}`), '--define:import.meta.url=__url'],
    alsoLicensed: [LUA],
  });
  const keyCommands = bundle(folder, 'src/cli/key-commands', {
    banner: REQUIRE_ON_DEMAND,
    flags: ['--external:ajv', '--minify-whitespace'],
  });
  // The executable is CommonJS, and needs the loader of bundles in that form.
  const loader = ['src/host/bundle.js', '--format=cjs', '--log-level=warning', '--outfile=src/host/bundle.cjs'];
  run('esbuild', loader, join(root, folder));
  await prepare(replica, keyCommands);
}

/**
 * Escapes the characters outside ASCII that esbuild leaves in comments and regular expressions. V8 keeps a script's source
 * in memory, and one such character would make it take two bytes for every character.
 */
function inAscii(source) {
  return source.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Bundles each `main.tsx` of src/ui, with its styles and libraries, into the folder `static` beside it. */
function bundlePages(folder) {
  const entries = sources.filter((path) => path.startsWith(uiDir) && basename(path) === 'main.tsx');
  if (entries.length > 0) run('tsc', ['-p', uiDir]);
  for (const entry of entries) {
    const output = join(root, folder, dirname(entry.slice(root.length)), 'static');
    const file = join(output, 'main.js');
    const flags = ['--bundle', '--minify', '--format=esm', '--target=es2023', '--log-level=warning'];
    // esbuild ignores tsconfig.json if the checkout lies below a node_modules directory.
    flags.push('--jsx=automatic', '--jsx-import-source=preact');
    run('esbuild', [entry, ...flags, `--metafile=${file}.json`, `--outfile=${file}`]);
    writeLicenses(file, Object.keys(JSON.parse(readFileSync(`${file}.json`, 'utf8')).inputs));
    rmSync(`${file}.json`);
    for (const name of ['index.html', 'icon.svg']) cpSync(join(uiDir, name), join(output, name));
  }
}

/** The licenses of the packages that the bundle holds go with it. */
function writeLicenses(file, inputs) {
  const folders = new Set(inputs.map((path) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0]).filter(Boolean));
  const texts = [...folders].map((folder) => {
    const path = join(root, folder.slice(folder.indexOf('node_modules')));
    const { license, name, version } = JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'));
    const names = readdirSync(path).filter((each) => /^(licen[cs]e|notice)/i.test(each));
    return [`${name} ${version}: ${license}`, ...names.map((each) => readFileSync(join(path, each), 'utf8'))].join(
      '\n\n',
    );
  });
  writeFileSync(`${file}.licenses.txt`, texts.sort().join('\n\n---\n\n'));
}

/** Of builds that were killed; the previous output is restored if it was just being replaced. */
function cleanUp() {
  for (const name of readdirSync(root).filter((name) => name.startsWith(NEW))) {
    if (isRunning(Number(name.slice(NEW.length).split('.')[0]))) continue;
    if (name.endsWith(BEFORE) && !existsSync(join(root, outDir))) renameSync(join(root, name), join(root, outDir));
    else rmSync(join(root, name), { recursive: true });
  }
}

function isRunning(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error.code === 'EPERM';
  }
}

async function build() {
  const built = fingerprint();
  if (flags.force !== true && isUpToDate(built)) return;
  process.stderr.write(`kvorum: building ${outDir}/ from the sources, which takes about ten seconds or more\n`);
  cleanUp();
  const folder = `${NEW}${process.pid}`;
  try {
    generateProtobuf();
    cpSync(generatedDir, join(root, folder, 'src/wire/generated'), { recursive: true });
    run('tsc', ['-p', '.', '--outDir', folder]);
    compileCommonJsClient(folder);
    await bundlePrograms(folder);
    bundlePages(folder);
    chmodSync(join(root, folder, 'src/cli/kvorum.cjs'), 0o755);
    writeFileSync(join(root, folder, STAMP), built);
    const before = `${folder}${BEFORE}`;
    if (existsSync(join(root, outDir))) renameSync(join(root, outDir), join(root, before));
    else mkdirSync(join(root, outDir, '..'), { recursive: true });
    renameSync(join(root, folder), join(root, outDir));
    rmSync(join(root, before), { recursive: true, force: true });
  } finally {
    rmSync(join(root, folder), { recursive: true, force: true });
  }
}

const missing = ['tsc', 'esbuild'].filter((bin) => !existsSync(join(root, 'node_modules/.bin', bin)));
const main = join(root, outDir, 'src/cli/kvorum.cjs');
if (missing.length === 0) {
  try {
    if (flags.pages === true) bundlePages(outDir);
    else await build();
  } catch (error) {
    // The compiler has said what is wrong.
    if (error.status === undefined) throw error;
    const kept = existsSync(main) ? `; ${outDir}/ is as it was before` : '';
    process.stderr.write(`kvorum: the build failed${kept}\n`);
    process.exitCode = 1;
  }
} else if (missing.length === 1) {
  // What is installed belongs to other sources: to run the previous build without a word would mislead.
  process.stderr.write(`kvorum: ${missing.join()} is not installed: the dependencies have changed, run \`npm ci\`\n`);
  process.exitCode = 1;
} else if (existsSync(main)) {
  // An image that holds the build and no compiler: `npm ci --omit=dev && npm start` runs what is there.
} else {
  process.stderr.write(
    'kvorum: the compiler is not installed (NODE_ENV=production and --omit=dev leave it out): run `npm ci --include=dev`\n',
  );
  // `npm ci` itself has done what it was asked to; a package without code must not be made.
  const installs = flags.prepare === true && ['ci', 'install'].includes(process.env.npm_command);
  process.exitCode = installs ? 0 : 1;
}
