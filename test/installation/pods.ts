import { spawn, type PromiseWithChild } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import { CURRENT_CLI } from '../compat/build.js';
import { find, secretValue, type Manifest } from '../fixtures/helm.js';

export type Running = PromiseWithChild<{ stdout: string; stderr: string }>;

/** Stands in for the cluster's DNS. No other name resolves. */
const resolverOf = (hosts: object): string => `
const dns = require('node:dns');
const hosts = ${JSON.stringify(hosts)};
for (const api of [dns, dns.promises]) {
  const { lookup } = api;
  api.lookup = (name, ...rest) => {
    const address = hosts[name] ?? name;
    if (!/^127[.]/.test(address)) throw new Error(name + ' is not in the DNS of the cluster');
    return lookup(address, ...rest);
  };
}
require('node:module').syncBuiltinESMExports();
`;

/**
 * Stands in for the kubelet: runs rendered containers as processes. Mount paths move into a directory for each pod, and the
 * wildcard address becomes a loopback address for each pod. Commands, variables and files are otherwise as rendered.
 */
export class Pods {
  /** The addresses of the StatefulSet's pods, by name. */
  readonly addresses = new Map<string, string>();
  readonly #folder: string;
  /** The source of ConfigMaps and Secrets. */
  manifests: readonly Manifest[];
  readonly #started: Running[] = [];

  constructor(t: Test, folder: string, manifests: readonly Manifest[]) {
    this.#folder = folder;
    this.manifests = manifests;
    const { metadata, spec } = find(manifests, 'StatefulSet');
    for (let at = 0; at < spec.replicas; at++) this.addresses.set(`${metadata.name}-${at}`, `127.0.0.${21 + at}`);
    const domain = `${spec.serviceName}.${metadata.namespace}.svc.cluster.local`;
    const hosts = Object.fromEntries([...this.addresses].map(([pod, address]) => [`${pod}.${domain}`, address]));
    // The Service leads to the last pod.
    hosts[`${metadata.name}.${metadata.namespace}.svc.cluster.local`] = `127.0.0.${20 + spec.replicas}`;
    writeFileSync(join(folder, 'resolver.cjs'), resolverOf(hosts));
    const script = `#!/bin/sh\nexec '${process.execPath}' '${CURRENT_CLI}' "$@"\n`;
    writeFileSync(join(folder, 'kvorum'), script, { mode: 0o755 });
    t.teardown(async () => {
      for (const { child } of this.#started) child.kill('SIGKILL');
      for (const ended of await Promise.allSettled(this.#started)) {
        if (!t.passing() && ended.status === 'rejected') t.comment(String(ended.reason));
      }
    });
  }

  /** Mounts the volumes, and runs the container's command. A pod of the same name finds its earlier files. */
  start(pod: string, spec: Manifest): Running {
    this.mount(pod, spec);
    return this.exec(pod, spec, spec.containers[0].command);
  }

  mount(pod: string, spec: Manifest): void {
    const [{ volumeMounts }] = spec.containers;
    for (const { mountPath, name } of volumeMounts) {
      const path = join(this.#folder, pod, mountPath);
      mkdirSync(path, { recursive: true });
      const { configMap, secret } = spec.volumes.find((volume: Manifest) => volume.name === name) ?? {};
      if (secret !== undefined) {
        const files = Object.entries<string>(find(this.manifests, 'Secret', secret.secretName).data);
        for (const [file, content] of files) writeFileSync(join(path, file), content, 'base64');
      } else if (configMap !== undefined) {
        const files = Object.entries<string>(find(this.manifests, 'ConfigMap', configMap.name).data);
        const address = this.addresses.get(pod) ?? '127.0.0.1';
        for (const [file, content] of files) writeFileSync(join(path, file), content.replaceAll(/\*(?=:\d)/g, address));
      }
    }
  }

  /** Like `kubectl exec`. Rejects unless the command exits with 0. */
  exec(pod: string, spec: Manifest, command: readonly string[]): Running {
    const root = join(this.#folder, pod);
    const [container] = spec.containers;
    const rooted = (word: string): string => {
      if (!/^\/\w/.test(word)) return word;
      const isMounted = container.volumeMounts.some(({ mountPath }: Manifest) =>
        `${word}/`.startsWith(`${mountPath}/`),
      );
      if (!isMounted) throw new Error(`${word} is on no volume`);
      return join(root, word);
    };
    const env: Record<string, string> = {
      PATH: `${this.#folder}:${process.env['PATH']}`,
      NODE_OPTIONS: `--require "${join(this.#folder, 'resolver.cjs')}"`,
    };
    const expanded = (word: string): string =>
      rooted(word).replaceAll(/\$\((\w+)\)/g, (whole, name: string) => env[name] ?? whole);
    for (const { name, value, valueFrom } of container.env) {
      if (valueFrom === undefined) env[name] = expanded(value);
      else if (valueFrom.fieldRef?.fieldPath === 'metadata.name') env[name] = pod;
      else env[name] = secretValue(this.manifests, valueFrom.secretKeyRef);
    }
    const running = runContained(command.map(expanded), root, env);
    running.catch(() => undefined); // The teardown reports it.
    this.#started.push(running);
    return running;
  }
}

/** As in a container, the end of the first process ends its children. */
function runContained([program = '', ...args]: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Running {
  const child = spawn(program, args, { cwd, env, detached: true });
  child.on('exit', () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      // The process group is empty.
    }
  });
  const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]).then(([stdout, stderr]) => {
    if (child.exitCode !== 0) throw new Error(`${program} in ${cwd} has failed: ${stderr}`);
    return { stdout, stderr };
  });
  return Object.assign(ended, { child });
}

export async function https(options: RequestOptions, body?: object): Promise<{ status: number; body: string }> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ agent: false, signal: AbortSignal.timeout(30_000), ...options }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body));
  });
  return { status: response.statusCode ?? 0, body: await text(response) };
}
