import { MEMORY_BYTES_MAX } from './output.js';

/** Ends a script, which cannot catch it. The caller undoes the script's changes. */
export class ScriptAborted extends Error {
  readonly reason: string;

  constructor(reason: string) {
    super(`ERR Script ended: ${reason}. Its changes are undone`);
    this.reason = reason;
  }
}

export class ScriptTooLong extends ScriptAborted {
  constructor() {
    super('it took more steps than a script may');
  }
}

/** A logged script ran out of memory outside of a protected call. Its text is part of feature level 0. */
export class ScriptOutOfMemory extends ScriptAborted {
  constructor() {
    super('not enough memory');
  }
}

/** A script has met the limit for the memory of Lua, for its result, or for the arguments of one command. */
export class ScriptOverMemoryLimit extends ScriptAborted {
  constructor() {
    super(`not enough memory: a script has at most ${MEMORY_BYTES_MAX / 2 ** 20} MiB`);
  }
}
