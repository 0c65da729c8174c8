/** The proxies of the S3 client, from the variables that curl and the AWS CLI read. */
import type { ClientRequest } from 'node:http';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { NodeHttpHandler, type NodeHttpHandlerOptions } from '@smithy/node-http-handler';
import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { KvorumError } from '../../../base/errors/error.js';

function variable(name: string): string {
  return process.env[name.toLowerCase()] ?? process.env[name] ?? '';
}

/**
 * True if NO_PROXY lists `*`, the host, or a domain of the host. An entry with a port applies only to that port. The package
 * proxy-from-env would send the hosts of a listed domain through the proxy, unless the entry begins with a dot.
 */
function isExempt({ hostname, port, protocol }: URL): boolean {
  const names = [hostname, `${hostname}:${port === '' ? (protocol === 'https:' ? 443 : 80) : port}`];
  return variable('NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/)
    .map((entry) => entry.replace(/^\*?\./, ''))
    .some((entry) => entry === '*' || names.some((name) => `.${name}`.endsWith(`.${entry}`) || name === `[${entry}]`));
}

function variableFor({ protocol }: URL): string {
  return protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY';
}

/** Null if the server is reached directly. An error does not quote the variable, which may hold a password. */
export function proxyFor(server: URL): URL | null {
  const given = variable(variableFor(server));
  if (given === '' || isExempt(server)) return null;
  // As in curl, a % that begins no escape stands for itself.
  const text = (given.includes('://') ? given : `http://${given}`).replaceAll(/%(?![0-9a-f]{2})/gi, '%25');
  try {
    const proxy = new URL(text);
    decodeURIComponent(proxy.href);
    // An @ after the host shows that a / or # in the password has ended the host early.
    if (/^https?:$/.test(proxy.protocol) && !`${proxy.pathname}${proxy.search}${proxy.hash}`.includes('@'))
      return proxy;
  } catch {
    // The error below says what is expected.
  }
  const form = 'http://host:port or https://user:password@host:port, with %25 for a % and %2F for a / in the password';
  throw new KvorumError('usage', `${variableFor(server)} must look like ${form}`);
}

/** The agent gives TLS no name for a server with an IP address, and Node.js would then check the certificate against localhost. */
class TunnelAgent extends HttpsProxyAgent<string> {
  override connect(
    request: ClientRequest,
    options: Parameters<HttpsProxyAgent<string>['connect']>[1],
  ): ReturnType<HttpsProxyAgent<string>['connect']> {
    const identity = (_name: string, certificate: PeerCertificate): Error | undefined =>
      checkServerIdentity(options.host ?? '', certificate);
    return super.connect(request, Object.assign({}, options, { checkServerIdentity: identity }));
  }
}

/** Chooses the proxy for each request, since the client also asks STS for a role's keys, and follows redirects to other regions. */
export class ProxyingHandler extends NodeHttpHandler {
  readonly #options: NodeHttpHandlerOptions;
  /** By the addresses of their proxies. */
  readonly #handlers = new Map<string, NodeHttpHandler>();

  constructor(options: NodeHttpHandlerOptions) {
    super(options);
    this.#options = options;
  }

  override async handle(...args: Parameters<NodeHttpHandler['handle']>): ReturnType<NodeHttpHandler['handle']> {
    const [{ hostname, port = '', protocol }] = args;
    const server = new URL(`${protocol}//${hostname}:${port}`);
    const proxy = proxyFor(server);
    if (proxy === null) return await super.handle(...args);
    const answer = await this.#handlerOf(proxy).handle(...args);
    if (answer.response.statusCode !== 407) return answer;
    answer.response.body?.destroy();
    const cause = proxy.username === '' ? 'wants a user and a password' : 'refuses the user or the password';
    const remedy = `give them in ${variableFor(server)}, as http://user:password@host:port with %25 for a %`;
    throw new KvorumError('external_refused', `the proxy ${proxy.host} ${cause} (HTTP 407): ${remedy}`);
  }

  #handlerOf({ href }: URL): NodeHttpHandler {
    const handler =
      this.#handlers.get(href) ??
      new NodeHttpHandler({
        ...this.#options,
        httpAgent: new HttpProxyAgent(href, { keepAlive: true }),
        httpsAgent: new TunnelAgent(href, { keepAlive: true }),
      });
    this.#handlers.set(href, handler);
    return handler;
  }

  override destroy(): void {
    super.destroy();
    for (const handler of this.#handlers.values()) handler.destroy();
  }
}
