// Gives the archiver a user with the role backup, so that its container never gets the administrator's password.
import { spawnSync } from 'node:child_process';
import { scryptSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const USER = 'kvorum-archive';

const { env } = process;
const [userFile, passwordFile] = ['user', 'password'].map((name) => join(env.LOGIN, name));
const ofAdmin = readFileSync(env.KVORUM_PASSWORD_FILE, 'utf8');

/** Runs `kvorum user`, and returns its error output; null if it succeeds. */
function errorOf(...args) {
  const { status, stderr } = spawnSync('kvorum', ['user', ...args], { encoding: 'utf8' });
  return status === 0 ? null : stderr;
}

// Every pod derives the same password, so a standby's start does not end the login of the running archiver.
writeFileSync(passwordFile, scryptSync(ofAdmin, USER, 24).toString('base64'), { mode: 0o600 });
writeFileSync(userFile, `${USER}\n`);
const given = ['--new-password-file', passwordFile];
let error = errorOf('create', USER, '--role', 'backup', ...given);
if (error?.includes('user_exists')) error = errorOf('passwd', USER, ...given);

if (error !== null) {
  process.stderr.write(error);
  process.exitCode = 1;
}
