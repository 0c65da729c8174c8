import { Buffer } from 'node:buffer';
import t from 'tap';
import { Findings } from '../../../../src/transfer/shared/findings.js';
import { libraryOf } from '../../../../src/transfer/import/import-source.js';
import type { Target } from '../../../../src/transfer/import/import-targets.js';
import { countLoadable, reportRefusals } from '../../../../src/transfer/import/preflight.js';
import type { KvorumClient } from '../../../../src/client/client.js';
import { containing, exactly } from '../../../fixtures/patterns.js';

t.test('a dry run reports a replica without room, and a target without its write quorum', async (t) => {
  const status = {
    id: 'n1',
    not_ready: [
      { name: 'identity', detail: 'soon' },
      { name: 'writes', detail: 'the disk is full' },
    ],
    warnings: [{ name: 'disk_nearly_full', detail: '1 MiB left' }],
    without_write_quorum: ['jobs', 'other'].map((keyspace) => ({ keyspace, detail: 'n2 is away' })),
  };
  const client: object = { users: async () => [], status: async () => status };
  const findings = new Findings();
  await reportRefusals(client as KvorumClient, [{ view: { keyspace: 'jobs' } } as Target], findings);
  t.matchStrict(findings.document, { warnings: [containing('replica n1: 1 MiB left')] });
  t.strictSame((findings.document as Record<string, unknown>)['left_out'], [
    'all keys, as replica n1 refuses writes: the disk is full',
    'keyspace jobs: n2 is away',
  ]);
});

t.test('a dry run loads the libraries in order, over those of the cluster', async (t) => {
  const registering = (name: string, code: string): Buffer =>
    Buffer.from(`#!lua name=${name}\nredis.register_function(${code})`);
  const present = [libraryOf(registering('a', "'f', function() end"))];
  const client: object = { functionLibraries: async () => present };
  const imported = [
    registering('a', "'g', function() end"),
    registering('b', "'f', function() end"),
    registering('clash', "'g', function() end"),
    registering('broken', '('),
  ];
  const findings = new Findings();
  t.equal(await countLoadable(client as KvorumClient, imported.map(libraryOf), findings), 2);
  t.matchStrict(findings.document, {
    left_out: [
      exactly('the function library clash: Function g already exists'),
      /^the function library broken: Error compiling/,
    ],
  });
});
