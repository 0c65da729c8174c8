import { networkInterfaces } from 'node:os';
import { KvorumError } from '../base/errors/error.js';
import type { HostPort, Topology } from '../config/topology.js';

/** Explains what to do when a replica should listen at an address of another host. */
export function withOwnAddresses(
  error: KvorumError,
  { local, replicas }: Topology,
  own: ReadonlySet<string> = ownAddresses(),
): KvorumError {
  if (!error.message.includes('EADDRNOTAVAIL')) return error;
  const isHere = ({ host }: HostPort): boolean => own.has(host);
  const foreign = replicas.find(({ id, peer }) => local.includes(id) && !isHere(peer.listen));
  if (foreign === undefined) {
    const detail = `${error.message}: this host does not have that address. Correct it in the file`;
    return new KvorumError('address_not_local', detail, { cause: error });
  }
  const here = replicas.filter(({ peer }) => isHere(peer.listen)).map(({ id }) => id);
  const where = `${foreign.peer.listen.host}, where ${foreign.id} listens`;
  const advice =
    here.length === 0
      ? 'No replica of the file has an address of this host. Put in those of your hosts; in a container, write { listen: "*:<port>", advertise: "<address>:<port>" }'
      : `Start only ${here.join(' and ')} here: add ${here.map((id) => `--replica ${id}`).join(' ')}, or \`local: [${here.join(', ')}]\` ${local.length < replicas.length ? 'in place of the choice in' : 'to'} the file`;
  return new KvorumError('address_not_local', `This host does not have the address ${where}. ${advice}`, {
    cause: error,
  });
}

function ownAddresses(): ReadonlySet<string> {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return new Set(['localhost', '*', '0.0.0.0', '::', ...addresses.map(({ address }) => address)]);
}
