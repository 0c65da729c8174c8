// The layers of the source, which the lint rule kvorum/layers enforces.
import { isBuiltin } from 'node:module';
import { posix } from 'node:path';

/**
 * The rows run from the lowest layer to the highest. A layer imports only from earlier rows, so the layers of one
 * row are independent. Paths are relative to src/: `a/` is a directory with all below it, and `a/*` only its files.
 *
 * - `pure`: imports no module of Node.js.
 * - `only`, `never`: narrow the lower layers that it may import.
 * - `except`: prefixes of the modules that it may import despite `never`.
 * - `includes`: modules of another directory that belong to this layer.
 */
const ROWS = [
  { '../native-like/': { pure: true }, version: { pure: true } },
  { 'base/': {} },
  { 'engines/': { pure: true }, 'access/': {}, 'lua/': {} },
  { 'kv/': { pure: true } },
  { 'commands/': { pure: true } },
  { 'state-machine/': { pure: true } },
  { 'wire/': {}, 'config/': {} },
  { 'transfer/backup/format/': {}, 'tls/': {} },
  { 'storage/': {}, 'transport/': {}, 'cluster/': {} },
  { 'replica/accounts/': {}, 'replica/disks/': {}, 'replica/load/': {} },
  { 'replica/*': {} },
  { 'replica/groups/': { includes: ['replica/disks/group-disks'] } },
  { 'replica/control/': {} },
  { 'replica/routing/': {} },
  { 'replica/streams/': { never: ['replica/control/'] }, 'replica/loop/': {} },
  { 'client/': {} },
  { 'observe/': {}, 'transfer/import/applier/': {}, 'transfer/archive/*': { never: ['client/'] } },
  { 'transfer/revert/*': { never: ['client/'] } },
  { 'api/': {} },
  { 'host/': {}, 'transfer/': {} },
  {
    // The history checker judges all other code, so it shares none.
    'lab/check/': { only: ['../native-like/', 'base/'] },
    // The load generator and the reports see the store from outside.
    'lab/workload/': { only: ['../native-like/', 'version', 'base/', 'config/', 'tls/', 'client/'] },
  },
  {
    'lab/report/': { only: ['version', 'base/', 'config/', 'client/', 'host/', 'lab/workload/'] },
    'lab/live/': {},
    // The simulator drives replicas, the Redis port and the client's locks and watches, without HTTP, sockets or processes.
    'lab/sim/': {
      never: ['client/', 'observe/', 'api/', 'host/', 'lab/workload/'],
      except: [
        'api/archive-source.',
        'api/revert-',
        'api/http/admin/promote.',
        'api/resp/across/move-pause.',
        'api/resp/across/sweeper.',
        'api/resp/service.',
        'api/resp/types.',
        'api/call-checks.',
        'api/unknown-keyspace.',
        'client/lock',
        'client/watch',
        'client/abort.',
        'client/http.',
        'client/key-prefix.',
        'host/assembly.',
        'host/node-router.',
        'host/shutdown.',
      ],
    },
  },
  { 'cli/': {}, 'ui/': { pure: true }, index: { only: ['version', 'base/', 'config/', 'client/', 'host/'] } },
];

const LAYERS = ROWS.flatMap((row, rank) => Object.entries(row).map(([name, rules]) => ({ name, rank, ...rules })));

function layerOf(path) {
  const module = path.replace(/\.\w+$/, '');
  return (
    LAYERS.find(({ includes = [], name }) => name === module || includes.includes(module)) ??
    LAYERS.find(({ name }) => (name.endsWith('/') ? path.startsWith(name) : name === `${posix.dirname(path)}/*`))
  );
}

/** Why a path, relative to src/, is refused; null if it belongs to a layer. */
export function pathRefusal(path) {
  return layerOf(path) === undefined ? `${path} belongs to no layer` : null;
}

/** Why the module at `path`, which belongs to a layer, must not import `specifier`; null if it may. */
export function importRefusal(path, specifier) {
  const from = layerOf(path);
  if (isBuiltin(specifier) || specifier.startsWith('node:'))
    return from.pure ? `${from.name} is pure, and must not import ${specifier}` : null;
  if (/^(kvorum($|\/)|\/|file:)/.test(specifier)) return `${specifier} hides its layer: use a relative path`;
  if (!specifier.startsWith('.')) return null;
  const target = posix.relative('/src', posix.join('/src', path, '..', specifier));
  const to = layerOf(target);
  if (to === undefined || to === from) return pathRefusal(target);
  if (to.rank >= from.rank) return `${from.name} must not import ${to.name}, which is not a lower layer`;
  const { except = [], never = [], only = [to.name] } = from;
  const isAllowed =
    only.includes(to.name) && (!never.includes(to.name) || except.some((each) => target.startsWith(each)));
  return isAllowed ? null : `${from.name} must not import ${target}`;
}
