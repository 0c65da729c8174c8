import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import t, { type Test } from 'tap';
import type { ClusterDocument, LabDocument, RunDocument, SavedTimeline } from '../../src/lab/live/documents.js';
import { accessibilityProblems, launchBrowser, NARROW, openPage, overflows } from '../fixtures/browser.js';
import { RunningLab, threeReplicas } from '../fixtures/lab.js';
import { until } from '../fixtures/until.js';

function button(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole('button', { name, exact: true });
}

function card(page: Page, name: string): Locator {
  return page.getByRole('region', { name });
}

/** Waits until the diagram shows a replica in a role or state. */
function shows(page: Page, replica: string, role: string): Promise<void> {
  return button(card(page, 'Replicas'), new RegExp(`^${replica} (${role})`)).waitFor();
}

/** Presses a button once it is enabled and its last action has ended. */
function press(page: Page, name: string): Promise<void> {
  return button(page, name).and(page.locator('[aria-disabled=false][aria-busy=false]')).click();
}

async function killsTheLeader(t: Test, page: Page, lab: RunningLab): Promise<void> {
  await lab.untilHealthy();
  await press(page, 'Kill the leader');
  const { replicas } = await lab.until('cluster', (cluster) =>
    cluster.replicas.some(({ state }) => state === 'killed'),
  );
  const killed = replicas.find(({ state }) => state === 'killed')?.name ?? '';
  await shows(page, killed, 'Killed');
  await shows(page, `(?!${killed})n\\d`, 'Leader');
  await page.getByText(new RegExp(`^After “kill ${killed}”: n\\d is elected Raft leader`)).waitFor();
  await page.getByRole('row', { name: new RegExp(`^${killed} \\w+ down down down down$`) }).waitFor();

  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Save')]);
  const saved = JSON.parse(readFileSync(await download.path(), 'utf8')) as SavedTimeline;
  t.strictSame(saved.faults, [{ at_ms: 1000, fault: `kill ${killed}` }]);
  await press(page, 'Replay');
  await card(page, 'Replay of a timeline').getByText('As expected', { exact: true }).waitFor();
  await shows(page, killed, 'Killed');
  await button(page, 'All scenarios').click();
  await press(page, 'Repair');
  await shows(page, killed, 'Follower|Leader');
}

async function injectsEachFault(page: Page, lab: RunningLab): Promise<void> {
  const causes = async (name: string, holds: (cluster: ClusterDocument) => boolean): Promise<void> => {
    await press(page, name);
    await lab.until('cluster', holds);
  };
  await lab.untilHealthy();
  for (const quorum of [2, 1]) {
    await page.getByLabel('Write quorum of semisync').selectOption(String(quorum));
    await card(page, 'Timeline').getByRole('listitem').getByText(`quorum ${quorum}`).waitFor();
  }

  const { leaders } = await lab.untilHealthy();
  const target = leaders.raft === 'n2' ? 'n3' : 'n2';
  await button(card(page, 'Replicas'), new RegExp(`^${target} `)).click();
  await press(page, 'Lead');
  await lab.until('timeline', (entries) => entries.some(({ text }) => text === `lead ${target}`));
  await button(page, 'semisync').click();
  await button(card(page, 'Replicas'), /^n\d Leader, in /).waitFor(); // Only a raft leader has a term.
  await button(page, 'raft').click();

  await page.getByLabel('Target of the fault').selectOption({ label: 'Region eu' });
  await press(page, 'Shift clock');
  await page.getByText('clock +1 min').waitFor();
  await causes('Fix clock', ({ has_faults: hasFaults }) => !hasFaults);
  await press(page, 'Delay');
  await press(page, 'Drop');
  await page.getByText('200 ms of delay and 20 % loss on n1–n2, n1–n3').waitFor();
  await causes('Heal', ({ links }) => links.length === 0);
  for (const [name, state] of [
    ['Pause', 'Paused'],
    ['Resume', 'Follower|Leader'],
    ['Kill', 'Killed'],
    ['Restart', 'Follower|Leader'],
  ] as const) {
    await press(page, name);
    await shows(page, 'n1', state);
  }
}

async function provesAnomalies(t: Test, page: Page): Promise<void> {
  await press(page, 'Cut off');
  await page
    .getByRole('list', { name: 'Broken links' })
    .getByText(/n1.*n2, n3/)
    .waitFor();
  await button(page, 'Violated: show the proof that lww is not linearizable').click();
  const evidence = page.getByRole('group', { name: 'Evidence' });
  await evidence.getByRole('heading', { name: 'Proof that lww is not linearizable' }).waitFor();
  t.matchStrict(await evidence.innerText(), /\[1\][^]*put round-\d+\/[xy] = "\d+"[^]*get round-\d+\/[xy] → /);
  await page.getByRole('row', { name: /^Linearizable Holds / }).waitFor();
  t.strictSame(await accessibilityProblems(page), [], 'during a partition, with a proof');
  await evidence.getByLabel('Operations to show').selectOption('');
  await evidence.getByRole('heading', { name: 'Latest operations' }).waitFor();

  await page.getByLabel('Any fault').fill('kill <b>n9</b>');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('"<b>n9</b>" is no replica').waitFor();
  await button(page, 'Dismiss').click();
  await page.getByLabel('Any fault').fill('heal eu');
  await button(page, 'Inject').click();
  await card(page, 'Timeline').getByRole('listitem').getByText('heal n1').nth(1).waitFor();
  await press(page, 'Clear');
  await button(page, 'Save').and(page.locator('[aria-disabled=true]')).waitFor();
}

/** The saved timeline has the faults that were in force before it, and outlasts a stopped replay. */
async function keepsTheRecording(t: Test, page: Page, lab: RunningLab): Promise<void> {
  const saved = (): Promise<SavedTimeline> => lab.remote.request('timeline');
  await lab.untilHealthy();
  await lab.apply('pause n3');
  await press(page, 'Clear');
  await lab.until('recorded', (count) => count === 0);
  await lab.apply('resume n3');
  await lab.until('recorded', (count) => count === 1);
  const { faults, setup } = await saved();
  t.equal(setup.at(-1), 'pause n3');
  const timeline = { setup, faults: [...faults, { at_ms: 3_600_000, fault: 'kill n1' }] };
  const { id } = await lab.remote.request<RunDocument>('run', { timeline });
  await lab.until('run', (run) => run?.id === id && run.steps[0]?.observations[0]?.text === '$ resume n3');
  await press(page, 'Stop');
  await lab.until('run', (run) => run?.state === 'stopped');
  t.strictSame(await saved(), timeline);
  await press(page, 'Clear');
}

/** The leader logs the change unless it has missed its followers already, so the page may rightly say either. */
async function changesTheQuorumUnconfirmed(t: Test, page: Page, lab: RunningLab): Promise<void> {
  await lab.untilHealthy();
  await lab.apply('lead n1 semisync');
  await lab.apply('pause n2,n3');
  await page.getByLabel('Write quorum of semisync').selectOption('2');
  const message = await page.getByRole('alert').innerText();
  const [first] = (await lab.remote.request<LabDocument>('state')).cluster.replicas;
  const isLogged = async (): Promise<boolean> => {
    const answer = await fetch(`${first?.http}/admin/quorum?keyspace=lab-semisync`);
    return ((await answer.json()) as { write_quorum: number }).write_quorum === 2;
  };
  t.equal(message.startsWith('The outcome is unknown'), await isLogged(), message);
  await button(page, 'Dismiss').click();
  await lab.apply('repair');
  await lab.untilHealthy();
  const listed = card(page, 'Timeline').getByRole('listitem').getByText('quorum 2');
  await until('the change is listed or rolled back', async () => (await listed.count()) > 0 || !(await isLogged()));
  await lab.apply('quorum 1');
}

async function repairsDamage(page: Page, lab: RunningLab): Promise<void> {
  await lab.untilHealthy();
  await lab.apply('corrupt n2');
  await lab.apply('corrupt n2');
  await page.getByText('The data of n2 is lost or damaged').waitFor();
  await card(page, 'Timeline').getByText('n2 has replaced its damaged data').waitFor();
  await page.getByText('Break something').waitFor();
}

async function runsScenarios(t: Test, page: Page, lab: RunningLab): Promise<void> {
  t.ok(await button(page, /^A region is lost This scenario needs the regions/).isDisabled());
  await button(page, /^A causal read waits/).focus();
  await page.keyboard.press('Enter');
  await page.getByRole('log', { name: 'Steps' }).waitFor();
  // The page pauses before each step for its reader, so the run that is checked is begun without the pauses.
  await lab.remote.request('stop', {});
  await page.getByText(/^(Stopped|As expected)$/).waitFor();
  const { id } = await lab.remote.request<RunDocument>('run', { name: 'causal-read' });
  await lab.until('run', (run) => run?.id === id && run.state === 'passed');
  await card(page, 'A causal read waits for its cause').getByText('As expected', { exact: true }).waitFor();
  await button(page, 'Show the proof').click();
  await page.getByRole('row', { name: /Cem at n3 get run-\d+\/question → absent/ }).waitFor();
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize(NARROW);
  await page.locator('[data-theme=dark] .ring.small').waitFor();
  t.notOk(await overflows(page));
  t.strictSame(await accessibilityProblems(page), [], 'after a scenario, dark and narrow');

  const upload = async (text: string): Promise<void> => {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Load')]);
    await chooser.setFiles({ name: 'saved.json', mimeType: 'application/json', buffer: Buffer.from(text) });
  };
  await upload('{');
  await page.getByText('saved.json is not a saved timeline').waitFor();
  await button(page, 'Dismiss').click();
  await upload('{"name":"kvorum"}');
  await page.getByText('The file is not a saved timeline').waitFor();
  await button(page, 'Dismiss').click();
  await upload(JSON.stringify({ faults: [{ at_ms: 0, fault: 'resume n1' }] }));
  await page.getByText('Unexpected: n1 is not paused').waitFor();
  await upload(JSON.stringify({ faults: [{ at_ms: 3_600_000, fault: 'kill all' }] }));
  await press(page, 'Stop');
  await lab.until('run', (run) => run?.state === 'stopped');
}

t.test('the page of the lab', async (t) => {
  const lab = await RunningLab.start(t, threeReplicas());
  const browser = await launchBrowser();
  t.teardown(() => browser.close());
  const page = await openPage(t, browser, lab.url);
  await killsTheLeader(t, page, lab);
  await injectsEachFault(page, lab);
  await provesAnomalies(t, page);
  await keepsTheRecording(t, page, lab);
  await changesTheQuorumUnconfirmed(t, page, lab);
  await repairsDamage(page, lab);
  await runsScenarios(t, page, lab);

  // The other views come from n1, until it is gone.
  await press(page, 'Wipe');
  await shows(page, 'n1', 'Wiped');
  await page.getByRole('link', { name: 'Overview' }).click();
  await button(page, /^n1 Down/).waitFor();
  await page.getByRole('link', { name: 'Lab' }).click();
  await press(page, 'Restart');
  await card(page, 'Timeline').getByText('n1 is rebuilt from its peers, and votes again').waitFor();
  await lab.apply('wipe n1,n2');
  await press(page, 'Repair');
  await page
    .getByRole('list', { name: 'Other faults' })
    .getByText(/n1: .* only Reset helps$/)
    .waitFor();
  t.notMatch(
    await page
      .getByRole('row', { name: /^n1 eu/ })
      .getByRole('cell')
      .last()
      .innerText(),
    /leader/,
  );
  await press(page, 'Reset');
  await lab.until('cluster', ({ replicas }) => replicas[0]?.id === 'n1');

  lab.child.kill('SIGINT');
  await page.getByText('The lab has stopped').waitFor();
});
