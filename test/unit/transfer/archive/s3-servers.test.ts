import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { exactly } from '../../../fixtures/patterns.js';
import { BUCKET, S3_SERVERS, startS3Server, useS3Environment } from '../../../fixtures/s3-server.js';
import { listing, opened, testContract } from './contract.js';

t.setTimeout(300_000);

async function refusesEveryCall(t: Test, address: string, message: RegExp): Promise<void> {
  const target = await opened(t, address);
  const refusal = { code: exactly('external_refused'), message };
  await t.rejects(target.get('log/1'), refusal, 'get');
  await t.rejects(listing(target, 'log/'), refusal, 'list');
  await t.rejects(target.delete(['log/1']), refusal, 'delete');
  await t.rejects(target.put('log/1', Buffer.from('x')), refusal, 'put');
}

for (const program of S3_SERVERS) {
  t.test(`a bucket of ${program} keeps the contract of a target`, { timeout: 140_000 }, async (t) => {
    const environment = await startS3Server(t, program);
    if (environment === null) return t.plan(0, `there is no ${program} on this machine`);
    useS3Environment(environment);
    await testContract(t, `s3://${BUCKET}`);
    await t.test('an archive may be a whole bucket', async (t) => {
      const target = await opened(t, `s3://${BUCKET}`);
      await target.put('top', Buffer.from('x'));
      t.strictSame(await listing(target, ''), ['top:1']);
    });
    await t.test('a missing bucket is an error', (t) => refusesEveryCall(t, 's3://missing/shop', /NoSuchBucket/));
    await t.test('a wrong key is an error', async (t) => {
      useS3Environment({ ...environment, AWS_SECRET_ACCESS_KEY: 'wrong-secret' });
      await refusesEveryCall(t, `s3://${BUCKET}/shop`, /^s3:\/\/archives\/shop\/log\/.*SignatureDoesNotMatch/);
    });
  });
}
