// Runs a command as an order to all replicas (replica/client-orders.ts).

import type { ClientOrder, Unconfirmed } from '../../../replica/client-orders.js';
import type { Client } from '../client.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Answer } from './command.js';

export interface OrderPlan {
  /** The command as errors name it. */
  readonly name: string;
  readonly order: ClientOrder;
  /** True if the order concerns only connections of this replica. */
  readonly isLocal?: boolean;
  /** Whether the results are whole although these replicas have not confirmed the order. By default they are not. */
  isWhole?(results: readonly string[], unconfirmed: readonly Unconfirmed[]): boolean;
  audit?(results: readonly string[], result: string): void;
  answer(out: ReplyWriter, results: readonly string[]): void;
}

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
  plan.answer(out, results);
}

export async function runEverywhere({ server }: Client, plan: OrderPlan): Promise<Answer> {
  const { results, unconfirmed } = await server.orders.runEverywhere(plan.order);
  const isWhole = unconfirmed.length === 0 || plan.isWhole?.(results, unconfirmed) === true;
  plan.audit?.(results, isWhole ? 'ok' : 'outcome_unknown');
  if (isWhole) return (out) => plan.answer(out, results);
  const names = unconfirmed.map(({ replica, why }) => `${replica} (${why})`).join(', ');
  const rest = plan.order.kind === 'list' ? '' : '. It has taken effect at the other replicas';
  return (out) => out.error(`ERR ${plan.name} is not confirmed by ${names}${rest}`);
}
