import { isIP } from 'node:net';
import type { HostPort, TlsConfig } from './topology.js';

/** Reads `host:port` or `[v6]:port`. Returns what is wrong with the text as a string when it is not an address. */
export function parseAddress(text: string): HostPort | string {
  const url = /^(?!unix:)[a-z][a-z0-9+.-]*:\/\/([^/]*)/i.exec(text)?.[1];
  if (url !== undefined) return `an address is no URL${url === '' ? '' : `; write ${url}`}`;
  if (/^(?:unix:|[./~])|\.sock(?:et)?$/i.test(text)) return 'Kvorum has no Unix sockets; write a host and a port';
  const at = text.lastIndexOf(':');
  if (/^\d+$/.test(text)) return `a host is missing; write 127.0.0.1:${text}`;
  if (at === -1) return `a port is missing; write ${text === '' ? '127.0.0.1' : text}:7101`;
  const host = text.slice(0, at);
  const portText = text.slice(at + 1);
  if (host === '') return `a host is missing; write 127.0.0.1:${portText}`;
  if (!/^\d{1,5}$/.test(portText) || Number(portText) > 65_535) return 'the port is a number from 0 to 65535';
  return parseHost(host, Number(portText));
}

function parseHost(host: string, port: number): HostPort | string {
  if (host.startsWith('[') && host.endsWith(']')) {
    const inner = host.slice(1, -1);
    return isIP(inner) === 6 ? { host: inner, port } : `"${inner}" is not an IPv6 address`;
  }
  if (host.includes(':')) return `an IPv6 address goes in brackets and quotes; write "[${host}]:${port}"`;
  if (host === '*') return { host, port };
  if (/^[\d.]+$/.test(host) && isIP(host) !== 4) return `"${host}" is not an IPv4 address`;
  if (!/^[A-Za-z0-9]([A-Za-z0-9._-]{0,252})$/.test(host)) return `"${host}" is not a host name`;
  return { host, port };
}

/** `host:port`, with brackets around an IPv6 address: what parseAddress reads back. */
export function formatAddress(address: HostPort): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}

/** True for addresses that mean "every interface": they can be listened on, never connected to. */
export function isWildcard(host: string): boolean {
  return host === '*' || /^0+(\.0+){0,3}$/.test(host) || /^[0:]+(:0\.0\.0\.0)?$/.test(host);
}

/** The options of `listen`. Without a host, Node listens on IPv6 and IPv4, or on IPv4 alone where the system has no IPv6. */
export function bindingOf({ host, port }: HostPort): { readonly host?: string; readonly port: number } {
  return host === '*' ? { port } : { host, port };
}

/** A listener on both families sees an IPv4 client under a mapped IPv6 address. */
export function unmapped(host: string): string {
  return host.replace(/^::ffff:(?=\d+\.)/, '');
}

/** True when only this machine can reach the address. A host name other than `localhost` counts as reachable. */
export function isLoopback(host: string): boolean {
  const plain = unmapped(host.toLowerCase());
  if (plain === 'localhost' || plain.endsWith('.localhost')) return true;
  return isIP(plain) === 4 ? plain.startsWith('127.') : isIP(plain) === 6 && /^[0:]*:0*1$/.test(plain);
}

/** True when two listeners on one machine would ask for the same port. Port 0 never does. */
export function overlaps(a: HostPort, b: HostPort): boolean {
  if (a.port !== b.port || a.port === 0) return false;
  return isWildcard(a.host) || isWildcard(b.host) || canonical(a.host) === canonical(b.host);
}

function canonical(host: string): string {
  const lower = unmapped(host.toLowerCase());
  return lower === 'localhost' ? '127.0.0.1' : lower;
}

/** The client URL of an HTTP port. A port that accepts both TLS and plaintext keeps its `http://` URL. */
export function httpUrl(address: HostPort, tls: TlsConfig | undefined): string {
  return `${tls?.http?.accept === 'tls' ? 'https' : 'http'}://${formatAddress(address)}`;
}
