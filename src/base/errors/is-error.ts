type ErrorClass = new (...parameters: never[]) => Error;

/**
 * Whether a value is an error, and of this built-in class. `instanceof` fails for the errors of Node.js in a sandbox such
 * as Jest's, which has its own classes.
 */
export function isError(value: unknown, kind: ErrorClass = Error): value is Error {
  if (value instanceof kind) return true;
  if (Object.prototype.toString.call(value) !== '[object Error]') return false;
  return kind.name === 'Error' || (value as Error).name === kind.name;
}

/** The message of anything thrown. */
export function messageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown);
}
