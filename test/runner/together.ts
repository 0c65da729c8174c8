import { resolve } from 'node:path';
import t from 'tap';

/** The current file's teardowns. tap would run them after all files, and would end the run at the first pause between two. */
const teardowns: (() => unknown)[] = [];
t.teardown = (teardown) => void teardowns.push(teardown);

/** Runs test files one after the other in this process, and reports the time of each. The CPU time lacks that of child processes. */
for (const file of process.argv.slice(2)) {
  const [beganMs, cpu] = [performance.now(), process.cpuUsage()];
  // tap's default is made of all arguments, which exceeds the length of a file name.
  t.testdirName = resolve('.tap/fixtures', file.replaceAll('/', '-'));
  await import(`../${file}`);
  t.setTimeout(Number(process.env['TAP_TIMEOUT']) * 1000); // A file sets its own timeout for itself alone.
  while (!t.idle) await new Promise((done) => t.once('idle', () => done(null)));
  for (const teardown of teardowns.splice(0).reverse()) await teardown();
  const { system, user } = process.cpuUsage(cpu);
  const [seconds, cpuSeconds] = [(performance.now() - beganMs) / 1e3, (system + user) / 1e6];
  t.comment(`file ${file} took ${seconds.toFixed(2)} s, ${cpuSeconds.toFixed(2)} s of CPU`);
}
