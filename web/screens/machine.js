// SPDX-License-Identifier: Apache-2.0
// One machine: its load, its tasks and its history.
import { useRead } from '../lib/api.js';
import { duration, moment, resources, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { Card, Empty, Facts, Loaded, Notice, Title } from '../parts/basics.js';
import { EventCard } from '../parts/events.js';
import { SurvivalCard } from '../parts/survival.js';
import { Usage } from '../parts/usage.js';
import { VolumeCard } from '../parts/volumes.js';
import { Load, MachineButton, machineState, machineTone } from './machines.js';
import { TaskTable } from './tasks.js';

/** @type {(pair: [string, Record<string, number | string>]) => string} */
const reservation = ([role, amounts]) => {
  const kinds = Object.entries(amounts).filter(([, amount]) => amount);
  return `${role}: ${resources(kinds.map((pair) => pair.join(':')).join(';'))}`;
};

const About = ({ machine }) => html`
  ${machine.reason && html`<${Notice} tone=${machineTone(machine)}>${sentence(machine.reason)}<//>`}
  <${Card}>
    <${Facts} of=${{
      CPU: html`<${Load} of=${machine} kind="cpus" />`,
      Memory: html`<${Load} of=${machine} kind="mem" />`,
      GPUs: machine.total.gpus && `${machine.allocated.gpus} of ${machine.total.gpus} allocated`,
      'Tasks are killed in': machine.evict_in_ms && duration(machine.evict_in_ms),
      'Maintenance starts': machine.maintenance && moment(machine.maintenance_wall_ms),
      Zone: machine.zone && `${machine.zone} in region ${machine.region}`,
      Address: machine.http,
      Agent: machine.id,
      Version: machine.version,
      Reserved: Object.entries(machine.reserved ?? {}).map(reservation).join('; '),
      Attributes: Object.entries(machine.attributes).map((pair) => pair.join('=')).join(', '),
    }} />
  <//>
  <${Usage} agent=${machine} />
  <${VolumeCard} query=${{ machine: machine.id }} />
  <${Card} title="Tasks">
    <${TaskTable} measured query=${{ agent: machine.id, live: 1 }}
      empty=${html`<${Empty} text="No tasks are running on this machine." />`} />
  <//>
  ${machine.status === 'active' && html`<${SurvivalCard} machine=${machine.id} />`}`;

export function Machine({ id }) {
  const result = useRead('machines', { agent: id });
  const machine = result.data?.machines[0];
  return html`
    <${Title} kind="Machine" text=${machine?.hostname ?? id} badge=${machine && machineState(machine)}>
      ${machine && html`<${MachineButton} machine=${machine} />`}
    <//>
    <${Loaded} from=${result}>
      ${() => (machine ? html`<${About} machine=${machine} />`
        : html`<${Notice}>The masters have no record of this machine. It may have been forgotten.<//>`)}
    <//>
    <${EventCard} title="History" filter=${{ agent: id }} last=${15} />`;
}
