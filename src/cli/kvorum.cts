#!/usr/bin/env node
// The executable. CommonJS, so that nothing has used libuv's thread pool yet when its size is set, and so that the
// commands on keys start without the loader of ES modules.
import type * as Bundle from '../host/bundle.js';
import type * as KeyCommands from './key-commands.js';

/** The commands of key-commands.ts. */
const KEY_COMMANDS = new Set(['get', 'put', 'del', 'scan', 'count', 'cas', 'incr', 'expire', 'call']);
/** A global option whose value is the next argument, such as `--node` or `-o`. */
const OPTION = /^(?:--(?!help$|version$)[a-z-]+|-o)$/;

let commandAt = 2;
while (OPTION.test(process.argv[commandAt] ?? '')) commandAt += 2;

if (KEY_COMMANDS.has(process.argv[commandAt] ?? '')) {
  const { runBundle } = require('../host/bundle.cjs') as typeof Bundle;
  const { main } = runBundle(`${__dirname}/key-commands.cjs`) as typeof KeyCommands;
  void main(process.argv);
} else {
  // Every replica of this process needs a thread for its fsync and one for its checkpoint, or they wait for each other (default: 4 threads).
  process.env['UV_THREADPOOL_SIZE'] ??= '16';
  import('./main.js').then(
    ({ main }) => main(process.argv),
    (error: unknown) => {
      process.stderr.write(`${String(error)}\n`);
      process.exitCode = 1;
    },
  );
}
