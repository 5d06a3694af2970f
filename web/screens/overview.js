// SPDX-License-Identifier: Apache-2.0
// The first screen: one sentence of health, then the applications, masters, services, machines and recent events.
import { useRead } from '../lib/api.js';
import { count, duration, moment, number, percent, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link, machineLink } from '../lib/route.js';
import { events, lostAt, status } from '../lib/stream.js';
import { run } from '../parts/actions.js';
import { ApplicationCard } from '../parts/applications.js';
import { Badge, Bar, Card, Facts, Loaded } from '../parts/basics.js';
import { Charts } from '../parts/charts.js';
import { EventList } from '../parts/events.js';
import { CurrentOperations, OPERATION_LEVEL } from '../parts/operations.js';
import { Load, machineState, machineTone, NoMachines } from './machines.js';
import { Alarms, isDown, lag, useMasters } from './masters.js';
import { ServiceTable } from './services.js';

const SERVICES_MAX = 12;
const MACHINES_MAX = 12;
const EVENTS_MAX = 9;
const LIST = new Intl.ListFormat('en-GB');

// Returns the tone and the sentence.
function health({ status: cluster, hash }, overview, machines) {
  if (lostAt.value) return ['bad', 'No master is responding.'];
  if (cluster.health === 'no-quorum') return ['bad', 'There is no leader. Tasks still run, but changes are blocked.'];
  if (hash?.verdict === 'DIVERGED') return ['bad', 'The masters disagree about the state.'];
  if (!overview) return ['plain', 'Loading…'];
  const down = cluster.members.filter(isDown).length, troubled = overview.services_troubled;
  const { unreachable, active } = overview.machines;
  const strained = machines
    .filter((one) => one.status === 'active' && one.reason && !one.drained && one.maintenance !== 'vacating').length;
  const troubles = [
    troubled && `${count(troubled, 'service has', 'services have')} problems`,
    down && `${count(down, 'master is', 'masters are')} down`,
    unreachable && `${count(unreachable, 'machine is', 'machines are')} unreachable`,
    strained && `${machines[MACHINES_MAX - 1]?.reason ? 'at least ' : ''}` +
      `${count(strained, 'machine needs', 'machines need')} attention`,
  ].filter(Boolean);
  const alarms = cluster.alarms?.length;
  if (troubles.length) return ['warn', sentence(LIST.format(troubles))];
  if (alarms) return ['warn', `${count(alarms, 'alarm needs', 'alarms need')} attention.`];
  if (cluster.health !== 'healthy') return ['warn', 'The cluster is degraded.'];
  return ['good', active ? 'Everything is healthy.' : 'The masters are ready. Add a machine to run tasks.'];
}

function Health({ from: { data: masters, error }, overview, machines }) {
  const cluster = masters?.status;
  if (error?.status) return html`<div class="health warn"><h1>Cluster health unknown</h1><p>${error.message}</p></div>`;
  if (!cluster) return html`<div class="health plain"><h1 class="loading">Loading cluster status…</h1></div>`;
  const [tone, text] = health(masters, overview, machines);
  const { leader, tolerance } = cluster;
  const led = cluster.health !== 'no-quorum' && !lostAt.value;
  return html`
    <div class="health ${tone}">
      <h1 aria-live="polite">${text}</h1>
      <p class="dim">
        ${overview && `${count(overview.tasks.running, 'task is running', 'tasks are running')} on ` +
          `${count(overview.machines.active, 'machine')}. `}
        ${led && leader && `Master ${leader.id} has been the leader for ${duration(leader.since_ms ?? 0)}. `}
        ${led && (tolerance ? `The cluster can tolerate the loss of ${count(tolerance, 'master')}.`
          : html`<b>The cluster cannot tolerate a master failure.</b>`)}
      </p>
    </div>
    <${Alarms} of=${cluster.level >= OPERATION_LEVEL ? { ...cluster, operation: undefined } : cluster} />`;
}

const MasterCards = ({ members }) => members && html`
  <div class="masters">
    ${members.map((member) => html`
      <a class="card ${isDown(member) ? 'down' : member.state}" href=${link('masters')}>
        <span class="row"><b>Master ${member.id}</b><${Badge} word=${member.state} /></span>
        <span class="dim"><span class="wide">${member.http} · </span>${lag(member)}</span>
      </a>`)}
  </div>`;

function Tile({ machine }) {
  const full = Math.max(...['cpus', 'mem'].map((kind) => percent(machine.allocated[kind], machine.total[kind])));
  const state = machineState(machine);
  return html`
    <a class="tile ${machineTone(machine)}" href=${machineLink(machine.id)}>
      <b>${machine.hostname}</b>
      <span>${count(machine.tasks, 'task')} · ${state === 'active' ? `${full}% allocated` : state}</span>
      ${state === 'active' && machine.reason && html`<span>${machine.reason}</span>`}
      <${Bar} share=${full} />
    </a>`;
}

function Totals({ machines }) {
  const all = { ...machines, use: status.value?.use };
  const load = (kind) => html`<${Load} of=${all} kind=${kind} />`;
  return html`<${Facts} of=${{ CPU: load('cpus'), Memory: load('mem') }} />`;
}

// The tasks of one service get one line, and one more for a warning. Otherwise a crash loop would push out its cause.
function digest(all) {
  const topic = ({ id, task, service, level }) => (task && service ? `${service} ${level}` : task ?? id);
  return [...Map.groupBy(all, topic).values()].map(([newest, ...older]) => {
    const alike = older.filter((one) => one.type === newest.type);
    const more = alike.length ? ` And ${alike.length} more since ${moment(alike.at(-1).time_ms)}.` : '';
    return newest.level === 'warning' ? { ...newest, text: newest.text + more } : newest;
  });
}

const Happenings = () => html`
  <${Card} title="Recent events" aside=${html`<a href=${link('history')}>All events</a>`}>
    <${EventList} events=${digest(events.value).slice(0, EVENTS_MAX)} />
  <//>`;

export function Overview() {
  const masters = useMasters();
  const overview = useRead('overview', { limit: SERVICES_MAX }, { every: 2000 });
  const machines = useRead('machines', { limit: MACHINES_MAX });
  const more = ({ data }, screen) =>
    data?.left_out > 0 && html`<a href=${link(screen)}>${number(data.left_out)} more</a>`;
  return html`
    <${CurrentOperations} level=${masters.data?.status?.level} />
    <${Health} from=${masters} overview=${overview.data} machines=${machines.data?.machines ?? []} />
    <${ApplicationCard} />
    <${MasterCards} members=${!masters.error?.status && masters.data?.status?.members} />
    <${Card} title="Services" aside=${html`${more(overview, 'services')}<button onClick=${run}>Run a command</button>`}>
      <${Loaded} from=${overview}>${({ services }) => html`<${ServiceTable} services=${services} />`}<//>
    <//>
    <div class="columns">
      <${Card} title="Machines" aside=${more(machines, 'machines')}>
        <${Loaded} from=${machines}>
          ${({ machines: list }) => (!list.length ? html`<${NoMachines} />` : html`
            ${overview.data && html`<${Totals} machines=${overview.data.machines} />`}
            <div class="tiles">${list.map((machine) => html`<${Tile} key=${machine.id} machine=${machine} />`)}</div>`)}
        <//>
      <//>
      <${Happenings} />
    </div>
    <${Charts} titles=${['CPU', 'Memory', 'Tasks']} />`;
}
