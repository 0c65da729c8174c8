import { setTimeout as sleep } from 'node:timers/promises';
import type { Test } from 'tap';
import type { Manifest } from '../fixtures/helm.js';
import type { Api } from './api-server.js';
import { https, type Pods, type Running } from './pods.js';

export const SHOP = '/api/v1/namespaces/shop';
const SYNC_MS = 1000;

interface Container {
  running: Running | null;
  isStopping: boolean;
  /** The readiness probes that have failed in a row. */
  failures: number;
}

/** Runs the pods of the API server as local processes: binds, starts, probes, restarts and terminates them. */
export class Kubelet {
  /** The pods as of the last pass. */
  listed: readonly Manifest[] = [];
  /** The number of completed passes. `listed` shows a probe's result one pass later. */
  passes = 0;
  /** The pods whose containers are killed, and not started again. */
  readonly broken = new Set<string>();
  /** For each termination of a container: the pods that were not ready, apart from its own. */
  readonly stops: { readonly pod: string; readonly unready: readonly string[] }[] = [];
  readonly #containers = new Map<string, Container>();
  readonly #api: Api;
  readonly #pods: Pods;

  constructor(t: Test, api: Api, pods: Pods) {
    this.#api = api;
    this.#pods = pods;
    const end = new AbortController();
    const run = async (): Promise<void> => {
      for (; !end.signal.aborted; await sleep(SYNC_MS)) await this.#sync().catch((error) => t.comment(String(error)));
    };
    const running = run();
    t.teardown(async () => {
      end.abort();
      await running;
    });
  }

  get ready(): readonly string[] {
    return this.listed.filter(isReady).map(({ metadata }) => metadata.name);
  }

  async #sync(): Promise<void> {
    const list = async (kind: string): Promise<Manifest[]> =>
      (await this.#api('GET', `${SHOP}/${kind.toLowerCase()}s`)).items.map((item: Manifest) => ({ ...item, kind }));
    this.listed = await list('Pod');
    const manifests = await list('ConfigMap');
    if (JSON.stringify(manifests[0]) !== JSON.stringify(this.#pods.manifests[0])) {
      this.#pods.manifests = [...manifests, ...(await list('Secret'))];
      for (const { metadata, spec } of this.listed) this.#pods.mount(metadata.name, spec);
    }
    await Promise.all(this.listed.map((pod) => this.#syncPod(pod)));
    this.passes++;
  }

  async #syncPod(pod: Manifest): Promise<void> {
    const { metadata, spec, status } = pod;
    const { deletionTimestamp, name, uid } = metadata;
    const path = `${SHOP}/pods/${name}`;
    // Only a bound pod has a grace period.
    if (spec.nodeName === undefined)
      await this.#api('POST', `${path}/binding`, { metadata: { name }, target: { name: 'local' } });
    const container = this.#containers.get(uid) ?? { running: null, isStopping: false, failures: 0 };
    this.#containers.set(uid, container);
    const child = container.running?.child;
    const runs = child?.exitCode === null && child.signalCode === null;
    if (deletionTimestamp !== undefined && !runs) return await this.#api('DELETE', `${path}?gracePeriodSeconds=0`);
    if (deletionTimestamp !== undefined && !container.isStopping) void this.#stop(pod, container);
    if (spec.restartPolicy === 'Never') {
      container.running ??= this.#pods.start(name, spec);
      const phase = child === undefined || runs ? 'Running' : child.exitCode === 0 ? 'Succeeded' : 'Failed';
      if (phase !== status.phase) await this.#api('PATCH', `${path}/status`, { status: { phase } });
      return;
    }
    if (this.broken.has(name)) child?.kill('SIGKILL');
    else if (!runs) container.running = this.#pods.start(name, spec);
    container.failures = runs && (await this.#probe(pod)) ? 0 : container.failures + 1;
    // As in Kubernetes, a running container stays ready until `failureThreshold`. One probe may meet a change of leader.
    const failuresMax = runs && isReady(pod) ? spec.containers[0].readinessProbe.failureThreshold : 1;
    const passes = container.failures < failuresMax;
    if (passes === isReady(pod) && status.phase === 'Running') return;
    // The early date spares the test `minReadySeconds`.
    const conditions = [
      { type: 'Ready', status: passes ? 'True' : 'False', lastTransitionTime: '2020-01-01T00:00:00Z' },
    ];
    await this.#api('PATCH', `${path}/status`, { status: { phase: 'Running', conditions } });
  }

  #probe({ metadata, spec }: Manifest): Promise<boolean> {
    const [{ ports, readinessProbe }] = spec.containers;
    const { path, port: name } = readinessProbe.httpGet;
    const port = ports.find((each: Manifest) => each.name === name).containerPort;
    const answer = https({ host: this.#pods.addresses.get(metadata.name), port, path, rejectUnauthorized: false });
    return answer.then(
      ({ status }) => status === 200,
      () => false,
    );
  }

  async #stop({ metadata: { name }, spec }: Manifest, container: Container): Promise<void> {
    container.isStopping = true;
    await this.#pods
      .exec(name, spec, spec.containers[0].lifecycle?.preStop.exec.command ?? ['true'])
      .catch(() => undefined);
    const replicas = this.listed.filter((pod) => pod.spec.restartPolicy !== 'Never' && pod.metadata.name !== name);
    this.stops.push({
      pod: name,
      unready: replicas.filter((pod) => !isReady(pod)).map(({ metadata }) => metadata.name),
    });
    container.running?.child.kill('SIGTERM');
  }
}

function isReady({ status }: Manifest): boolean {
  return status.conditions?.some((each: Manifest) => each.type === 'Ready' && each.status === 'True') === true;
}
