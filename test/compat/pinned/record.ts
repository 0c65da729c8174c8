/**
 * Records the scenarios with the code of a release: `node dist/test/compat/pinned/record.js <release> <level>...`.
 * With `current` in place of a release's commit, this build records a level that is not released yet.
 */
import { assert } from '../../../src/base/assert.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { RELEASES, requireReleased } from '../build.js';
import { loadBuild, Recorder } from './recorder.js';
import { writeRecording } from './recording.js';
import { SCENARIOS } from './scenarios.js';

const [name = '', ...levels] = process.argv.slice(2);
const release = RELEASES.find((commit) => commit === name);
assert((release !== undefined || name === 'current') && levels.length > 0, 'the arguments are a release and levels');
const build = await loadBuild(release === undefined ? projectRoot() : requireReleased(release));
const logs = levels.map(Number).flatMap((level) =>
  SCENARIOS.filter(({ levels: [first, last] }) => level >= first && level <= last).map((scenario) => {
    const recorder = new Recorder(build, level);
    scenario.record(recorder);
    return { name: scenario.name, level, entries: recorder.entries };
  }),
);
process.stdout.write(`${writeRecording(name, logs)}\n`);
