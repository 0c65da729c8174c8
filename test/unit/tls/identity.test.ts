import { X509Certificate } from 'node:crypto';
import t from 'tap';
import { identityProblem } from '../../../src/tls/identity.js';
import type { Subject } from '../../../src/tls/issue.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';

t.test('a replica is known by its id in the certificate, or else by its host', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const problem = (
    name: string,
    given: Partial<Subject>,
    id = 'n1',
    host: string | null = 'db1.example.com',
  ): string | null => {
    const certificate = new X509Certificate(authority.issue(name, given).cert);
    return identityProblem(certificate, { id, host, others: ['n1', 'n2', 'n3'].filter((each) => each !== id) });
  };
  t.equal(problem('n1', { hosts: ['elsewhere'] }), null, 'its common name');
  t.equal(problem('kvorum', { hosts: ['x', 'n1'] }), null, 'a host name that is its id');
  t.equal(problem('kvorum', { hosts: ['db1.example.com'] }), null, 'its host');
  t.equal(problem('kvorum', { hosts: ['*.example.com'] }), null, 'a wildcard for its host');
  t.equal(problem('kvorum', { hosts: ['10.0.0.1'] }, 'n1', '10.0.0.1'), null, 'its address');
  t.matchStrict(
    problem('n2', { hosts: ['db1.example.com'] }),
    /is that of replica n2, not of n1/,
    'another id on the same host',
  );
  t.matchStrict(problem('n2', {}, 'n1', null), /replica n2/);
  t.matchStrict(problem('kvorum', { hosts: ['db2.example.com'] }), /names neither replica n1 nor its host db1/);
  t.matchStrict(problem('kvorum', { hosts: ['db2.example.com'] }, 'n1', null), /names neither replica n1$/);
  t.matchStrict(
    problem('n1', { purpose: 'client', hosts: [] }),
    /for clients, not for replicas/,
    'a client that calls itself n1',
  );
});
