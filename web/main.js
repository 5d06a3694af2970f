// SPDX-License-Identifier: Apache-2.0
// The frame of the page: navigation, the state of the connection, the theme, and the screen that the address names.
import { render } from 'preact';
import { useErrorBoundary, useLayoutEffect } from 'preact/hooks';
import { moment } from './lib/format.js';
import { html, visible } from './lib/html.js';
import { link, route } from './lib/route.js';
import { loginNeeded, secret } from './lib/session.js';
import { follow, lostAt, master, origin, origins, status } from './lib/stream.js';
import { Notice, Title } from './parts/basics.js';
import { dialog, open, toast } from './parts/dialog.js';
import { Find } from './parts/find.js';
import { Leaderless } from './parts/leaderless.js';
import { Navigation } from './parts/navigation.js';
import { Batch } from './screens/batch.js';
import { Batches } from './screens/batches.js';
import { Frameworks } from './screens/frameworks.js';
import { History } from './screens/history.js';
import { Incident, Incidents } from './screens/incidents.js';
import { Login, Logout } from './screens/login.js';
import { Machine } from './screens/machine.js';
import { Machines } from './screens/machines.js';
import { Masters } from './screens/masters.js';
import { Operation, Operations } from './screens/operations.js';
import { Overview } from './screens/overview.js';
import { Roles } from './screens/roles.js';
import { Secrets } from './screens/secrets.js';
import { Service } from './screens/service.js';
import { Services } from './screens/services.js';
import { Sites } from './screens/sites.js';
import { Stack } from './screens/stack.js';
import { Stacks } from './screens/stacks.js';
import { Task } from './screens/task.js';
import { Tasks } from './screens/tasks.js';
import { Volumes } from './screens/volumes.js';

const MENU = {
  Overview, Stacks, Services, Sites, Batches, Tasks, Volumes, Secrets, Machines, Masters, Frameworks, Roles, Incidents,
  Operations, History,
};
const DETAILS = { Service, Batch, Stack, Task, Machine, Incident, Operation };
const root = document.documentElement;

const find = () => open(Find, { screens: Object.keys(MENU) });
const focusScreen = () => document.querySelector('main').focus({ preventScroll: true });

// The theme follows the system until it is switched, and again once it is switched back.
function switchTheme() {
  const other = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  root.dataset.theme = root.dataset.theme === other ? '' : other;
  localStorage.setItem('theme', root.dataset.theme);
}

function Connection() {
  const [tone, text] = lostAt.value ? ['bad', 'Offline'] : !status.value ? ['plain', 'Connecting']
    : status.value.led ? ['good', `Live from master ${master.value}`] : ['warn', 'No leader'];
  return html`<span class="connection ${tone}" role="status" title=${origin.value}>${text}</span>`;
}

const Offline = () => lostAt.value > 0 && html`
  <${Notice} tone="bad">
    <b>No master has responded since ${moment(lostAt.value)}. Showing the last known state.</b>
    <p>
      Reconnecting. If you are using a tunnel or proxy, open a master directly:
      ${origins().map((one) => html`${' '}<a href="${one}/${location.hash}">${one}</a>`)}
    </p>
    ${secret && html`<p>
      Your browser only connects to masters whose certificates it trusts. Open each link and accept the certificate, or
      import the cluster's CA certificate.
    </p>`}
  <//>`;

const Header = ({ screen }) => html`
  <header>
    <button class="skip" onClick=${focusScreen}>Skip to content</button>
    <a class="brand" href=${link('')}>
      <svg viewBox="0 0 24 24" aria-hidden="true">
        <circle cx="12" cy="6.5" r="5" /><circle cx="5.5" cy="17.5" r="5" /><circle cx="18.5" cy="17.5" r="5" />
      </svg>
      Conclave
    </a>
    <${Navigation} screen=${screen} />
    <${Connection} />
    <button onClick=${find} aria-keyshortcuts="/">Find<kbd class="wide" aria-hidden="true">/</kbd></button>
    <${Logout} />
    <button class="theme" onClick=${switchTheme} aria-label="Switch between dark and light" title="Switch theme" />
  </header>`;

let first = true;

function Screen({ screen, settings }) {
  const [error] = useErrorBoundary((failure) => reportError(failure));
  const known = Object.entries({ ...MENU, ...(settings.id && DETAILS) });
  const [name = 'Not found', component] = known.find(([one]) => one.toLowerCase() === screen) ?? [];
  useLayoutEffect(() => {
    document.title = `${visible(settings.id ?? name)} · Conclave`;
    scrollTo(0, 0);
    if (!first) focusScreen();
    first = false;
  }, []);
  if (error) return html`<${Notice} tone="bad">Cannot show this page: ${error.message}. Reload to try again.<//>`;
  if (!component) return html`<${Title} text="Page not found" />`;
  return html`<${component} ...${settings} key=${null} ref=${null} />`;
}

const Overlays = () => html`${dialog.value}<div class="toast" role="status">${toast.value || null}</div>`;

function Page() {
  const { screen, settings } = route.value;
  if (loginNeeded.value) return html`<${Login} />`;
  const subject = settings.id && `${settings.id} ${settings.framework} ${settings.role}`;
  return html`
    <${Header} screen=${screen} />
    <main tabindex="-1">
      <${Offline} />
      <${Leaderless} />
      <${Screen} key="${screen} ${subject}" ...${route.value} />
    </main>
    <${Overlays} />`;
}

addEventListener('keydown', (event) => {
  const typing = event.target.matches('input, textarea, select');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || typing || dialog.value) return;
  event.preventDefault();
  find();
});

try {
  root.dataset.theme = localStorage.getItem('theme') ?? '';
} catch {
  // The browser forbids storage, so the theme is the system's.
}
follow();
render(html`<${Page} />`, document.body);
