// SPDX-License-Identifier: Apache-2.0
// The list of operations, and the progress or report of one, as in `conclave operation ls` and `show`.
import { useRead } from '../lib/api.js';
import { duration, moment } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link, serviceLink } from '../lib/route.js';
import { Badge, Card, Empty, Facts, Loaded, Notice, Table, Title } from '../parts/basics.js';
import { OperationButtons, operationName, OperationStatus, operationText } from '../parts/operations.js';

/**
 * @typedef {import('../parts/operations.js').Report} Report
 * @typedef {import('../parts/operations.js').Step} Step
 * @typedef {import('../parts/operations.js').Downtime} Downtime
 */

/** @type {Record<string, string>} */
const STEP_TONES = { done: 'good', running: 'busy' };

/** @type {Record<string, (operation: Report) => unknown>} */
const COLUMNS = {
  Operation: (one) => html`
    <a class="name" href=${link('operation', { id: one.number })}>${one.number}: ${operationName(one)}</a>`,
  Status: (one) => html`<${OperationStatus} of=${one} />`,
  User: (one) => one.user || '–',
  Started: (one) => moment(one.created_wall_ms),
};

/** @type {Record<string, (step: Step) => unknown>} */
const STEPS = {
  Step: (one) => html`<span class="name">${one.name}</span>`,
  State: ({ state }) => (state ? html`<${Badge} word=${state} tone=${STEP_TONES[state]} />` : '–'),
};

/** @type {Record<string, (downtime: Downtime) => unknown>} */
const DOWNTIMES = {
  Service: (one) => html`<a class="name" href=${serviceLink(one.service)}>${one.service}</a>`,
  Predicted: (one) => one.prediction ?? 'none',
  Measured: (one) => (one.measured_ms === undefined ? '–' : duration(one.measured_ms)),
};

export function Operations() {
  /** @type {(list: {operations?: Report[]}) => unknown} */
  const show = ({ operations = [] }) => html`
    <${Table} rows=${operations} id=${(/** @type {Report} */ one) => one.number} columns=${COLUMNS}
      note=${operationText}
      empty=${html`<${Empty} text="No drill, roll, upgrade, rotation or host removal has run yet." />`} />`;
  return html`
    <${Title} text="Operations" />
    <${Card}><${Loaded} from=${useRead('operations', {}, { every: 2000 })}>${show}<//><//>`;
}

/** @type {(one: Report) => unknown} */
const details = (one) => html`
  ${operationText(one) && html`
    <${Notice} tone=${['halted', 'failed'].includes(one.status) ? 'bad' : 'plain'}>${operationText(one)}<//>`}
  <${Card}>
    <${Facts} of=${{
      Status: html`<${OperationStatus} of=${one} />`, Kind: one.kind, Target: one.target, User: one.user,
      'Current hosts': one.held_hosts?.join(', '), Started: moment(one.created_wall_ms),
      [one.finished ? 'Ended' : 'Last step']: moment(one.changed_wall_ms),
      'Next run': one.next_wall_ms && moment(one.next_wall_ms),
      Schedule: one.schedule && html`<a href=${link('operation', { id: one.schedule })}>${one.schedule}</a>`,
    }} />
  <//>
  ${Boolean(one.steps?.length) && html`
    <${Card} title="Steps">
      <${Table} rows=${one.steps} id=${(/** @type {Step} */ step) => step.name} columns=${STEPS}
        note=${(/** @type {Step} */ step) => step.detail} />
    <//>`}
  ${Boolean(one.downtimes?.length) && html`
    <${Card} title="Downtime">
      <${Table} rows=${one.downtimes} id=${(/** @type {Downtime} */ row) => row.service} columns=${DOWNTIMES} />
    <//>`}
  ${Boolean(one.notes?.length) && html`
    <${Card} title="Notes">${one.notes?.map((note) => html`<p>${note}</p>`)}<//>`}`;

/** @param {{id: string}} props */
export function Operation({ id }) {
  /** @type {{data?: Report}} */
  const answer = useRead(`operations/${Number(id) || 0}`, {}, { every: 1000 });
  return html`
    <${Title} text="Operation ${id}">${answer.data && html`<${OperationButtons} of=${answer.data} />`}<//>
    <${Loaded} from=${answer}>${details}<//>`;
}
