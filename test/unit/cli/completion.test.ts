import { execFileSync } from 'node:child_process';
import { Command, Option } from 'commander';
import t from 'tap';
import { completionScript } from '../../../src/cli/completion.js';
import { containing } from '../../fixtures/patterns.js';

function program(): Command {
  const member = new Command('member')
    .description('Members')
    .addCommand(new Command('add').description("Adds one that wasn't there").option('--peer <address>', 'address'))
    .addCommand(new Command('list').description('Lists them'));
  return new Command('kvorum')
    .addOption(new Option('-o, --output <format>', 'form').choices(['table', 'json']))
    .addCommand(member)
    .addCommand(new Command('status').description('Status'));
}

/** The completions that bash offers after these words. */
function offered(...words: readonly string[]): readonly string[] {
  const script = `${completionScript(program(), 'bash')}
COMP_WORDS=(kvorum "$@"); COMP_CWORD=$#; _kvorum; printf '%s\\n' "\${COMPREPLY[@]}"`;
  return execFileSync('bash', ['-c', script, 'bash', ...words], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .sort();
}

t.test('bash completes commands, options and choices', async (t) => {
  t.strictSame(offered('m'), ['member']);
  t.strictSame(offered('member', 'a'), ['add']);
  t.strictSame(offered('member', 'add', '--p'), ['--peer']);
  t.strictSame(offered('status', '-o', ''), ['json', 'table']);
  t.strictSame(offered('status', '--output', 'j'), ['json']);
  t.strictSame(
    offered('status', 'member', '-'),
    ['--help', '--output'],
    'a command is not looked for below another one',
  );
});

t.test('the scripts for other shells have the same words', async (t) => {
  t.matchStrict(
    completionScript(program(), 'zsh'),
    /^#compdef kvorum\n[^]*" member add"\) found="--output --peer --help"/,
  );
  const fish = completionScript(program(), 'fish');
  t.matchStrict(
    fish,
    containing("complete -c kvorum -n 'not __fish_seen_subcommand_from member status help' -f -a member -d 'Members'"),
  );
  t.matchStrict(fish, containing("-f -a add -d 'Adds one that wasn\\'t there'"));
  t.matchStrict(fish, containing("-l output -s o -x -a 'table json' -d 'form'"));
});
