import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Notice } from '../components/parts.js';
import { authorization, request, toProblem, type Problem } from './http.js';

/** Builds the Authorization header: a token without a user name, or else Basic with UTF-8. */
function headerOf(user: string, secret: string): string {
  // A pasted token often has a space or a line end around it. In a password, those count.
  if (user === '' && /^[\x21-\x7e]+$/.test(secret.trim())) return `Bearer ${secret.trim()}`;
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${secret}`)))}`;
}

export interface SignInProps {
  /** Whether the cluster has refused credentials that it accepted before. */
  readonly isRevoked: boolean;
  /** Closes the form; absent if the cluster shows nothing to anonymous viewers. */
  readonly onClose?: (() => void) | undefined;
}

export function SignIn({ isRevoked, onClose }: SignInProps): JSX.Element {
  const [problem, setProblem] = useState<Problem | null>(null);
  const [isBusy, setBusy] = useState(false);
  const user = useRef<HTMLInputElement>(null);
  const secret = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => user.current?.focus(), []);
  const submit = async (): Promise<void> => {
    const header = headerOf(user.current?.value.trim() ?? '', secret.current?.value ?? '');
    setBusy(true);
    try {
      await request('GET', 'admin/keyspaces', { authorization: header });
      authorization.value = header;
      onClose?.();
    } catch (error) {
      setProblem(toProblem(error));
      secret.current?.select();
    }
    setBusy(false);
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    if (!isBusy) void submit();
  };
  return (
    <main class="sign-in">
      <form class="card" onSubmit={onSubmit}>
        <img src="ui/icon.svg" alt="" width="44" height="44" />
        <h1>Sign in to Kvorum</h1>
        <p class="muted">This cluster has users. The page acts with your rights.</p>
        {problem !== null && (
          <Notice tone="bad" title={problem.status === 401 ? 'Wrong user, password or token' : problem.message} />
        )}
        {problem === null && isRevoked && <Notice tone="warn" title="Your login is no longer valid" />}
        <label class="field">
          User
          <input ref={user} name="user" autocomplete="username" autocapitalize="none" spellcheck={false} />
        </label>
        <label class="field">
          Password or token
          <input ref={secret} name="password" type="password" autocomplete="current-password" required />
        </label>
        <button class="button primary" aria-busy={isBusy}>
          Sign in
        </button>
        {onClose !== undefined && (
          <button type="button" class="button" onClick={onClose}>
            Cancel
          </button>
        )}
        <p class="hint">A token needs no user. This tab keeps your login until you sign out or close it.</p>
      </form>
    </main>
  );
}
