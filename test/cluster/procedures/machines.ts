import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { CALM } from '../../fixtures/calm.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { CURRENT_CLI } from '../../compat/build.js';
import { until } from '../../fixtures/until.js';
import { commandsOf } from './page.js';

/** What comes at once comes later on a machine with too much to do. */
export const PATIENCE_MS = 180_000;
const PROGRAM = fileURLToPath(new URL('program.js', import.meta.url));
const WRITES = 50;

/** No replica is elected anew, and no command gives up, because the machine is busy. */
const CALM_ENV = { KVORUM_TIMING_ELECTION_TIMEOUT_MS: CALM.electionTimeoutMs.join(), KVORUM_TIMEOUT: '60000' };

/**
 * The machines of docs/deploy.md: a host is a folder with a loopback address of its own, where the services run that the commands of
 * the page start. `db1` is db1 of the page, `web1` has the program that writes.
 */
export class Machines {
  readonly #folder = mkdtempSync(join(tmpdir(), 'kvorum-machines-'));
  /** Of the hosts db1, db2, …, without the last number. */
  readonly network = `127.${randomInt(30, 250)}.${randomInt(0, 250)}`;
  readonly #env: Readonly<Record<string, string>>;

  /** `build`: of the version that runs on the hosts first. `env`: of the shell in which commands are typed. */
  constructor(build: string, env: Readonly<Record<string, string>> = {}) {
    const bin = join(this.#folder, 'bin');
    mkdirSync(bin);
    writeFileSync(join(bin, 'kvorum'), `#!/bin/sh\nexec node '${CURRENT_CLI}' "$@"\n`);
    chmodSync(join(bin, 'kvorum'), 0o755);
    const root = projectRoot();
    for (let n = 1; n <= 10; n++) {
      const modules = join(this.host(`${this.network}.${n}`), 'opt/kvorum/node_modules');
      mkdirSync(modules, { recursive: true });
      symlinkSync(build, join(modules, 'kvorum'));
      copyFileSync(
        join(root, 'configs/service/kvorum.service'),
        join(this.host(`${this.network}.${n}`), 'kvorum.service'),
      );
    }
    mkdirSync(join(this.host('web1'), 'opt'), { recursive: true });
    symlinkSync(PROGRAM, join(this.host('web1'), 'opt/shop.js'));
    writeFileSync(join(this.host('web1'), 'shop.service'), 'ExecStart=/usr/bin/node /opt/shop.js\n');
    const path = `${bin}:${process.env['PATH']}`;
    this.#env = {
      PATH: path,
      HOSTS: join(this.#folder, 'hosts'),
      PACKAGE: root,
      NODE_COMPILE_CACHE: join(this.#folder, 'compiled'),
      ...CALM_ENV,
      ...env,
    };
  }

  address(n: number): string {
    return `${this.network}.${n}`;
  }

  host(name: string): string {
    return join(this.#folder, 'hosts', name);
  }

  write(host: string, file: string, text: string): void {
    writeFileSync(join(this.host(host), file), text);
  }

  read(host: string, file: string): string {
    return readFileSync(join(this.host(host), file), 'utf8');
  }

  /** Types the commands under a heading of a page. */
  async follow(page: string, heading: string): Promise<void> {
    await this.type(commandsOf(page, heading));
  }

  /** All commands are typed in one shell, as it seems: variables and the directory stay. Resolves to their output. */
  type(commands: string): Promise<string> {
    const state = join(this.#folder, 'shell');
    return this.#run(
      `if [ -f '${state}' ]; then . '${state}'; fi\n${commands}\n{ export -p; echo "cd '$PWD'"; } > '${state}'`,
    );
  }

  /** Kills the replica of a host at once, and restarts it as its unit would. Commands may be running meanwhile. */
  async crash(n: number): Promise<void> {
    await this.#run(`ssh root@db${n} 'systemctl kill kvorum; systemctl start kvorum'`);
  }

  async #run(commands: string): Promise<string> {
    const named = (text: string): string => text.replaceAll(/\bdb(?=[\d$])/g, `${this.network}.`);
    const script = `. '${join(projectRoot(), 'test/cluster/procedures/hosts.sh')}'\n${named(commands)}`;
    const cwd = this.#folder;
    const child = spawn('bash', ['-euo', 'pipefail', '-c', script], {
      cwd,
      env: Object.fromEntries(Object.entries(this.#env).map(([name, value]) => [name, named(value)])),
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => (output += text));
    }
    const [exit] = (await once(child, 'close')) as [number | null];
    if (exit !== 0) throw new Error(`exit code ${exit} after:\n${output}`);
    return output;
  }

  /** Each key that the program was promised, with the milliseconds that it took, in their order. */
  get acknowledged(): readonly (readonly [string, string])[] {
    return this.#lines('acknowledged').map((line) => line.split(' ') as [string, string]);
  }

  get failed(): readonly string[] {
    return this.#lines('failed');
  }

  #lines(name: string): string[] {
    const file = join(this.host('web1'), name);
    return existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  }

  /** Resolves when the program goes on writing. */
  async writesGoOn(): Promise<void> {
    const from = this.acknowledged.length;
    await until('further writes', () => this.acknowledged.length > from + WRITES, { timeoutMs: PATIENCE_MS });
  }

  /** Ends every process that was started as a service, and removes the folders. */
  close(): void {
    for (const host of readdirSync(join(this.#folder, 'hosts'))) {
      for (const file of readdirSync(this.host(host)).filter((name) => name.endsWith('.pid'))) {
        try {
          process.kill(Number(readFileSync(join(this.host(host), file), 'utf8')), 'SIGKILL');
        } catch {
          // It has ended.
        }
      }
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
