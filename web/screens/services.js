// SPDX-License-Identifier: Apache-2.0
// Services and jobs. Those in trouble come first, each with its reason.
import { useEvents, useRead } from '../lib/api.js';
import { moment, number, percent, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { serviceLink, taskLink } from '../lib/route.js';
import * as actions from '../parts/actions.js';
import {
  Ago, Badge, Bar, Card, Empty, Loaded, pageQuery, Pager, Search, Setting, Table, Title
} from '../parts/basics.js';
import { StackCard } from '../parts/stacks.js';

const DOTS_MAX = 8;
const FAILURE_GAP_MS = 600000; // twice the longest delay between restarts
const CHANGES = { service_created: 'Created', service_updated: 'Updated', service_update_done: 'Updated',
  service_scaled: 'Scaled', service_rolled_back: 'Rolled back', service_stopped: 'Stopped',
  service_started: 'Started', service_update_paused: 'Paused', service_gave_up: 'Gave up' };

export const troubleTone = ({ trouble, status }) => (!trouble ? 'plain' : status === 'failing' ? 'bad' : 'warn');

export function Ready({ service: { job, ready, unconfirmed = 0, count, stopped, next_due_wall_ms: due } }) {
  if (job) return html`<span class="dim">${due ? html`next run <${Ago} ms=${due} />` : 'job'}</span>`;
  const dot = (_, i) => html`<i class=${i < ready - unconfirmed ? 'on' : ''} />`;
  return html`
    <span class="ready">
      <span>${number(ready)} of ${number(stopped ? 0 : count)}</span>
      ${!stopped && (count > DOTS_MAX ? html`<${Bar} share=${percent(Math.max(ready - unconfirmed, 0), count)} tone="good" />`
        : html`<span class="dots" aria-hidden="true">${Array.from({ length: count }, dot)}</span>`)}
      ${unconfirmed > 0 && html`<span class="dim">${number(unconfirmed)} unconfirmed</span>`}
    </span>`;
}

// The first of the latest failures that came without a long pause. Older ones may no longer be among the events.
function FailingSince({ name }) {
  const failures = useEvents({ service: name, type: 'task', level: 'warning' }, { live: false }).data ?? [];
  const first = failures.find((one, i) => one.time_ms - (failures[i + 1]?.time_ms ?? 0) > FAILURE_GAP_MS);
  return first && html`<span>Failing since at least ${moment(first.time_ms)}. </span>`;
}

export const Reason = ({ service: { name, status, reason, reason_task: task, framework, misfits } }) => html`
  ${status === 'failing' && html`<${FailingSince} name=${name} />`}
  <span>${sentence(reason)} </span>
  ${task && html`<a href=${taskLink(task, framework)}>View task output</a>${' '}`}
  ${misfits?.length > 0 && html`<a href=${serviceLink(name, 'placement')}>View placement details</a>`}`;

export function ServiceTable({ services, filtered }) {
  const changes = useEvents({ type: 'service', last: 100 }).data ?? [];
  const lastChange = (service) => {
    const event = changes.find((one) => one.service === service.name);
    const ms = event?.time_ms ?? service.changed_wall_ms;
    const counts = event?.detail && ` ${event.detail}`;
    return html`
      <span title=${event?.text}>${CHANGES[event?.type] ?? 'Changed'}${counts} at ${moment(ms)}</span>
      <span class="dim"> · <${Ago} ms=${ms} /></span>`;
  };
  const action = (word, act, one) => html`
    <button class="link" aria-label="${word} ${one.name}" onClick=${() => act(one)}>${word}</button>`;
  const columns = {
    Name: (one) => html`<a class="name" href=${serviceLink(one.name)}>${one.name}</a>`,
    State: (one) => html`<${Badge} word=${one.status} tone=${one.trouble ? troubleTone(one) : undefined} />`,
    Ready: (one) => html`<${Ready} service=${one} />`,
    Version: (one) => one.version,
    'Last change': lastChange,
    Actions: (one) => html`
      <a href=${serviceLink(one.name, 'logs')} aria-label="Logs of ${one.name}">Logs</a>
      ${one.job ? action('Run', actions.runNow, one) : !one.global && action('Scale', actions.scale, one)}
      ${action('Update', actions.update, one)}`,
  };
  const note = (one) => one.reason && html`<p class="reason ${troubleTone(one)}"><${Reason} service=${one} /></p>`;
  const empty = filtered ? html`<${Empty} text="No matching services or jobs." />` : html`
    <${Empty} text="No services yet. Click “Run a command”, or use the CLI:"
      type="conclave run --name web --count 3 'sleep 1000'" />`;
  return html`<${Table} rows=${services} id=${(one) => one.name} ...${{ columns, note, empty }} />`;
}

export const Services = ({ search, kind }) => html`
  <${Title} text="Services">
    <${Search} label="Filter by name" />
    <${Setting} label="Kind" name="kind" options=${{ '': 'Services and jobs', service: 'Services', job: 'Jobs' }} />
    <button class="solid busy" onClick=${actions.run}>Run a command</button>
  <//>
  <${StackCard} search=${search} />
  <${Card}>
    <${Loaded} from=${useRead('services', { search, kind, ...pageQuery() })}>
      ${({ services, left_out: more }) => html`
        <${ServiceTable} services=${services} filtered=${search || kind} />
        <${Pager} shown=${services.length} more=${more} />`}
    <//>
  <//>`;
