// Maps the pods of the StatefulSet to the members of the cluster. It only records intents, which the cluster carries out.
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 2000;
const REQUEST_MS = 20_000;
/** Lets the Service drop the pod before its ports close. */
const UNLIST_MS = 5000;

const { env } = process;
const { domain, name, ports } = JSON.parse(env.STATEFUL_SET);
const addressOf = (pod, kind) => `${pod}.${domain}:${ports[kind]}`;
const log = (line) => process.stderr.write(`${line}\n`);

/** A replica's pod reads their number from the ConfigMap, so that scaling does not restart it. */
function pods() {
  const length = Number(env.REPLICAS ?? readFileSync(env.REPLICAS_FILE, 'utf8'));
  return Array.from({ length }, (_, ordinal) => `${name}-${ordinal}`);
}

async function ask(pod, method, path, body) {
  const [ca, cert, key] = [env.KVORUM_CA, env.KVORUM_CERT, env.KVORUM_KEY].map((file) => readFileSync(file));
  const password = readFileSync(env.KVORUM_PASSWORD_FILE, 'utf8').replace(/\r?\n$/, '');
  const auth = path === '/readyz' ? undefined : `${env.KVORUM_USER}:${password}`;
  const headers = { 'content-type': 'application/json' };
  const options = { auth, ca, cert, headers, key, method, agent: false, signal: AbortSignal.timeout(REQUEST_MS) };
  const response = await new Promise((resolve, reject) => {
    request(`https://${addressOf(pod, 'http')}${path}`, options, resolve)
      .on('error', reject)
      .end(JSON.stringify(body));
  });
  const content = await text(response);
  if (response.statusCode >= 300) throw new Error(`${pod}: ${method} ${path}: ${content}`);
  return content;
}

function isReady(pod) {
  return ask(pod, 'GET', '/readyz').then(
    () => true,
    () => false,
  );
}

async function unready(some) {
  const answers = await Promise.all(some.map(isReady));
  return some.filter((_, at) => !answers[at]);
}

/** The members according to the first of `some` that knows a leader; null if none does. */
function viewAmong(some) {
  const viewAt = async (pod) => {
    const { changes = [], keyspaces, members } = JSON.parse(await ask(pod, 'GET', '/admin/members'));
    if (!keyspaces.some(({ leader, leaders = {} }) => leader !== null || Object.keys(leaders).length > 0))
      throw new Error(`${pod} knows no leader`);
    const listed = members.filter(({ role }) => role !== 'removed');
    const awaited = changes.filter(({ id, state }) => state === 'joining' && !listed.some((each) => each.id === id));
    const leaving = changes.filter(({ state }) => state === 'leaving');
    return { pod, present: [...listed, ...awaited], leaving, used: members.map(({ id }) => id) };
  };
  return Promise.any(some.map(viewAt)).catch(() => null);
}

/** The id of the member at this pod's address, which is added if there is none; null while that is not possible. */
async function enrol(pod) {
  const view = await viewAmong(pods().filter((other) => other !== pod));
  if (view === null) return null;
  const [peer, http, redis] = ['peer', 'http', 'redis'].map((kind) => addressOf(pod, kind));
  const known = view.present.find((member) => member.peer === peer);
  if (known !== undefined) return known.id;
  // During a removal, or beyond the last ordinal, this pod may be one that the release is shrinking away.
  if (view.leaving.length > 0 || !pods().includes(pod)) return null;
  let id = pod;
  for (let count = 2; view.used.includes(id); count++) id = `${pod}-${count}`;
  await ask(view.pod, 'POST', '/admin/members', { id, peer, http, redis, promote: true, detach: true });
  return id;
}

/** Runs beside a replica until it is ready, and restarts the container if the replica needs another id. */
async function join() {
  const generationOf = (id) => Number(id.slice(env.POD_NAME.length + 1));
  for (await sleep(POLL_MS); !(await isReady(env.POD_NAME)); await sleep(POLL_MS)) {
    const id = await enrol(env.POD_NAME).catch((error) => void log(error.message));
    // A peer that is catching up may still list an earlier id.
    if (!id || !(generationOf(id) > generationOf(env.REPLICA_ID))) continue;
    log(`${env.REPLICA_ID} was removed, and its data directory is no longer used. The pod restarts as ${id}`);
    const file = `${env.KVORUM_DATA_DIR}/replica-id`;
    writeFileSync(`${file}.tmp`, id, { flush: true });
    renameSync(`${file}.tmp`, file);
    process.kill(Number(env.REPLICA_PID), 'SIGTERM');
    return;
  }
}

/** Keeps a ready replica running while another is down: the StatefulSet controller waits only for higher ordinals. */
async function stop() {
  for (;;) {
    const down = await unready([env.POD_NAME, ...pods()]);
    if (down.length === 0 || down.includes(env.POD_NAME)) return await sleep(UNLIST_MS);
    await sleep(POLL_MS);
  }
}

/** Orders the removal of all of `members`, or of none. */
async function removeAll(pod, members) {
  const down = members.find(({ connected }) => connected === false);
  if (down !== undefined)
    throw new Error(
      `${down.id} is down, and cannot hand over its writes. Start it, or run: kvorum member remove ${down.id}`,
    );
  try {
    for (const { id } of members) await ask(pod, 'DELETE', `/admin/members/${id}?detach=true`);
  } catch (error) {
    await Promise.allSettled(members.map(({ id }) => ask(pod, 'POST', `/admin/members/${id}/cancel`, {})));
    throw error;
  }
}

/** Removes the members of the pods that the release is about to delete. */
async function shrink() {
  const staying = pods().map((pod) => addressOf(pod, 'peer'));
  const isSurplus = ({ peer }) => peer?.endsWith(addressOf('', 'peer')) === true && !staying.includes(peer);
  const ordered = new Set();
  for (; ; await sleep(POLL_MS)) {
    const view = await viewAmong(pods());
    if (view === null) {
      log('No pod answers with a leader');
      // The rollback of a broken release must not depend on that release.
      if (ordered.size === 0 && env.SHRINKS !== 'true') return;
      continue;
    }
    const surplus = view.present.filter(isSurplus);
    for (const { id } of surplus) ordered.add(id);
    const leaving = view.leaving.filter(({ id }) => ordered.has(id));
    if (surplus.length + leaving.length === 0) return;
    for (const { id, waits_for: waitsFor } of leaving) log(`${id} waits for ${waitsFor}`);
    await removeAll(
      view.pod,
      surplus.filter(({ id }) => !leaving.some((each) => each.id === id)),
    );
  }
}

await { join, shrink, stop }[process.argv.at(-1)]().catch((error) => {
  log(error.message);
  process.exitCode = 1;
});
