/** The conditions for data commands: a keyspace that can run them, and a cluster at their feature level. */
import type { CallSpec } from '../../../commands/definition.js';
import { LOWEST_LEVEL } from '../../../kv/feature-level.js';
import { merges } from '../../../replica/capabilities.js';
import { admitCall, isBootstrapping } from '../../call-checks.js';
import { needsCalls, orderNeededBy } from '../../leaderless.js';
import { keyspaceOf, levelOf, type Client } from '../client.js';
import { leaderlessRefusal } from '../leaderless.js';
import { Refusal } from '../replies.js';
import type { Request } from '../request.js';
import type { CommandFacts } from './command.js';

/** The longest wait for the level of a cluster that is being bootstrapped, and the interval of its checks. */
const BOOTSTRAP_WAIT_MS = 5000;
const POLL_MS = 10;

async function bootstrapped(client: Client): Promise<void> {
  const { clock, router, scheduler } = client.server;
  const untilMs = clock.monotonicMs() + BOOTSTRAP_WAIT_MS;
  while (isBootstrapping(router) && !client.closed && clock.monotonicMs() < untilMs) {
    await new Promise<void>((resolve) => void scheduler.after(POLL_MS, resolve));
  }
}

/** Waits while a cluster that is being bootstrapped has not reached the level. Null: there is nothing to wait for. */
function awaitLevel(client: Client, level: number): Promise<void> | null {
  return levelOf(client) < level && isBootstrapping(client.server.router) ? bootstrapped(client) : null;
}

function refusalBelowLevel({ server }: Client, spec: Pick<CallSpec, 'level' | 'name'>): Refusal | null {
  const refusal = admitCall(server.router, spec);
  if (refusal === null) return null;
  return new Refusal(`${refusal.code === 'no_leader' ? 'CLUSTERDOWN' : 'ERR'} ${refusal.detail}`, refusal.code);
}

/** The hooks of a data command. The dispatcher lets `before` wait until the level has settled. */
export function availabilityOf(spec: CallSpec): Pick<CommandFacts, 'before' | 'unavailable'> {
  if (spec.level === 0 && !spec.writes) return {};
  const typeNeed =
    spec.level === 0 || spec.toOperations !== undefined
      ? undefined
      : needsCalls(`${spec.name.toUpperCase()} belongs to a type whose writes read the stored value`);
  const refusalOfEngine = (client: Client, request: Request): Refusal | null => {
    const keyspace = keyspaceOf(client);
    // A plain keyspace refuses the other writes by their operations (calls.ts).
    if (keyspace.can.order || (typeNeed === undefined && !merges(keyspace))) return null;
    const need = orderNeededBy(spec, spec.writes ? request.shortLivedArguments() : []) ?? typeNeed;
    return leaderlessRefusal(keyspace, client.server.router, need);
  };
  const { level } = spec;
  if (level <= LOWEST_LEVEL) return { unavailable: refusalOfEngine };
  return {
    before: (client) => awaitLevel(client, level),
    unavailable: (client, request) => refusalOfEngine(client, request) ?? refusalBelowLevel(client, spec),
  };
}
