import { isWildcard, overlaps, formatAddress } from './address.js';
import { compare, later, listeners, report, type CheckContext, type Listener } from './check-context.js';
import { checkDelays } from './check-delays.js';
import { checkExposure } from './check-exposure.js';
import { checkKeyspaces, votes } from './check-keyspaces.js';
import { names } from './resolve.js';
import type { SourcePath } from './source.js';
import { isRecord, show, valueAt } from './validate.js';

/** Runs all checks that involve more than one option. */
export function crossCheck(context: CheckContext): void {
  checkVariables(context);
  checkReplicaIds(context);
  checkLocal(context);
  checkVoters(context);
  checkAddresses(context);
  checkExposure(context);
  checkKeyspaces(context);
  checkTiming(context);
  checkDelays(context);
  checkSession(context);
  checkSupervisor(context);
}

/** A path may begin with HOME, and `dataDir` has a check of its own (data-dir.ts). */
const VARIABLE = /(?!^\$\{HOME\}(?:\/|$))\$\{[a-z_]\w*(?::?[-?][^}]*)?\}/i;

/** Nothing replaces a variable, so its name would become the value, and a password would be known to every reader of the file. */
function checkVariables(context: CheckContext): void {
  for (const [path, given] of context.values) {
    if (path === 'dataDir' || ![given.value].flat().some((text) => typeof text === 'string' && VARIABLE.test(text)))
      continue;
    const way =
      path === 'auth.password'
        ? 'Set KVORUM_AUTH_PASSWORD to the password itself, or use auth.passwordFile, which takes any text'
        : `Write the value, or let the shell pass it with --set ${path}="$NAME"`;
    report(context, 'error', given, `${path} has the form \${NAME}, and no variable is replaced. ${way}`);
  }
}

function checkReplicaIds(context: CheckContext): void {
  const replicas = valueAt(context.source.value, ['replicas']);
  if (!Array.isArray(replicas)) return;
  const lines = new Map<string, number>();
  for (const at of replicas.keys()) {
    const path: SourcePath = ['replicas', at, 'id'];
    const id = valueAt(context.source.value, path);
    if (typeof id !== 'string') continue;
    const place = context.source.locate(path, 'value');
    const first = lines.get(id);
    if (first === undefined) lines.set(id, place.at.line);
    else {
      const message = `the replica id ${show(id)} is used on line ${first} and again on line ${place.at.line}: ids are unique`;
      context.reporter.report('error', place.at, message, place.excerpt);
    }
  }
}

function checkLocal(context: CheckContext): void {
  const given = context.values.get('local');
  if (given === undefined || !Array.isArray(given.value)) return;
  const ids = names(context.values, 'replicas');
  for (const [at, id] of given.value.entries()) {
    if (ids.includes(String(id))) continue;
    const message = `local names ${show(id)}, which is no replica of this topology: replicas are ${ids.join(', ')}`;
    if (given.origin.kind === 'file') {
      const place = context.source.locate(['local', at], 'value');
      context.reporter.report('error', place.at, message, place.excerpt);
    } else context.reporter.report('error', given.origin, message);
  }
}

function checkVoters(context: CheckContext): void {
  const replicas = valueAt(context.source.value, ['replicas']);
  const joining = names(context.values, 'replicas').filter(
    (id) => context.values.get(`replicas.${id}.joining`)?.value === true,
  );
  const count = Array.isArray(replicas) ? replicas.length - joining.length : 0;
  // Once replicas have joined, the file does not give the number of voters; `kvorum doctor` checks it instead.
  if (count <= 0 || count % 2 === 1 || joining.length > 0 || !votes(context)) return;
  const survives = count / 2 - 1;
  const message =
    `${count} voters survive ${survives === 0 ? 'no failure' : failures(survives)}, ` +
    `no more than ${count - 1} would: ${count + 1} survive ${failures(count / 2)}`;
  const { at, excerpt } = context.source.locate(['replicas'], 'key');
  context.reporter.report('warning', at, message, excerpt);
}

function failures(count: number): string {
  return count === 1 ? '1 failure' : `${count} failures`;
}

function checkAddresses(context: CheckContext): void {
  const all = listeners(context);
  for (const [at, listener] of all.entries()) {
    checkOneAddress(context, listener);
    const earlier = all.slice(0, at);
    const same = earlier.find((other) => overlaps(other.advertise, listener.advertise));
    const clash =
      same ?? earlier.find((other) => sharesHost(context, other, listener) && overlaps(other.listen, listener.listen));
    if (clash === undefined) continue;
    const [mine, theirs] = same === undefined ? [listener.listen, clash.listen] : [listener.advertise, clash.advertise];
    const where = clash.given.origin.kind === 'file' ? ` (line ${clash.given.origin.line})` : '';
    const twice = formatAddress(mine) === formatAddress(theirs) ? '' : ` (${formatAddress(theirs)})`;
    report(
      context,
      'error',
      listener.given,
      `${listener.path} is ${formatAddress(mine)}: ${clash.path}${where} has that address already${twice}`,
    );
  }
}

/** Whether two listeners are known to run on the same host. Replicas that are not local may run anywhere. */
function sharesHost(context: CheckContext, a: Listener, b: Listener): boolean {
  const local = context.values.get('local')?.value;
  if (a.replica === b.replica) return true;
  return !Array.isArray(local) || (local.includes(a.replica) && local.includes(b.replica));
}

function checkOneAddress(context: CheckContext, listener: Listener): void {
  const { advertise, listen, path, given } = listener;
  if (isWildcard(advertise.host)) {
    const explicit = isRecord(given.value) && given.value['advertise'] !== undefined;
    const message = explicit
      ? `${path} advertises ${formatAddress(advertise)}, which means "every interface": others cannot connect to that; ` +
        `name the address or host name under which they reach this replica`
      : `${path} listens on ${formatAddress(listen)}, which means "every interface", so others would not know where to connect; ` +
        `write { listen: "${formatAddress(listen)}", advertise: "host:${advertise.port}" } with the name or address of this host`;
    report(context, 'error', given, message);
  }
  if (advertise.port === 0 && path.endsWith('.peer') && names(context.values, 'replicas').length > 1) {
    report(context, 'error', given, `${path} has port 0: the other replicas must know the port beforehand`);
  }
}

function checkTiming(context: CheckContext): void {
  checkElection(context);
  compare(context, 'timing.heartbeatMs', 'timing.electionTimeoutMs', (heartbeat, election, words) => {
    if (heartbeat.first * 2 < election.first) return;
    const message = `${words}: more than two heartbeats must fit into the shortest election timeout`;
    report(context, 'error', later(heartbeat.given, election.given), message);
  });
  compare(context, 'timing.tickMs', 'timing.heartbeatMs', (tick, heartbeat, words) => {
    if (tick.first <= heartbeat.first) return;
    report(context, 'error', later(tick.given, heartbeat.given), `${words}: a tick is at most a heartbeat`);
  });
  compare(context, 'timing.requestTimeoutMs', 'timing.electionTimeoutMs', (timeout, election, words) => {
    if (timeout.first >= election.last) return;
    report(context, 'warning', later(timeout.given, election.given), `${words}: requests fail in every election`);
  });
  compare(context, 'timing.diskStallMs', 'timing.electionTimeoutMs', (stall, election, words) => {
    if (stall.first >= election.last) return;
    report(context, 'warning', later(stall.given, election.given), `${words}: a brief disk stall causes an election`);
  });
}

function checkElection(context: CheckContext): void {
  compare(context, 'timing.electionTimeoutMs', 'timing.electionTimeoutMs', ({ first, last, given }) => {
    const read = `${given.path} is [${first}, ${last}]`;
    if (first > last) {
      report(context, 'error', given, `${read}: the minimum is above the maximum; write [${last}, ${first}]`);
    } else if (first === last) {
      const why = 'without randomization, elections keep ending in split votes';
      report(context, 'error', given, `${read}: ${why}; write [${first}, ${first * 2}]`);
    }
  });
}

function checkSession(context: CheckContext): void {
  compare(context, 'session.waitMs', 'timing.requestTimeoutMs', (wait, timeout, words) => {
    if (wait.first < timeout.first) return;
    const message = `${words}: requests time out before their missing dependencies are reported`;
    report(context, 'warning', later(wait.given, timeout.given), message);
  });
}

function checkSupervisor(context: CheckContext): void {
  compare(context, 'supervisor.backoffMinMs', 'supervisor.backoffMaxMs', (min, max, words) => {
    if (min.first <= max.first) return;
    report(context, 'error', later(min.given, max.given), `${words}: the minimum is above the maximum`);
  });
}
