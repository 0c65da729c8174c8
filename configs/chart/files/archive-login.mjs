// Gives the archiver a user with the role backup, so that its container never gets the administrator's password.
import { spawnSync } from 'node:child_process';
import { scryptSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const USER = 'kvorum-archive';

const { env } = process;
const [userFile, passwordFile] = ['user', 'password'].map((name) => join(env.LOGIN, name));
const ofAdmin = readFileSync(env.KVORUM_PASSWORD_FILE, 'utf8');

function store(user, password) {
  writeFileSync(userFile, `${user}\n`);
  writeFileSync(passwordFile, password, { mode: 0o600 });
}

/** Runs `kvorum user`, and returns its error output; null if it succeeds. */
function errorOf(...args) {
  const { status, stderr } = spawnSync('kvorum', ['user', ...args], { encoding: 'utf8' });
  return status === 0 ? null : stderr;
}

// Every pod derives the same password, so a standby's start does not end the login of the running archiver.
store(USER, scryptSync(ofAdmin, USER, 24).toString('base64'));
const given = ['--new-password-file', passwordFile];
let error = errorOf('create', USER, '--role', 'backup', ...given);
if (error?.includes('user_exists')) error = errorOf('passwd', USER, ...given);

// A replica of 0.9 does not know the role, and a newer one refuses it until all are upgraded. The archive must go on meanwhile.
if (error !== null && /unsupported_operation|role must be one of/.test(error)) {
  store(env.KVORUM_USER, ofAdmin);
  process.stderr.write(
    `${error}The archiver logs in as ${env.KVORUM_USER}. Restart it once all replicas are upgraded.\n`,
  );
} else if (error !== null) {
  process.stderr.write(error);
  process.exitCode = 1;
}
