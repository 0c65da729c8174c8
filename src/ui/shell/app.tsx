import '../styles/tokens.css';
import '../styles/shell.css';
import '../styles/parts.css';
import { render, type ComponentType, type JSX } from 'preact';
import { useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks';
import type { ClusterView, SessionView } from '../../observe/cluster-view.js';
import { Icon, type IconName } from '../components/icon.js';
import { Empty, Loading, Notice } from '../components/parts.js';
import { formatTime } from '../format.js';
import { authorization } from './http.js';
import { live, startLive, type LiveState, type TrafficPoint } from './live.js';
import { linkTo, useLocation } from './location.js';
import { SignIn } from './sign-in.js';
import { useStore } from './store.js';
import { theme, toggleTheme } from './theme.js';

export interface ViewProps {
  readonly cluster: ClusterView;
  readonly session: SessionView;
  readonly history: readonly TrafficPoint[];
  /** The parameters in the view's address. */
  readonly parameters: URLSearchParams;
}

/** An entry of the navigation. A `standalone` view has its own source of data, and is shown without the cluster view. */
export type View = { readonly id: string; readonly title: string; readonly icon: IconName } & (
  | { readonly component: ComponentType<ViewProps> }
  | { readonly standalone: ComponentType }
);

/** Renders the page with these views, of which the first is the default, and connects it to the cluster. */
export function startApp(views: readonly View[]): void {
  startLive();
  render(<App views={views} />, document.getElementById('app') ?? document.body);
}

function App({ views }: { readonly views: readonly View[] }): JSX.Element {
  const state = useStore(live);
  const { parameters, view: wanted } = useLocation();
  const [isSigningIn, setSigningIn] = useState(false);
  const main = useRef<HTMLElement>(null);
  const view = views.find(({ id }) => id === wanted) ?? views[0];
  const name = state.cluster?.cluster;
  useEffect(() => {
    document.title = [view?.title, name, 'Kvorum'].filter((part) => part !== undefined).join(' · ');
  }, [view, name]);
  useEffect(() => scrollTo(0, 0), [view]);
  if (state.phase === 'signed-out') return <SignIn isRevoked={authorization.value !== null} onClose={undefined} />;
  if (isSigningIn) return <SignIn isRevoked={false} onClose={() => setSigningIn(false)} />;
  return (
    <div class="app">
      <button class="skip button" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <header class="sidebar">
        <div class="brand">
          <img src="ui/icon.svg" alt="" width="30" height="30" />
          <div>
            <strong>Kvorum</strong>
            <span>{name ?? '…'}</span>
          </div>
        </div>
        <nav aria-label="Views">
          {views.map(({ icon, id, title }) => (
            <a key={id} href={linkTo(id)} aria-current={id === view?.id ? 'page' : undefined}>
              <Icon name={icon} size={18} />
              {title}
            </a>
          ))}
        </nav>
        <Account state={state} onSignIn={() => setSigningIn(true)} />
      </header>
      <main
        ref={main}
        tabIndex={-1}
        class={state.phase === 'live' || view === undefined || 'standalone' in view ? undefined : 'outdated'}
      >
        {view !== undefined && <Content key={view.id} view={view} state={state} parameters={parameters} />}
      </main>
    </div>
  );
}

const PHASES = { connecting: 'Connecting', live: 'Live', reconnecting: 'Reconnecting', 'signed-out': '' } as const;

function Account({ onSignIn, state }: { readonly state: LiveState; readonly onSignIn: () => void }): JSX.Element {
  const { phase, session } = state;
  const other = useStore(theme) === 'dark' ? 'light' : 'dark';
  return (
    <div class="account">
      <p class={`connection ${phase}`} role="status">
        <Icon name={phase === 'live' ? 'activity' : 'refresh'} />
        <span>
          {PHASES[phase]}
          {phase === 'live' && session !== null && <span class="wide-only"> from {session.replica}</span>}
        </span>
      </p>
      <button onClick={toggleTheme}>
        <Icon name={other === 'dark' ? 'moon' : 'sun'} />
        <span class="wide-only">{other === 'dark' ? 'Dark theme' : 'Light theme'}</span>
      </button>
      {authorization.value !== null && (
        <button onClick={() => (authorization.value = null)}>
          <Icon name="sign-out" />
          <span class="wide-only">Sign out {session?.user}</span>
        </button>
      )}
      {authorization.value === null && session?.has_users === true && (
        <button onClick={onSignIn}>
          <Icon name="user" />
          <span class="wide-only">Sign in</span>
        </button>
      )}
    </div>
  );
}

interface ContentProps {
  readonly view: View;
  readonly state: LiveState;
  readonly parameters: URLSearchParams;
}

function Content({ parameters, state, view }: ContentProps): JSX.Element {
  const [error, retry] = useErrorBoundary() as [unknown, () => void];
  const { cluster, history, phase, problem, session } = state;
  if (error !== undefined) {
    return (
      <Empty icon="alert" title="This view has failed" isPage>
        <p>{error instanceof Error ? error.message : 'The reason is unknown.'}</p>
        <button class="button" onClick={retry}>
          Try again
        </button>
      </Empty>
    );
  }
  if ('standalone' in view) return <view.standalone />;
  if (cluster === null || session === null) {
    if (problem === null) return <Loading label="Connecting to the cluster" isPage />;
    return (
      <Empty icon="unplug" title="The cluster cannot be shown yet" isPage>
        <p>{problem.message}. The page keeps trying.</p>
      </Empty>
    );
  }
  return (
    <>
      {phase === 'reconnecting' && (
        <Notice tone="warn" title={`The connection to ${session.replica} is lost`}>
          This is the state of {formatTime(cluster.time_ms)}. The page reconnects by itself.{' '}
          <OtherReplicas cluster={cluster} own={session.replica} />
        </Notice>
      )}
      <view.component cluster={cluster} session={session} history={history} parameters={parameters} />
    </>
  );
}

/** Links to the pages of a few other replicas. */
function OtherReplicas({ cluster, own }: { readonly cluster: ClusterView; readonly own: string }): JSX.Element | null {
  const others = cluster.replicas.filter(
    ({ http, id, state }) => id !== own && state === 'ready' && /^https?:/.test(http ?? ''),
  );
  if (others.length === 0) return null;
  return (
    <>
      Other replicas:
      {others.slice(0, 3).map(({ http, id }) => (
        <>
          {' '}
          <a href={`${http}/${location.hash}`}>{id}</a>
        </>
      ))}
    </>
  );
}
