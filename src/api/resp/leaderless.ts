import type { Keyspace, Router } from '../../replica/router.js';
import { engineRefusal, type EngineNeed } from '../leaderless.js';
import { Refusal } from './replies.js';

/** `engineRefusal` as an error reply. */
export function leaderlessRefusal(keyspace: Keyspace, router: Router, need: EngineNeed | undefined): Refusal | null {
  const error = engineRefusal(router, keyspace, need);
  return error && Refusal.of(error);
}
