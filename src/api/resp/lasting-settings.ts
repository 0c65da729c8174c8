import type { Revision } from '../../base/brand.js';
import type { SettingControl } from '../../replica/system-control.js';
import type { ServerView } from './client.js';
import { decidesData, SETTINGS } from './commands/settings.js';
import { Settings, type SettingChanges } from './settings.js';
import { settingsInForce } from '../../config/redis-options.js';

/** The interval between attempts to store a value in the system group. */
const RETRY_MS = 1000;

type Host = Pick<ServerView, 'notifications' | 'router' | 'scheduler' | 'settings' | 'warn'>;

/** A value of CONFIG SET that holds at this replica only. */
interface Unstored {
  readonly value: string | null;
  /** The revision of the stored value that this value replaces; null if there is none. */
  replaces: Revision | null;
  isInFlight: boolean;
  hasFailed: boolean;
}

/**
 * Keeps a replica's Settings equal to the topology's options, overlaid by the values of CONFIG SET in the system group.
 * A stored value names the option's value that it overrides, and yields once the topology gives another one.
 *
 * Most settings need no majority: a value holds here at once, and is stored as soon as that is possible, unless another
 * replica has stored one meanwhile. A value that decides over data is stored at once, or taken back.
 */
export class LastingSettings implements SettingChanges {
  readonly #host: Host;
  readonly #ofTopology: ReadonlyMap<string, string>;
  readonly #control: SettingControl | undefined;
  readonly #unstored = new Map<string, Unstored>();
  readonly #stopListening: (() => void) | undefined;
  #stopRetrying: (() => void) | null = null;
  #isStopped = false;

  constructor(host: Host, ofTopology: ReadonlyMap<string, string>) {
    this.#host = host;
    this.#ofTopology = ofTopology;
    this.#control = host.router.system?.settings;
    this.#stopListening = this.#control?.listen(() => this.#apply());
    this.#apply();
  }

  get failed(): readonly string[] {
    return [...this.#unstored].flatMap(([name, { hasFailed }]) => (hasFailed ? name : []));
  }

  confirmMajority(): Promise<void> | null {
    const group = this.#host.router.system?.group;
    if (group === undefined) return null;
    return new Promise((resolve, reject) => {
      group.read('linearizable', { onReadable: () => resolve(), onError: (_token, error) => reject(error) }, 0);
    });
  }

  set(values: ReadonlyMap<string, string | null>): Promise<void> | null {
    const changes = [...values].map(([name, value]): [string, Unstored] => [
      name,
      { value, replaces: this.#revisionOf(name), isInFlight: false, hasFailed: false },
    ]);
    for (const [name, change] of changes) this.#unstored.set(name, change);
    this.#apply();
    return this.#control === undefined || changes.length === 0 ? null : this.#store(this.#control, changes, false);
  }

  #revisionOf(name: string): Revision | null {
    return this.#control?.stored.get(name)?.revision ?? null;
  }

  async #store(control: SettingControl, changes: readonly [string, Unstored][], isLate: boolean): Promise<void> {
    for (const [, change] of changes) change.isInFlight = true;
    await this.#host.router.featureLevel?.settling;
    const stored = changes.map(([name, { replaces, value }]) => ({
      name,
      value,
      origin: this.#host.router.self,
      overrides: this.#ofTopology.get(name) ?? null,
      ...(isLate && { ifRevision: replaces }),
    }));
    const onFailed = (error: unknown): false => {
      if (isLate || !changes.some(([name]) => decidesData(name))) return false;
      for (const [name, change] of changes) if (this.#unstored.get(name) === change) this.#unstored.delete(name);
      if (!this.#isStopped) this.#apply();
      throw error;
    };
    const isStored = control.isEnabled && (await control.store(stored).catch(onFailed));
    for (const [name, change] of changes) {
      change.isInFlight = false;
      change.hasFailed = !isStored;
      if (isStored && this.#unstored.get(name) === change) this.#unstored.delete(name);
    }
    if (this.#isStopped) return;
    this.#apply();
    if (isStored || isLate) return;
    const detail = 'The values hold at this replica only, until all replicas are upgraded and a majority is reachable';
    this.#host.warn('settings_not_stored', { names: changes.map(([name]) => name).join(' '), detail });
    this.#stopRetrying ??= this.#host.scheduler.every(RETRY_MS, () => this.#retry(control));
  }

  #retry(control: SettingControl): void {
    const due = [...this.#unstored].filter(([, { isInFlight }]) => !isInFlight);
    if (due.length > 0) void this.#store(control, due, true);
    if (this.#unstored.size > 0) return;
    this.#stopRetrying?.();
    this.#stopRetrying = null;
  }

  #apply(): void {
    const { notifications, router, settings } = this.#host;
    const values = settingsInForce(this.#ofTopology, this.#control?.stored ?? []);
    for (const [name, change] of this.#unstored) {
      // An earlier CONFIG SET at this replica, whose outcome was unknown, may be committed after this one has failed.
      if (this.#control?.stored.get(name)?.origin === router.self) change.replaces = this.#revisionOf(name);
      if (change.isInFlight || change.replaces === this.#revisionOf(name)) values.set(name, change.value);
      else this.#unstored.delete(name);
    }
    const events = settings.notifyKeyspaceEvents;
    Object.assign(settings, new Settings());
    for (const [name, value] of values) if (value !== null) SETTINGS.get(name)?.change?.(settings, value);
    router.accounts.followLocal(values);
    if (settings.notifyKeyspaceEvents !== events) notifications.follow();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopListening?.();
    this.#stopRetrying?.();
  }
}
