import { KvorumError } from '../../base/errors/error.js';

/** The refusal of a request for a key that is being arranged in the background. The request had no effect. */
export class KeyBusy extends KvorumError {
  constructor() {
    super('busy', 'A collection is being rebuilt, because a part of it has expired or returned');
  }
}
