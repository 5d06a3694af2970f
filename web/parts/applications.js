// SPDX-License-Identifier: Apache-2.0
// The overview's first card: each stack with its URLs, health, fault tolerance and last backup.
import { useRead } from '../lib/api.js';
import { glued, number } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link, stackLink } from '../lib/route.js';
import { Ago, Badge, Card, Table } from './basics.js';
import { problemTone, useSiteProblems } from './sites.js';
import { STACK_COLUMNS, stackKey, stackNote } from './stacks.js';
import { downtime } from './survival.js';
import { Urls } from './urls.js';

/**
 * @typedef {import('./stacks.js').Stack} Stack
 * @typedef {import('./sites.js').Site} Site
 * @typedef {{survives: boolean, machine?: string, ms?: number}} Survival
 * @typedef {{state: string, wall_ms?: number, partial?: boolean}} Backup
 * @typedef {Stack & {urls: string[], survival?: Survival, backup?: Backup, problems: Site[]}} Details
 * @typedef {Stack & {details?: Details}} Application
 */

const STACKS_MAX = 12, URLS_MAX = 3;
const SELDOM = { every: 5000, live: false }; // The details require an analysis of the whole cluster.

/** @type {(details: Details) => unknown} */
const urlsCell = ({ urls, name, role, problems }) => (!urls.length ? '–' : html`
  <${Urls} urls=${urls.slice(0, URLS_MAX)} />
  ${urls.length > URLS_MAX && html`<a href=${stackLink(name, role)}>All URLs</a>`}
  ${problems.length > 0 && html`
    <div><a href=${stackLink(name, role)} title=${problems[0].problem?.text}>
      <${Badge} word="site problem" tone=${problemTone(problems[0].problem)} />
    </a></div>`}`);

/** @type {(details: Details) => unknown} */
function survivalCell({ survival }) {
  if (!survival) return '–';
  const { survives, machine, ms } = survival;
  const outage = survives ? ms && `back in ${glued(downtime(ms))}` : `needs ${machine}`;
  return html`
    <${Badge} word=${survives ? 'yes' : 'no'} tone=${survives ? 'good' : 'warn'} />
    ${outage ? html`${' '}<a href=${link('machines')}>${outage}</a>` : null}`;
}

/** @type {(details: Details) => unknown} */
function backupCell({ backup }) {
  if (!backup) return 'no volumes';
  const problem = backup.state === 'ok' ? backup.partial && 'partial' : backup.state;
  const tone = ['failed', 'late'].includes(backup.state) ? 'bad' : 'warn';
  return html`
    ${backup.wall_ms && html`<${Ago} ms=${backup.wall_ms} />${' '}`}
    ${problem && html`<a href=${link('volumes')}><${Badge} word=${problem} tone=${tone} /></a>`}`;
}

/** @type {(cell: (details: Details) => unknown) => (application: Application) => unknown} */
const ofDetails = (cell) => ({ details }) => (details ? cell(details) : '–');

const COLUMNS = {
  Stack: STACK_COLUMNS.Stack,
  State: STACK_COLUMNS.State,
  URLs: ofDetails(urlsCell),
  Ready: STACK_COLUMNS.Ready,
  'Survives a machine': ofDetails(survivalCell),
  'Last backup': ofDetails(backupCell),
};

// A cluster without stacks has no such card.
export function ApplicationCard() {
  /** @type {{data?: {stacks: Stack[], left_out: number}}} */
  const { data } = useRead('stacks', { limit: STACKS_MAX }, { every: 2000 });
  /** @type {{data?: {stacks: Details[]}}} */
  const detailed = useRead(Boolean(data?.stacks.length) && 'stacks', { limit: STACKS_MAX, details: 1 }, SELDOM);
  const sites = useSiteProblems(Boolean(detailed.data?.stacks.some((one) => one.urls.length)));
  if (!data?.stacks.length) return null;
  const problemsOf = (/** @type {Details} */ { urls }) =>
    sites.filter((site) => urls.some((url) => URL.canParse(url) && new URL(url).hostname === site.name));
  const details = new Map(detailed.data?.stacks.map((one) => [stackKey(one), { ...one, problems: problemsOf(one) }]));
  const rows = data.stacks.map((one) => ({ ...one, details: details.get(stackKey(one)) }));
  const more = data.left_out > 0 && html`<a href=${link('stacks')}>${number(data.left_out)} more</a>`;
  return html`
    <${Card} title="Applications" aside=${more}>
      <${Table} rows=${rows} id=${stackKey} columns=${COLUMNS} note=${stackNote} />
    <//>`;
}
