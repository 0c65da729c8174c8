/** Generates the systemd unit of a cluster's archiver, and its environment file. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { entriesOf, OPERATOR, type Host } from './host-folders.js';
import type { NewFile } from './pem-files.js';
import { advertised } from './replica-list.js';

export const ARCHIVER_UNIT = join('archiver', 'kvorum-archive.service');
const ENVIRONMENT_FILE = join('archiver', 'archive.env');
const INSTALLED = '/etc/kvorum-archive';

export function filesOfArchiver(cluster: string, out: string, hosts: readonly Host[]): NewFile[] {
  return [
    { path: join(out, ARCHIVER_UNIT), text: unitOf(cluster, hosts) },
    { path: join(out, ENVIRONMENT_FILE), text: environmentOf(cluster), secret: true },
  ];
}

/** Points an existing unit at other hosts, and keeps whatever else its owner has changed. */
export function filesOfMovedArchiver(out: string, hosts: readonly Host[]): NewFile[] {
  const path = join(out, ARCHIVER_UNIT);
  if (!existsSync(path)) return [];
  const text = readFileSync(path, 'utf8').replace(/(?<=^ExecStart=.* --node )\S+/m, () => nodesOf(hosts));
  return [{ path, text, replaces: true }];
}

function nodesOf(hosts: readonly Host[]): string {
  const urls = entriesOf(hosts).flatMap(({ http }) => (http === undefined ? [] : `https://${advertised(http)}`));
  // systemd expands specifiers that begin with a percent sign, which the zone of an IPv6 address has.
  return urls.join(',').replaceAll('%', '%%');
}

function unitOf(cluster: string, hosts: readonly Host[]): string {
  return `# The continuous archive of ${cluster} (docs/archive.md). It runs on any host with the package and the user kvorum (docs/deploy.md).
# A second host that runs it is a standby. Fill in archive.env, copy archiver/ and clients/ to the host, and there, as root:
#   install -D -t ${INSTALLED} -m 600 archiver/archive.env
#   install -t ${INSTALLED} -m 600 -o kvorum clients/ca.crt clients/${OPERATOR}.crt clients/${OPERATOR}.key
#   install -t /etc/systemd/system -m 644 archiver/kvorum-archive.service
#   systemctl enable --now kvorum-archive
# After the certificate is renewed, install it again and restart the service.
[Unit]
Description=Kvorum archive of ${cluster}
Documentation=file:/opt/kvorum/node_modules/kvorum/docs/archive.md
Wants=network-online.target
# On a host with replicas, the archiver stops before them.
After=network-online.target kvorum.service

[Service]
User=kvorum
Environment=KVORUM_CA=${INSTALLED}/ca.crt KVORUM_CERT=${INSTALLED}/${OPERATOR}.crt KVORUM_KEY=${INSTALLED}/${OPERATOR}.key
EnvironmentFile=${INSTALLED}/archive.env
# A new archive keeps 7 days, and an existing one as long as before. To change that, add an option such as --keep 30d.
ExecStart=/usr/bin/node /opt/kvorum/node_modules/kvorum/dist/src/cli/kvorum.cjs archive run \${ARCHIVE_TARGET} --node ${nodesOf(hosts)}
Restart=always
RestartSec=5
TimeoutStopSec=60
# A target that is a directory must be named here, since all others are read-only.
#ReadWritePaths=/mnt/archive
UMask=0077
NoNewPrivileges=yes
CapabilityBoundingSet=
ProtectSystem=strict
ProtectHome=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
PrivateDevices=yes
PrivateTmp=yes
LockPersonality=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
SystemCallArchitectures=native

[Install]
WantedBy=multi-user.target
`;
}

function environmentOf(cluster: string): string {
  return `# The variables of kvorum-archive.service. Only root may read the installed file.

# Required: s3://bucket/${cluster}, or a directory, which the unit must name in ReadWritePaths.
ARCHIVE_TARGET=

# Required once the cluster has users:
#   kvorum user create archiver --role backup --no-password && kvorum token create archiver
#KVORUM_TOKEN=

# The keys of the bucket, unless the host has a role. They must allow to get, put, list and delete objects.
#AWS_ACCESS_KEY_ID=
#AWS_SECRET_ACCESS_KEY=
#AWS_REGION=
# For a server other than AWS.
#AWS_ENDPOINT_URL=
`;
}
