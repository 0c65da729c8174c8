import { KvorumError } from '../../base/errors/error.js';

/** The refusal of a request for a key that awaits background work, such as its arrangement. The request had no effect. */
export class KeyBusy extends KvorumError {
  constructor(detail = 'A collection is being rebuilt, because a part of it has expired or returned') {
    super('busy', detail);
  }
}
