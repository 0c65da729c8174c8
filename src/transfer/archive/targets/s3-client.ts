import type * as S3 from '@aws-sdk/client-s3';
import { KvorumError } from '../../../base/errors/error.js';

export type Sdk = typeof S3;

/** Servers without regions accept this one, and AWS redirects from it to the region of the bucket. */
const DEFAULT_REGION = 'us-east-1';

export interface Connection {
  readonly sdk: Sdk;
  readonly client: S3.S3Client;
  /** The origin of a custom endpoint; null for AWS. */
  readonly endpoint: string | null;
  /** The host of the proxy to the bucket; null without one. */
  readonly proxy: string | null;
}

/** Loads the S3 client, and configures it from the `AWS_*` variables and the profile. */
export async function connectToS3(bucket: string, silenceMs: number): Promise<Connection> {
  // The client warns that its later versions drop Node.js 20, which a user of this pinned version cannot act on.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const packages = Promise.all([import('@aws-sdk/client-s3'), import('./s3-proxy.js')]);
  const [sdk, { proxyFor, ProxyingHandler }] = await packages.catch((cause: unknown) => {
    const remedy = 'install Kvorum again, without --omit=optional';
    throw new KvorumError('usage', `S3 is reached with the package @aws-sdk/client-s3: ${remedy}`, { cause });
  });
  // Only a client can tell what the variables and the profile say. This one sends no request to S3.
  const { config } = new sdk.S3Client({});
  const endpoint = originOf(await config.serviceConfiguredEndpoint?.());
  const region = await regionOf(config, endpoint !== null);
  const proxy = proxyFor(new URL(endpoint ?? `https://${bucket}.s3.${region}.amazonaws.com`))?.host ?? null;
  // The client passes this on to its sources of credentials, which would otherwise read a profile's files only once.
  const ofCredentials = { ignoreCache: true };
  const client = new sdk.S3Client({
    ...ofCredentials,
    region,
    followRegionRedirects: true,
    // Few other servers have a host name for each bucket.
    forcePathStyle: endpoint !== null && process.env['AWS_S3_FORCE_PATH_STYLE'] !== 'false',
    // Several servers refuse the checksums that the client sends by default.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With `Expect`, Node.js writes the header of a large object before the agent has addressed it to the proxy.
    expectContinueHeader: false,
    requestHandler: new ProxyingHandler({ connectionTimeout: silenceMs, socketTimeout: silenceMs }),
  });
  return { sdk, client, endpoint, proxy };
}

/** Checks the endpoint before the client does, whose errors would quote a password in it. */
function originOf(endpoint: string | undefined): string | null {
  if (endpoint === undefined || endpoint === '') return null;
  if (/^https?:\/\/[^@?#]+$/i.test(endpoint) && URL.canParse(endpoint)) return new URL(endpoint).origin;
  const setting = 'AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or endpoint_url of the profile';
  throw new KvorumError('usage', `The S3 endpoint (${setting}) must look like https://host:port, without credentials`);
}

async function regionOf(config: S3.S3ClientResolvedConfig, hasEndpoint: boolean): Promise<string> {
  const { env } = process;
  // The client ignores AWS_DEFAULT_REGION, which the AWS CLI reads.
  const named = [env['AWS_REGION'], env['AWS_DEFAULT_REGION']].find((each) => each !== undefined && each !== '');
  if (named !== undefined) return named;
  // After the profile, the client would ask EC2 for this machine's region, which says nothing about another server.
  const skipsEc2 = hasEndpoint && env['AWS_EC2_METADATA_DISABLED'] === undefined;
  if (skipsEc2) env['AWS_EC2_METADATA_DISABLED'] = 'true';
  const region = await config.region().catch(() => DEFAULT_REGION);
  if (skipsEc2) delete env['AWS_EC2_METADATA_DISABLED'];
  return region;
}
