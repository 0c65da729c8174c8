/** The proxy of the S3 client, from the variables that curl and the AWS CLI read. */
import type { Agent } from 'node:http';
import { KvorumError } from '../../../base/errors/error.js';

function variable(name: string): string {
  return process.env[name.toLowerCase()] ?? process.env[name] ?? '';
}

/** True if NO_PROXY lists `*`, the host, or a domain of the host. An entry with a port applies only to that port. */
function isExempt({ hostname, port, protocol }: URL): boolean {
  const names = [hostname, `${hostname}:${port === '' ? (protocol === 'https:' ? 443 : 80) : port}`];
  return variable('NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/)
    .map((entry) => entry.replace(/^\*?\./, ''))
    .some((entry) => entry === '*' || names.some((name) => `.${name}`.endsWith(`.${entry}`) || name === `[${entry}]`));
}

/** The request handler's options for a server; none if the server is reached directly. */
export async function proxyOptions(server: URL): Promise<{ readonly httpAgent?: Agent; readonly httpsAgent?: Agent }> {
  const name = server.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const given = variable(name);
  if (given === '' || isExempt(server)) return {};
  const proxy = given.includes('://') ? given : `http://${given}`;
  // The error does not quote the variable, which may hold a password.
  if (!/^https?:/i.test(proxy) || !URL.canParse(proxy))
    throw new KvorumError('usage', `${name} must look like http://host:port or https://user:password@host:port`);
  return name === 'HTTPS_PROXY'
    ? { httpsAgent: new (await import('https-proxy-agent')).HttpsProxyAgent(proxy, { keepAlive: true }) }
    : { httpAgent: new (await import('http-proxy-agent')).HttpProxyAgent(proxy, { keepAlive: true }) };
}
