// SPDX-License-Identifier: Apache-2.0
// What would be down if one machine died now (docs/reference/SURVIVAL.md).
import { useRead } from '../lib/api.js';
import { duration, glued } from '../lib/format.js';
import { html } from '../lib/html.js';
import { machineLink, serviceLink } from '../lib/route.js';
import { Badge, Card, Empty, Loaded, Table } from './basics.js';

/** @typedef {{ service?: string, ms?: number, why: string, remedy?: string }} Outage */
/** @typedef {{ machine: string, agent_id?: string, outages: Outage[] }} Loss */

const MACHINES = 10, OUTAGES = 100;
const SELDOM = { every: 10000, live: false }; // The masters go through all copies for it.

/** @param {number} ms */
export const downtime = (ms) => `about ${ms < 180000 ? `${Math.round(ms / 1000)} s` : duration(ms)}`;

/** @type {Record<string, (row: Outage) => unknown>} */
const COLUMNS = {
  Affected: ({ service }) =>
    (service ? html`<a class="name" href=${serviceLink(service)}>${service}</a>` : 'The masters'),
  Downtime: ({ ms }) =>
    html`<${Badge} word=${ms ? glued(downtime(ms)) : 'indefinitely'} tone=${ms ? 'warn' : 'bad'} />`,
};
/** @type {Record<string, (row: Loss & Outage) => unknown>} */
const WITH_MACHINE = {
  'Failed machine': ({ machine, agent_id: id }) => (id ? html`<a href=${machineLink(id)}>${machine}</a>` : machine),
  ...COLUMNS,
};
/** @param {Outage} row */
const note = ({ why, remedy }) => html`<p class="reason plain">${why} ${remedy}</p>`;

/** @param {{ answer: { machines: Loss[], left_out: number }, one?: string }} props */
function Outages({ answer: { machines, left_out: more }, one }) {
  const rows = machines.flatMap((loss) =>
    loss.outages.map((outage, i) => ({ ...loss, ...outage, id: `${loss.agent_id ?? loss.machine} ${i}` })));
  const cut = rows.length > OUTAGES || (more > 0 && machines.every((loss) => loss.outages.length));
  return html`
    <${Table} rows=${rows.slice(0, OUTAGES)} columns=${one ? COLUMNS : WITH_MACHINE} note=${note}
      empty=${html`<${Empty} text="No outages expected." />`} />
    ${cut && html`<${Empty} text="Showing the longest outages. For the full list, run:"
      type="conclave doctor --survives" />`}`;
}

// Without `machine` it has the machines whose loss would be worst.
/** @param {{ machine?: string }} props */
export const SurvivalCard = ({ machine }) => html`
  <${Card} title=${machine ? 'Impact if this machine fails' : 'Impact of a single machine failure'}>
    <${Loaded} from=${useRead('survival', { machine, limit: MACHINES }, SELDOM)}>
      ${(/** @type {unknown} */ answer) => html`<${Outages} answer=${answer} one=${machine} />`}
    <//>
  <//>`;
