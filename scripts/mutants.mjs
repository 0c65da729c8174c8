#!/usr/bin/env node
// Searches mutants and prints the run that notices each; exits with 1 if one survives. See test/mutants/README.md.
// `node scripts/mutants.mjs [--seeds N] [--skip N] [--rate] [--random] [--shift N] [name …]`, after a build.
import { parseArgs } from 'node:util';
import { mutantOf, MUTANTS } from '../dist/test/mutants/catalogue.js';
import { search } from '../dist/test/mutants/search.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string' },
    skip: { type: 'string', default: '0' },
    rate: { type: 'boolean' },
    random: { type: 'boolean' },
    shift: { type: 'string' },
  },
});
const { random, rate, seeds, shift, skip } = values;
if (shift !== undefined) process.env.KVORUM_SHIFT = shift;

const mutants = positionals.length === 0 ? MUTANTS : positionals.map(mutantOf);
const options = { random, rate, seeds: seeds === undefined ? undefined : Number(seeds), skip: Number(skip) };
await search(mutants, options, ({ name }, { cpuMs, finding, hits, runs }) => {
  const what = finding === null ? 'SURVIVED' : `${finding.where}: ${finding.invariant}: ${finding.detail}`;
  const cpu = cpuMs === 0 ? '' : `, ${(cpuMs / 1000).toFixed(1)} s CPU`;
  process.stdout.write(`${name}  ${hits} of ${runs}${cpu}  ${what.split('\n')[0]}\n`);
  if (finding === null) process.exitCode = 1;
});
