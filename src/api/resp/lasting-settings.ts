import type { SettingControl } from '../../replica/system-control.js';
import type { ServerView } from './client.js';
import { SETTINGS } from './commands/settings.js';
import { Settings, type SettingChanges } from './settings.js';
import { settingsInForce } from '../../config/redis-options.js';

type Host = Pick<ServerView, 'notifications' | 'router' | 'settings'>;
type Values = ReadonlyMap<string, string | null>;

/**
 * Keeps a replica's Settings equal to the topology's options, overlaid by the values of CONFIG SET in the system group.
 * A stored value names the option's value that it overrides, and yields once the topology gives another one.
 */
export class LastingSettings implements SettingChanges {
  readonly #host: Host;
  readonly #ofTopology: ReadonlyMap<string, string>;
  readonly #control: SettingControl | undefined;
  /** The values that hold only here, with their CONFIG SET: while they are being stored, or without a system group. */
  readonly #unstored = new Map<string, Values>();
  readonly #stopListening: (() => void) | undefined;
  #isStopped = false;

  constructor(host: Host, ofTopology: ReadonlyMap<string, string>) {
    this.#host = host;
    this.#ofTopology = ofTopology;
    this.#control = host.router.system?.settings;
    this.#stopListening = this.#control?.listen(() => this.#apply());
    this.#apply();
  }

  confirmStorable(): Promise<void> | null {
    const { system } = this.#host.router;
    if (system === undefined) return null;
    return new Promise((resolve, reject) => {
      system.group.read('linearizable', { onReadable: () => resolve(), onError: (_token, error) => reject(error) }, 0);
    });
  }

  set(values: Values): Promise<void> | null {
    for (const name of values.keys()) this.#unstored.set(name, values);
    this.#apply();
    if (this.#control === undefined || values.size === 0) return null;
    const origin = this.#host.router.self;
    const changes = [...values].map(([name, value]) => ({
      name,
      value,
      origin,
      overrides: this.#ofTopology.get(name) ?? null,
    }));
    return this.#control.store(changes).finally(() => {
      for (const name of values.keys()) if (this.#unstored.get(name) === values) this.#unstored.delete(name);
      if (!this.#isStopped) this.#apply();
    });
  }

  #apply(): void {
    const { notifications, router, settings } = this.#host;
    const values = settingsInForce(this.#ofTopology, this.#control?.stored ?? []);
    for (const [name, change] of this.#unstored) values.set(name, change.get(name) ?? null);
    const events = settings.notifyKeyspaceEvents;
    Object.assign(settings, new Settings());
    for (const [name, value] of values) if (value !== null) SETTINGS.get(name)?.change?.(settings, value);
    router.accounts.followLocal(values);
    if (settings.notifyKeyspaceEvents !== events) notifications.follow();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopListening?.();
  }
}
