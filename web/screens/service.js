// SPDX-License-Identifier: Apache-2.0
// One service or job: its copies or runs, what changed, its logs, use and versions, and where another copy would fit.
import { servicePath, useRead } from '../lib/api.js';
import { count, duration, moment, percent, resources, sentence, taskState } from '../lib/format.js';
import { html } from '../lib/html.js';
import { machineLink, serviceLink, stackLink, taskLink } from '../lib/route.js';
import * as actions from '../parts/actions.js';
import {
  Ago, Badge, Bar, Card, Empty, Facts, Loaded, Notice, pageQuery, Pager, Table, Title
} from '../parts/basics.js';
import { Difference, differences } from '../parts/difference.js';
import { EventCard } from '../parts/events.js';
import { Logs } from '../parts/logs.js';
import { SiteProblems } from '../parts/sites.js';
import { Urls } from '../parts/urls.js';
import { Usage } from '../parts/usage.js';
import { VolumeCard } from '../parts/volumes.js';
import { Ready, Reason, troubleTone } from './services.js';

const SlotPager = ({ copies, more }) => html`
  <${Pager} shown=${new Set(copies.map((copy) => copy.slot)).size} more=${more} />`;

// A copy that waits for a machine still has the facts of its last task, which has ended.
const withoutPast = (copy) => (copy.status !== 'waiting' ? copy
  : { ...copy, task: null, agent: null, host: null, started_wall_ms: null });

function Copies({ service, copies, more }) {
  // Machines in trouble come first in this list, and only they matter here.
  const machines = useRead('machines', { limit: 100 }, { live: false }).data?.machines ?? [];
  const columns = {
    Task: ({ task, run, slot }) =>
      (task ? html`<a class="name" href=${taskLink(task, service.framework)}>${task}</a>`
        : run?.label ?? `Copy ${slot}`),
    State: (copy) => html`
      <${Badge} word=${copy.silent && copy.status === 'running' ? 'unconfirmed' : copy.status} />
      ${copy.old && html`<span class="dim"> being replaced</span>`}
      ${copy.progress && html`<span class="dim"> ${copy.progress}</span>`}`,
    Version: (copy) => copy.version,
    Machine: (copy) => (copy.host ? html`<a href=${machineLink(copy.agent)}>${copy.host}</a>` : '–'),
    ...(service.job ? { Due: ({ run }) => run && `${moment(run.due_wall_ms)}${run.late ? ', late' : ''}` }
      : { Address: (copy) => copy.ports.map(({ port }) => `${copy.address}:${port}`).join(' ') || '–' }),
    Started: (copy) => html`<${Ago} ms=${copy.started_wall_ms} />`,
  };
  const note = (copy) => {
    const end = copy.failures > 0 && copy.ends[0];
    const machine = machines.find((one) => one.id === copy.agent && one.reason);
    return (end || machine) && html`
      ${end && html`
        <p class="reason bad">
          ${count(copy.failures, 'failure')} in a row. ${sentence(end.message || taskState(end.state))}${' '}
          ${copy.next_try_ms > 0 && `Retrying in ${duration(copy.next_try_ms)}. `}
          <a href=${taskLink(end.task, service.framework)}>Show the output of ${end.task}</a>
        </p>`}
      ${machine && html`
        <p class="reason warn">
          ${machine.hostname}: ${sentence(machine.reason)} <a href=${machineLink(machine.id)}>View machine</a>
        </p>`}`;
  };
  return html`
    <${Card} title=${service.job ? 'Runs' : 'Copies'}>
      <${Table} rows=${copies.map(withoutPast)} id=${(copy) => `${copy.slot} ${copy.old}`} ...${{ columns, note }}
        empty=${html`<${Empty} text=${service.job ? 'This job has not run yet.' : 'This service has no copies.'} />`} />
      <${SlotPager} copies=${copies} more=${more} />
    <//>`;
}

const shortDigest = ({ digest }) => digest.slice(0, 'sha256:'.length + 12);

function Version({ service, versions, version }) {
  const older = versions.find((one) => one.version === version.from) ?? versions[versions.indexOf(version) + 1];
  const rollBack = () => actions.rollBack(service, versions.find((one) => one.wanted), version);
  const aside = html`
    ${version.user && html`<span class="dim">by ${version.user} ·</span>`}
    <span class="dim">${moment(version.created_wall_ms)} · ${count(version.copies, 'copy', 'copies')}</span>
    ${version.wanted ? html`<${Badge} word="current" />`
      : html`<button onClick=${rollBack}>Use this version</button>`}`;
  return html`
    <${Card} title="Version ${version.version}${older ? `, compared with ${older.version}` : ''}" aside=${aside}>
      ${version.failure && html`
        <p class="reason bad">
          <${Reason} service=${{ framework: service.framework, reason: `This version failed: ${version.failure}`,
            reason_task: version.failed_task }} />
        </p>`}
      <${Difference} fields=${differences(older?.spec ?? {}, version.spec)}
        same=${version.same_build ? 'The image is unchanged, so no copies were replaced.'
          : `Created by a ${version.rebalance ? 'rebalance' : 'restart'}. The definition is unchanged.`} />
      ${version.digest && html`
        <p>Image digest: <code title=${version.digest}>${shortDigest(version)}</code></p>`}
    <//>`;
}

function Summary(props) {
  const { service, versions } = props;
  return html`
    <${SiteProblems} services=${[service]} />
    <${Card}>
      <${Facts} of=${{
        Ready: !service.job && html`<${Ready} service=${service} />`,
        Schedule: service.cron && `${service.cron} (${service.zone ?? 'UTC'})`,
        'Next run': service.next_due_wall_ms && moment(service.next_due_wall_ms),
        Stack: service.stack && html`<a href=${stackLink(service.stack, service.role)}>${service.stack}</a>`,
        URL: service.urls?.length > 0 && html`<${Urls} urls=${service.urls} />`,
        'Virtual address': service.virtual_address,
        'Public ports': service.public_ports?.join(', '),
        Exclusive: service.lease_ms && `killed after ${duration(service.lease_ms)} without a majority of masters`,
        Version: service.version,
        Digest: service.digest && html`<code title=${service.digest}>${shortDigest(service)}</code>`,
        'Resources per task': resources(versions.find((one) => one.wanted)?.stored.resources),
        Role: service.role !== '*' && service.role,
        Command: html`<code>${service.command}</code>`,
      }} />
    <//>
    ${versions.length > 1 && html`<${Version} ...${props} version=${versions[0]} />`}
    <${Copies} ...${props} />
    <${VolumeCard} query=${{ service: service.name }} />
    <div class="columns">
      <${EventCard} title="Changes" filter=${{ service: service.name, type: 'service' }} />
      <${EventCard} title="Task events" filter=${{ service: service.name, type: 'task' }} />
    </div>`;
}

const Versions = (props) => props.versions.map((version) => html`<${Version} ...${props} version=${version} />`);

const AllLogs = ({ service: { framework }, copies, more }) => html`
  <${Logs} named sources=${copies.filter((copy) => copy.task).map(({ task }) => ({ task, framework }))}>
    <${SlotPager} copies=${copies} more=${more} />
  <//>`;

const isAvoided = (machine) => machine.kind === 'fits' && machine.avoided;

function Placement({ service }) {
  const columns = {
    Machine: (one) => html`<a class="name" href=${machineLink(one.agent)}>${one.host}</a>`,
    Verdict: (one) => html`
      <${Badge} word=${isAvoided(one) ? 'avoided' : one.kind}
        tone=${one.kind === 'fits' && !one.avoided ? 'good' : 'warn'} />`,
    Copies: (one) => one.copies,
    Reason: (one) => (isAvoided(one) ? 'The machine has capacity, but this service has failed on it.' : one.text),
  };
  return html`
    <${Loaded} from=${useRead(`${servicePath(service.name)}/why`, pageQuery())}>
      ${({ fit, machines, left_out: more }) => html`
        <${Card} title="${fit ? count(fit, 'machine') : 'No machine'} can run another copy">
          <${Table} rows=${machines} id=${(one) => one.agent} columns=${columns}
            empty=${html`<${Empty} text="The cluster has no machines." />`} />
          <${Pager} shown=${machines.length} more=${more} />
        <//>`}
    <//>`;
}

const TABS = new Map([
  ['summary', Summary], ['logs', AllLogs], ['usage', Usage], ['versions', Versions], ['placement', Placement]
]);

function Buttons({ service, versions }) {
  const wanted = versions.find((one) => one.wanted);
  const previous = versions.find((one) => one.version === wanted?.from);
  const button = (word, act) => html`<button onClick=${() => act(service, wanted, previous)}>${word}</button>`;
  return html`
    ${service.job ? button('Run now', actions.runNow) : !service.global && button('Scale', actions.scale)}
    ${button('Update', actions.update)}
    ${previous && button('Roll back', actions.rollBack)}
    ${service.stopped ? button('Start', actions.restart) : !service.job && button('Restart', actions.restart)}
    ${service.stopped ? button('Remove', actions.remove) : button('Stop', actions.stop)}`;
}

const Deployment = ({ service: { phase, count: all, deployment: { to, done, replacing } } }) => html`
  <${Notice} tone=${phase === 'updating' ? 'busy' : 'warn'}>
    <b>${{ updating: 'Updating', paused: 'Paused while updating' }[phase] ?? 'Rolling back'} to version ${to}. </b>
    ${done} of ${count(all, 'copy', 'copies')} done, ${replacing} in progress.
    <${Bar} share=${percent(done, all)} />
  <//>`;

export function Service({ id = '', tab = 'summary' }) {
  const result = useRead(servicePath(id), pageQuery(), { every: 2000 });
  const { services: [service] = [], copies, versions, slots_left_out: more } = result.data ?? {};
  return html`
    <${Title} kind=${service?.job ? 'Job' : 'Service'} text=${id} badge=${service?.status}>
      ${service && html`<${Buttons} service=${service} versions=${versions} />`}
    <//>
    <${Loaded} from=${result}>
      ${() => html`
        ${service.reason && (service.trouble || !service.deployment) && html`
          <${Notice} tone=${troubleTone(service)}><${Reason} service=${service} /><//>`}
        ${service.deployment && html`<${Deployment} service=${service} />`}
        <nav class="tabs" aria-label="Views of this service">
          ${[...TABS.keys()].map((name) => html`
            <a href=${serviceLink(id, name)} aria-current=${name === tab ? 'page' : null}>${name}</a>`)}
        </nav>
        <${TABS.get(tab) ?? Summary} ...${{ service, copies, versions, more }} />`}
    <//>`;
}
