// SPDX-License-Identifier: Apache-2.0
// The address after `#` names the screen and its settings, so every view can be bookmarked and sent to a colleague.
import { signal } from '@preact/signals';

function parse() {
  const [, screen, settings] = location.hash.match(/^#?\/?([^?]*)(.*)$/);
  return { screen: screen || 'overview', settings: Object.fromEntries(new URLSearchParams(settings)) };
}

export const route = signal(parse());
addEventListener('hashchange', () => (route.value = parse()));

export function withQuery(path, values = {}) {
  const query = String(new URLSearchParams(Object.entries(values).filter(([, value]) => value || value === 0)));
  return query ? `${path}?${query}` : path;
}

export const link = (screen, settings) => withQuery(`#/${screen}`, settings);
export const serviceLink = (id, tab) => link('service', { id, tab });
export const batchLink = (id) => link('batch', { id });
export const stackLink = (id, role) => link('stack', { id, role });
export const taskLink = (id, framework) => link('task', { id, framework });
export const machineLink = (id) => link('machine', { id });

// Changes settings of this screen without a new entry in the browser's history. Lists return to their first page.
export function adjust(settings) {
  history.replaceState(null, '', link(route.value.screen, { ...route.value.settings, offset: '', ...settings }));
  route.value = parse();
}
