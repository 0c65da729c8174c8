import { unreachable } from '../../base/assert.js';
import type { ClientFilter, ClientOrder } from '../../replica/client-orders.js';
import type { Client, ServerView } from './client.js';
import { describeClient } from './describe-client.js';

/** Carries out an order for the Redis connections of this replica. */
export function obey(server: ServerView, order: ClientOrder): readonly string[] {
  switch (order.kind) {
    case 'list':
      return clientsFitting(server, order.filters).map(describeClient);
    case 'kill': {
      const { filters, sender, skipsSender } = order;
      const ended = clientsFitting(server, filters).filter(({ id }) => !(skipsSender && id === sender));
      for (const client of ended) {
        // A client that kills itself still gets its reply.
        if (client.id === sender) client.closing = true;
        else client.kill();
      }
      return ended.map(({ id }) => String(id));
    }
    case 'unblock': {
      const [target] = clientsFitting(server, [{ by: 'id', ids: [order.id] }]);
      return target?.unblock(order.withError) === true ? [order.id] : [];
    }
    case 'pause':
      server.pause.begin(order.timeoutMs, order.mode);
      return [];
    case 'unpause':
      server.pause.end();
      return [];
    case 'hotkeys':
      return server.hotKeys.obey(order);
    case 'configure':
      void server.lastingSettings.set(new Map(order.values));
      return [];
    default:
      return unreachable(order);
  }
}

export function clientsFitting(server: ServerView, filters: readonly ClientFilter[]): readonly Client[] {
  const tests = filters.map((filter) => testOf(filter, server.clock.monotonicMs()));
  return [...server.clients()].filter((client) => tests.every((fits) => fits(client)));
}

function testOf(filter: ClientFilter, nowMs: number): (client: Client) => boolean {
  switch (filter.by) {
    case 'id': {
      const ids = new Set(filter.ids);
      return ({ id }) => ids.has(String(id));
    }
    case 'maxage':
      return ({ connectedAtMs }) => nowMs - connectedAtMs >= 1000 * filter.seconds;
    case 'type':
      return ({ subscriber }) => filter.value === (subscriber.active ? 'pubsub' : 'normal');
    case 'addr':
      return ({ address }) => address === filter.value;
    case 'laddr':
      return ({ localAddress }) => localAddress === filter.value;
    case 'user':
      return ({ principal }) => (principal.user ?? 'default') === filter.value;
    default:
      return unreachable(filter);
  }
}
