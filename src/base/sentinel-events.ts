/** The channels and patterns with which client libraries subscribe to a sentinel's events. */
const EVENT_SUBSCRIPTIONS: ReadonlySet<string> = new Set([
  '+switch-master',
  'switch-master',
  '+sdown',
  '-sdown',
  '[-+]sdown',
  '+odown',
  '-odown',
  '[-+]odown',
  '+slave',
  '+sentinel',
  '+slave-reconf-done',
  '+replica-reconf-done',
]);

/** True for a channel or pattern of Sentinel's events, to which every user may subscribe. */
export function isSentinelEvent(name: string): boolean {
  return EVENT_SUBSCRIPTIONS.has(name);
}

/** True for a message that only a replica itself may send: clients connect to the address in such an event. */
export function imitatesSentinel({ channel, kind }: { readonly kind: string; readonly channel: string }): boolean {
  return kind === 'channel' && isSentinelEvent(channel);
}

export const RESERVED_CHANNEL = "ERR The channel is reserved for Sentinel's events, which no client may publish";
