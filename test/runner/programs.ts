import { spawnSync } from 'node:child_process';

/** The Debian packages that the long tier needs, each with a command that succeeds where it is installed. */
const PACKAGES = {
  chromium: 'command -v chromium',
  iproute2: 'command -v ip',
  postgresql: 'ls /usr/lib/postgresql/*/bin/initdb',
  prometheus: 'command -v promtool',
  'prometheus-redis-exporter': 'command -v prometheus-redis-exporter',
  'python3-celery': '/usr/bin/python3 -c "import celery"',
  'python3-django-redis': '/usr/bin/python3 -c "import django_redis"',
  'python3-rq': '/usr/bin/python3 -c "import rq"',
  'redis-server': 'command -v redis-server',
  'ruby-sidekiq': 'command -v sidekiq',
  squid: 'ls /usr/sbin/squid',
};

const succeeds = (command: string): boolean => spawnSync('sh', ['-c', command]).status === 0;

export const hasRedisExporter = (): boolean => succeeds(PACKAGES['prometheus-redis-exporter']);
export const hasRueidis = (): boolean => succeeds('command -v rueidis-reader');

/** The lines that name the missing programs; empty if there are none. */
export function missingPrograms(): string {
  const packages = Object.entries(PACKAGES).flatMap(([name, command]) => (succeeds(command) ? [] : [name]));
  return [
    ...(packages.length === 0 ? [] : [`apt-get install ${packages.join(' ')}`]),
    ...(succeeds('command -v minio && command -v rclone') ? [] : ['minio-server and rclone of conda-forge']),
    ...(hasRueidis() ? [] : ['rueidis-reader (see test/README.md)']),
  ]
    .map((missing) => `# MISSING, so that tests will fail or be skipped: ${missing}\n`)
    .join('');
}
