/** The page's connection to the lab: its event stream and its commands. */
import type { LabDocument } from '../../lab/live/documents.js';
import { isUnknown, request, toProblem } from '../shell/http.js';
import { Store } from '../shell/store.js';

const MEMBERS = ['cluster', 'engines', 'availability', 'timeline', 'recorded', 'scenarios', 'run'] as const;

/** The lab's latest state; null until every member has arrived. */
export const lab = new Store<LabDocument | null>(null);
export const isConnected = new Store(true);
/** The reason why the latest command failed, and whether it may have taken effect nevertheless. */
export const refusal = new Store<{ readonly message: string; readonly isUnknown: boolean } | null>(null);

export function followLab(): void {
  const source = new EventSource('lab/events');
  let state: Partial<LabDocument> = {};
  for (const name of MEMBERS) {
    source.addEventListener(name, ({ data }: MessageEvent<string>) => {
      state = { ...state, [name]: JSON.parse(data) as unknown };
      if (MEMBERS.every((member) => member in state)) lab.value = state as LabDocument;
    });
  }
  source.addEventListener('open', () => (isConnected.value = true));
  source.addEventListener('error', () => {
    isConnected.value = false;
    // The browser reconnects by itself, unless the lab has refused the stream.
    if (source.readyState === EventSource.CLOSED) setTimeout(followLab, 2000);
  });
}

/** Sends a command, and resolves to whether the lab accepted it. */
export async function command(name: string, body: object = {}): Promise<boolean> {
  refusal.value = null;
  try {
    await request('POST', `lab/${name}`, { body });
    return true;
  } catch (error) {
    const problem = toProblem(error);
    const message = problem.status === 0 ? 'The lab does not answer' : problem.message;
    refusal.value = { message, isUnknown: isUnknown(problem) };
    return false;
  }
}

export function inject(fault: string): Promise<boolean> {
  return command('faults', { fault });
}
