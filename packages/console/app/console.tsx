import { type ReactNode, useEffect, useState } from 'react';
import type { Settings } from '../src/answers.ts';
import { brokerUrl } from './api/broker-url.ts';
import { hasCredentials, signOut } from './api/credentials.ts';
import { useSettings } from './api/queries.ts';
import { CallFailed } from './api/rest.ts';
import { AllSubscriptionsPage } from './pages/all-subscriptions.tsx';
import { BookiesPage } from './pages/bookies.tsx';
import { ConnectionsPage } from './pages/connections.tsx';
import { OverviewPage } from './pages/overview.tsx';
import { PermissionsPage } from './pages/permissions.tsx';
import { PoliciesPage } from './pages/policies.tsx';
import { ProblemCount } from './pages/problems.tsx';
import { QueuePage } from './pages/queue.tsx';
import { SignIn } from './pages/sign-in.tsx';
import { TenantsPage } from './pages/tenants.tsx';
import { TopicPage } from './pages/topic.tsx';
import { TopicsPage } from './pages/topics.tsx';
import { TransactionsPage } from './pages/transactions.tsx';
import { withVisibleControls } from './ui/format.ts';
import { Badge, Failure } from './ui/parts.tsx';
import { AccessContext, type Audience, belongsTo, MayChange, useAccess } from './ui/rights.ts';
import { linkTo, useRoute } from './ui/route.ts';
import { StaleNote } from './ui/stale-note.tsx';
import { chooseTheme, chosenTheme, type Theme } from './ui/theme.ts';
import { Toasts } from './ui/toasts.tsx';

/** `key` follows `g` in the page's keyboard shortcut. */
const pages: readonly { name: string; title: string; for: Audience; key: string }[] = [
  { name: 'overview', title: 'Overview', for: 'anyone', key: 'o' },
  { name: 'topics', title: 'Topics', for: 'anyone', key: 't' },
  { name: 'subscriptions', title: 'Subscriptions', for: 'anyone', key: 's' },
  { name: 'transactions', title: 'Transactions', for: 'superuser', key: 'x' },
  { name: 'connections', title: 'Connections', for: 'superuser', key: 'c' },
  { name: 'storage', title: 'Storage', for: 'superuser', key: 'b' },
  { name: 'tenants', title: 'Tenants', for: 'admin', key: 'n' },
  { name: 'permissions', title: 'Permissions', for: 'admin', key: 'a' },
  { name: 'policies', title: 'Policies', for: 'admin', key: 'p' },
];

/** The pages that have no link in the side bar, each with the one that it lies below. */
const parents: ReadonlyMap<string, string> = new Map([
  ['topic', 'topics'],
  ['queue', 'subscriptions'],
]);

/** Asks the user to sign in where the broker wants that, then shows the page that the address names. */
export function Console({ signInFailure }: { signInFailure: Error | null }) {
  const settings = useSettings();
  if (settings.error instanceof CallFailed && settings.error.isForbidden) return <SignIn refusal={settings.error} signInFailure={signInFailure} />;
  if (settings.data !== undefined)
    return (
      <AccessContext value={settings.data.access}>
        <Pages settings={settings.data} />
      </AccessContext>
    );
  return (
    <main className="alone" aria-busy={settings.isPending}>
      <Failure error={settings.error} />
    </main>
  );
}

function Pages({ settings }: { settings: Settings }) {
  const { parts } = useRoute();
  const [asked = '', ...below] = parts;
  const allowed = usePages();
  // A link to a page that this role cannot use leads to its first one.
  const page = parents.has(asked) ? asked : ((allowed.find(({ name }) => name === asked) ?? allowed[0])?.name ?? '');
  useKeys();
  const topic = (below[0] ?? '').replace(/^topic:/, 'persistent:');
  const titles: Record<string, string> = {
    topic: topic.replace(/^persistent:\/\//, ''),
    queue: below[2] ? `Job ${below[2]}` : `Jobs of ${below[1]}`,
  };
  const title = titles[page] ?? pages.find(({ name }) => name === page)?.title;
  useEffect(() => {
    document.title = `${withVisibleControls(title || 'Overview')} · Daybook`;
  }, [title]);
  const shown: Record<string, ReactNode> = {
    overview: <OverviewPage />,
    topics: <TopicsPage />,
    topic: <TopicPage key={below[0]} topic={topic} tab={below[1] ?? 'subscriptions'} />,
    queue: <QueuePage key={`${topic} ${below[1]}`} topic={topic} name={below[1] ?? ''} id={below[2] || undefined} />,
    subscriptions: <AllSubscriptionsPage />,
    transactions: <TransactionsPage />,
    connections: <ConnectionsPage />,
    storage: <BookiesPage />,
    tenants: <TenantsPage tenant={below[0]} />,
    permissions: <PermissionsPage namespace={below[0]} />,
    policies: <PoliciesPage namespace={below[0]} />,
  };
  return (
    <MayChange value={!settings.isReadOnly}>
      <button type="button" className="skip" onClick={() => document.getElementById('content')?.focus()}>
        Skip to content
      </button>
      <SideBar settings={settings} page={parents.get(page) ?? page} />
      <main id="content" tabIndex={-1}>
        <StaleNote />
        {shown[page]}
      </main>
      <Toasts />
    </MayChange>
  );
}

function usePages() {
  const access = useAccess();
  return pages.filter((page) => belongsTo(access, page.for));
}

/** Also that of a cluster with many brokers, where showing it would mislead. */
const defaultClusterName = 'standalone';

function SideBar({ settings, page }: { settings: Settings; page: string }) {
  return (
    <header className="side">
      <a className="brand" href="#/">
        <img src={brokerUrl('/console/icon.svg')} alt="" width="24" height="24" />
        <span>Daybook {settings.clusterName !== defaultClusterName && <small>{settings.clusterName}</small>}</span>
      </a>
      <nav aria-label="Pages">
        {usePages().map(({ name, title }) => (
          <a key={name} href={linkTo([name])} aria-current={page === name ? 'page' : undefined}>
            {title}
            {name === 'overview' && <ProblemCount />}
          </a>
        ))}
      </nav>
      <div className="end">
        {settings.isReadOnly && <Badge>read only</Badge>}
        <ThemeChoice />
        {hasCredentials() && (
          <button type="button" className="button quiet" onClick={() => void signOut()}>
            Sign out
          </button>
        )}
        <small className="version">{[settings.access.role, settings.version].filter(Boolean).join(' · ')}</small>
      </div>
    </header>
  );
}

function ThemeChoice() {
  const [theme, setTheme] = useState(chosenTheme);
  return (
    <select
      aria-label="Colours"
      value={theme}
      onChange={({ target }) => {
        chooseTheme(target.value as Theme);
        setTheme(target.value as Theme);
      }}
    >
      <option value="system">System colours</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}

/** `/` goes to the search field; `g` and a letter to a page. */
function useKeys() {
  useEffect(() => {
    let before = '';
    const pressed = (event: KeyboardEvent) => {
      const isTyping = event.target instanceof Element && event.target.closest('input, textarea, select, [role=dialog]') !== null;
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      const page = pages.find(({ key }) => key === event.key);
      if (event.key === '/') {
        event.preventDefault();
        document.querySelector<HTMLInputElement>('input[type=search]')?.focus();
      } else if (before === 'g' && page !== undefined) location.hash = linkTo([page.name]);
      before = event.key;
    };
    window.addEventListener('keydown', pressed);
    return () => window.removeEventListener('keydown', pressed);
  }, []);
}
