// SPDX-License-Identifier: Apache-2.0
// The incident history, and the timeline of one incident or drill (docs/INCIDENTS.md).
import { useRead } from '../lib/api.js';
import { duration, moment } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link } from '../lib/route.js';
import { Badge, Card, Empty, Facts, Loaded, pageQuery, Pager, Search, Table, Title } from '../parts/basics.js';

/**
 * The messages of incident_api.proto and drill_api.proto, as far as the page shows them.
 * @typedef {{kind: string, name: string, cause: string, machine?: string, begun_wall_ms: number,
 *   ended_wall_ms?: number, duration_ms: number}} Span
 * @typedef {Span & {text: string, count: number, severity?: string}} Entry
 * @typedef {Span & {id: number, state: string, summary: string, drill?: string, timeline: Entry[]}} Report
 * @typedef {{name: string, predicted_ms?: number, measured_ms?: number, worse?: boolean}} Check
 */

/** @type {(ms?: number) => string} */
const span = (ms) => {
  if (ms === undefined) return '–';
  return ms < 1000 ? `${ms} ms` : duration(ms);
};
/** @type {(one: Span) => string} */
const lasted = (one) => (one.ended_wall_ms ? span(one.duration_ms || undefined) : `${span(one.duration_ms)} so far`);
/** @type {(one: Span) => string} */
const subject = (one) => (one.kind === 'election' ? one.kind : `${one.kind} ${one.name}`.trim());
/** @type {(one: Report) => unknown} */
const state = (one) => html`<${Badge} word=${one.state} tone=${one.state === 'active' ? 'bad' : 'good'} />`;

/** @type {Record<string, (incident: Report) => unknown>} */
const COLUMNS = {
  Incident: (one) => html`<a class="name" href=${link('incident', { id: one.id })}>${subject(one)}</a>`,
  State: state,
  Cause: (one) => one.cause,
  Started: (one) => moment(one.begun_wall_ms),
  Duration: lasted,
};

/** @type {Record<string, (entry: Entry) => unknown>} */
const TIMELINE = {
  Subject: (one) => html`<span class="name">${subject(one)}</span>`,
  Cause: (one) => (one.severity ? html`<${Badge} word=${one.severity} /> ${one.cause}` : one.cause),
  Started: (one) => moment(one.begun_wall_ms),
  Duration: (one) => `${lasted(one)}${one.count > 1 && one.kind !== 'machines' ? ` (${one.count} times)` : ''}`,
};

/** @type {Record<string, (check: Check) => unknown>} */
const CHECKS = {
  Check: (one) => html`<span class="name">${one.name}</span>`,
  Predicted: (one) => span(one.predicted_ms),
  Measured: (one) => html`${span(one.measured_ms)} ${one.worse && html`<${Badge} word="worse" tone="bad" />`}`,
};

/** @param {{search?: string, offset?: string}} props */
export function Incidents({ search, offset }) {
  /** @type {(list: {incidents: Report[], total: number}) => unknown} */
  const show = ({ incidents, total }) => html`
    <${Table} rows=${incidents} columns=${COLUMNS} note=${(/** @type {Report} */ one) => one.summary}
      empty=${html`<${Empty} text="No incidents found." />`} />
    <${Pager} shown=${incidents.length} more=${Math.max(0, total - incidents.length - (Number(offset) || 0))} />`;
  return html`
    <${Title} text="Incidents"><${Search} label="Machine, service or cause" /><//>
    <${Card}><${Loaded} from=${useRead('incidents', { search, ...pageQuery() })}>${show}<//><//>`;
}

/** @param {{id: string}} props */
function DrillResult({ id }) {
  /** @type {{data?: {result?: string, checks?: Check[]}}} */
  const { data } = useRead(`drills/${encodeURIComponent(id)}`);
  if (!data?.checks?.length) return null;
  return html`
    <${Card} title="Predicted and measured" aside=${data.result && html`<${Badge} word=${data.result} />`}>
      <${Table} rows=${data.checks} columns=${CHECKS} />
    <//>`;
}

/** @param {{id: string}} props */
export function Incident({ id }) {
  /** @type {(incident: Report) => unknown} */
  const show = (one) => html`
    <${Card}>
      <${Facts} of=${{
        State: state(one), Subject: subject(one), Cause: one.cause, Machine: one.machine, Drill: one.drill,
        Started: moment(one.begun_wall_ms), Duration: lasted(one),
      }} />
    <//>
    ${one.kind === 'drill' && html`<${DrillResult} id=${one.name} />`}
    <${Card} title="Timeline">
      <${Table} rows=${one.timeline} columns=${TIMELINE} note=${(/** @type {Entry} */ entry) => entry.text} />
    <//>`;
  return html`
    <${Title} text="Incident ${id}" />
    <${Loaded} from=${useRead(`incidents/${Number(id) || 0}`)}>${show}<//>`;
}
