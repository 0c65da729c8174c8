/** Ends a script at the same place on every replica. The script cannot catch it, and its changes are to be undone. */
export class ScriptAborted extends Error {
  constructor(reason: string) {
    super(`ERR Script ended: ${reason}. Its changes are undone`);
  }
}

export class ScriptTooLong extends ScriptAborted {
  constructor() {
    super('it took more steps than a script may');
  }
}

/** Lua ran out of memory where no protected call could catch the error: while it got its arguments or delivered its result. */
export class ScriptOutOfMemory extends ScriptAborted {
  constructor() {
    super('not enough memory');
  }
}
