// SPDX-License-Identifier: Apache-2.0
// The two rows of navigation: the sections, and the screens of the current section. Each row fits on a phone.
import { html } from '../lib/html.js';
import { link } from '../lib/route.js';

/** @type {Record<string, string[]>} */
const SECTIONS = {
  Overview: ['Overview'],
  Apps: ['Stacks', 'Services', 'Sites', 'Batches', 'Tasks'],
  Data: ['Volumes', 'Secrets'],
  Cluster: ['Machines', 'Masters', 'Roles', 'Frameworks'],
  Activity: ['Incidents', 'Operations', 'History'],
};

// The screen of one item, such as "batch", belongs to its list.
/** @type {(name: string, screen: string) => boolean} */
const isCurrent = (name, screen) => [screen, `${screen}s`, `${screen}es`].includes(name.toLowerCase());

/** @param {{screen: string}} props */
export function Navigation({ screen }) {
  const current = Object.values(SECTIONS).find((names) => names.some((name) => isCurrent(name, screen))) ?? [];
  return html`
    <nav class="tabs" aria-label="Main navigation">
      ${Object.entries(SECTIONS).map(([section, names]) => html`
        <a href=${link(names[0].toLowerCase())} aria-current=${names === current ? 'true' : null}>${section}</a>`)}
    </nav>
    ${current.length > 1 && html`
      <nav class="tabs screens" aria-label="Section navigation">
        ${current.map((name) => html`
          <a href=${link(name.toLowerCase())} aria-current=${isCurrent(name, screen) ? 'page' : null}>${name}</a>`)}
      </nav>`}`;
}
