// Runs a command as an order to all replicas (replica/client-orders.ts).

import type { ClientOrder, Unconfirmed } from '../../../replica/client-orders.js';
import type { Client } from '../client.js';
import { subcommandNamed } from '../metadata.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { Answer, LocalCommand } from './command.js';
import { subcommandRefusal, type Subcommand } from './subcommands.js';

export interface OrderPlan {
  /** The command as errors name it. */
  readonly name: string;
  readonly order: ClientOrder;
  /** True if the order concerns only connections of this replica. */
  readonly isLocal?: boolean;
  /** Whether the results are whole although these replicas have not confirmed the order. By default they are not. */
  isWhole?(results: readonly string[], unconfirmed: readonly Unconfirmed[]): boolean;
  audit?(results: readonly string[], result: string): void;
  answer(out: ReplyWriter, results: readonly string[], unconfirmed: readonly Unconfirmed[]): void;
}

/** Parses a request into an order, or an error line. */
export type Planner = (client: Client, request: Request) => OrderPlan | string;

/** True if the reply has to wait: for other replicas, or for the writes before a pause. */
export function mustWait({ server }: Client, { isLocal, order }: OrderPlan): boolean {
  return order.kind === 'pause' || (isLocal !== true && server.orders.hasPeers);
}

/** Runs an order whose reply cannot wait, as in a transaction. */
export function runAtOnce({ server }: Client, plan: OrderPlan, out: ReplyWriter): void {
  if (plan.isLocal !== true && server.orders.hasPeers)
    return out.error(`ERR ${plan.name} goes to all replicas, which is not allowed inside a transaction`);
  const results = server.orders.runHere(plan.order);
  plan.audit?.(results, 'ok');
  plan.answer(out, results, []);
}

export async function runEverywhere({ server }: Client, plan: OrderPlan): Promise<Answer> {
  const { results, unconfirmed } = await server.orders.runEverywhere(plan.order);
  const isWhole = unconfirmed.length === 0 || plan.isWhole?.(results, unconfirmed) === true;
  plan.audit?.(results, isWhole ? 'ok' : 'outcome_unknown');
  if (isWhole) return (out) => plan.answer(out, results, unconfirmed);
  const names = unconfirmed.map(({ replica, why }) => `${replica} (${why})`).join(', ');
  const rest = plan.order.kind === 'list' ? '' : '. It has taken effect at the other replicas';
  return (out) => out.error(`ERR ${plan.name} is not confirmed by ${names}${rest}`);
}

/** Runs a subcommand that is an order, unless `withOrders` has taken it. */
export function ordering(planner: Planner): Subcommand['run'] {
  return (client, request, out) => {
    const plan = planner(client, request);
    if (typeof plan === 'string') out.error(plan);
    else runAtOnce(client, plan, out);
  };
}

/** Lets the subcommands of a container that have a planner wait for the other replicas. */
export function withOrders(command: LocalCommand, planners: Readonly<Record<string, Planner>>): LocalCommand {
  return {
    ...command,
    laterFor(client, request) {
      if (subcommandRefusal(command, request) !== null) return null;
      const plan = planners[subcommandNamed(command, request)?.name ?? '']?.(client, request);
      if (typeof plan !== 'object' || !mustWait(client, plan)) return null;
      return { ...command, kind: 'later', run: () => runEverywhere(client, plan) };
    },
  };
}
