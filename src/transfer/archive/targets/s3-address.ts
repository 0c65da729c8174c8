import { KvorumError } from '../../../base/errors/error.js';

export interface S3Address {
  readonly bucket: string;
  /** Empty, or ends in a slash, so that `shop/` matches no key of `shop2/`. */
  readonly prefix: string;
}

/** Parses `s3://bucket/prefix`. An error quotes none of the address, any part of which may be a secret. */
export function parseS3Address(address: string): S3Address {
  const [bucket = '', ...parts] = address.slice('s3://'.length).replace(/\/+$/, '').split('/');
  if (/[@?#]/.test(address) || bucket.includes(':')) {
    throw new KvorumError(
      'usage',
      'An address is s3://bucket/prefix, without credentials, a host or parameters. ' +
        'Put those into AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL',
    );
  }
  if (!/^[A-Za-z0-9][\w.-]{0,254}$/.test(bucket)) {
    throw new KvorumError('usage', 'In s3://bucket/prefix, the name of the bucket has letters, digits, . _ and -');
  }
  // Servers and proxies that normalize paths would store such a prefix under another one.
  if (parts.some((part) => /^\.{0,2}$|[\\\p{Cc}]/u.test(part))) {
    throw new KvorumError(
      'usage',
      'In s3://bucket/prefix, no part of the prefix may be empty, . or .., or have a backslash or control character',
    );
  }
  return { bucket, prefix: parts.map((part) => `${part}/`).join('') };
}
