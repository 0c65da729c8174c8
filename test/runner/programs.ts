import { spawnSync } from 'node:child_process';

/** The Debian packages that the long tier needs, each with a command that succeeds where it is installed. */
const PACKAGES = {
  chromium: 'command -v chromium',
  iproute2: 'command -v ip',
  postgresql: 'ls /usr/lib/postgresql/*/bin/initdb',
  prometheus: 'command -v promtool',
  'python3-celery': '/usr/bin/python3 -c "import celery"',
  'python3-django-redis': '/usr/bin/python3 -c "import django_redis"',
  'python3-rq': '/usr/bin/python3 -c "import rq"',
  'redis-server': 'command -v redis-server',
  'ruby-sidekiq': 'command -v sidekiq',
};

/** A line that names the missing packages; empty if there are none. */
export function missingPrograms(): string {
  const missing = Object.entries(PACKAGES).filter(([, command]) => spawnSync('sh', ['-c', command]).status !== 0);
  if (missing.length === 0) return '';
  return `# MISSING, so that tests will fail or be skipped: apt-get install ${missing.map(([name]) => name).join(' ')}\n`;
}
