// SPDX-License-Identifier: Apache-2.0
// One batch: its progress, why it waits, its failures by cause with their last output, and its lost attempts.
import { useRead } from '../lib/api.js';
import { bytes, count, duration, moment, number, resources, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { batchLink, taskLink } from '../lib/route.js';
import { Card, Facts, Loaded, Notice, PAGE_ROWS, Pager, Table, Title } from '../parts/basics.js';
import { BatchActions, pace, Progress, titleOf } from '../parts/batches.js';
import { EventCard } from '../parts/events.js';

/**
 * The messages of batch_api.proto, as far as this screen shows them.
 * @typedef {import('../parts/batches.js').Brief} Brief
 * @typedef {{index: number, attempt?: number, task?: string, framework?: string, machine?: string, line?: string,
 *   message?: string, output?: string}} Attempt
 * @typedef {{cause: string, count: number, indices: string, left_out: number, examples?: Attempt[]}} Failure
 * @typedef {Brief & {array?: string, resources?: string, time_limit_ms?: number, retries?: number,
 *   max_running?: number, after?: {batch: number, condition: string}[], failures?: Failure[], lost?: Attempt[],
 *   no_requeue?: boolean, elastic?: boolean}} Whole
 */

const RUNNING_SHOWN = 10;

/** @type {(ms: number) => string} */
const time = (ms) => (ms < 1000 ? `${ms} ms` : duration(ms));
/** @type {(one: Attempt) => unknown} */
const idOf = (one) => one.task;

/** @type {Record<string, (one: Attempt) => unknown>} */
const COLUMNS = {
  Task: (one) => html`<a class="name" href=${taskLink(one.task, one.framework)}>${one.task}</a>`,
  Index: (one) => one.index,
  Attempt: (one) => one.attempt,
  Machine: (one) => one.machine,
};

/** @param {{batch: Brief}} props */
function Waits({ batch }) {
  /** @type {{data?: {kind: string, reason: string}}} */
  const { data } = useRead(`batches/${batch.number}/why`);
  return data && !['none', 'starting'].includes(data.kind) && html`<${Notice}>${sentence(data.reason)}<//>`;
}

/** @type {(props: {batch: Whole}) => unknown} */
const Summary = ({ batch, batch: { usage } }) => html`
  <${Card} title="${number(batch.succeeded)} of ${count(batch.count, 'task')} succeeded"
    aside=${html`<span class="dim">${pace(batch)}</span>`}>
    <${Progress} batch=${batch} />
    <${Facts} of=${{
      Failed: number(batch.failed),
      Running: number(batch.running),
      [batch.ended ? 'Skipped' : 'Waiting']: number(batch.waiting),
      Evictions: batch.attempts.evicted && number(batch.attempts.evicted),
      'Task duration': usage && `${time(usage.mean_ms)} average, max ${time(usage.longest_ms)}`,
      'Peak memory': usage && `${bytes(usage.mean_peak_bytes)} average, max ${bytes(usage.highest_peak_bytes)}`,
    }} />
  <//>`;

/** @type {(props: {batch: Whole}) => unknown} */
const Terms = ({ batch }) => html`
  <${Card} title="Definition">
    ${batch.command && html`<code>${batch.command}</code>`}
    <${Facts} of=${{
      Tasks: batch.array ?? { gang: 'a gang', lines: 'one per line' }[batch.kind],
      Resources: resources(batch.resources),
      'Time limit': batch.time_limit_ms && time(batch.time_limit_ms),
      Retries: batch.retries,
      'Max concurrent tasks': batch.max_running,
      Priority: batch.priority,
      Elastic: batch.elastic && 'yields to the fair shares of other roles',
      After: batch.after?.length
        && batch.after.map((one) => html`<a href=${batchLink(one.batch)}>${one.batch} (${one.condition})</a> `),
      Role: batch.role,
      Owner: batch.owner,
      Submitted: moment(batch.created_wall_ms),
    }} />
  <//>`;

/** @type {(one: Attempt, place: number) => unknown} */
const example = (one, place) => html`
  <details key=${one.index} open=${place === 0}>
    <summary>Index ${one.index}${one.machine && ` on ${one.machine}`} <code>${one.line}</code></summary>
    ${one.output && html`<pre class="last-output">${one.output}</pre>`}
    <div class="row">
      <span class="dim">${one.message && sentence(one.message)}</span>
      ${one.framework && html`<a href=${taskLink(one.task, one.framework)}>View full output and files</a>`}
    </div>
  </details>`;

/** @type {(failure: Failure) => unknown} */
const cause = (failure) => html`
  <${Card} key=${failure.cause} title="${count(failure.count, 'task')} failed: ${failure.cause}">
    <p class="dim">
      ${failure.count === 1 ? 'Index' : 'Indices'} ${failure.indices.replaceAll(',', ', ')}
      ${failure.left_out > 0 && ` and ${number(failure.left_out)} more`}
    </p>
    ${failure.examples?.map(example)}
  <//>`;

/** @param {{batch: Brief}} props */
function Running({ batch }) {
  /** @type {{data?: {tasks?: Attempt[]}}} */
  const { data } = useRead(`batches/${batch.number}/tasks`, { state: 'running', limit: RUNNING_SHOWN });
  return html`
    <${Card} title=${batch.running > RUNNING_SHOWN ? `The first ${RUNNING_SHOWN} running tasks` : 'Running tasks'}>
      <${Table} rows=${data?.tasks ?? []} id=${idOf} columns=${COLUMNS} />
    <//>`;
}

/** @param {{batch: Whole, first: number}} props */
function Lost({ batch: { attempts, lost = [], no_requeue: runsOnce }, first }) {
  const rows = lost.slice(first, first + PAGE_ROWS);
  return html`
    <${Card} title=${count(attempts.lost, 'lost attempt')}>
      <p class="dim">
        The outcome of these attempts is unknown${runsOnce ? '' : ', so their indices may have run twice'}.
      </p>
      <${Table} rows=${rows} id=${idOf} columns=${COLUMNS} />
      <${Pager} shown=${rows.length} more=${Math.max(0, lost.length - first - PAGE_ROWS)} />
    <//>`;
}

/**
 * The counts are cheap for a master, and are read more often than the failures.
 * @param {{id: string, offset?: string}} props
 */
export function Batch({ id, offset }) {
  const path = `batches/${Number(id)}`;
  /** @type {{data?: Brief}} */
  const brief = useRead(path, { brief: 1 }, { every: 1000 });
  /** @type {{data?: Whole}} */
  const { data: whole } = useRead(path);
  const cards = (/** @type {Brief} */ batch) => html`
    ${batch.broken_by && html`
      <${Notice} tone="bad">
        <a href=${batchLink(batch.broken_by)}>This batch depends on batch ${batch.broken_by}, which did not succeed.</a>
      <//>`}
    ${!batch.ended && !batch.running && html`<${Waits} batch=${batch} />`}
    <${Summary} batch=${batch} />
    ${whole?.failures?.map(cause)}
    ${whole && whole.attempts.lost > 0 && html`<${Lost} batch=${whole} first=${Number(offset) || 0} />`}
    ${whole && html`<${Terms} batch=${whole} />`}
    ${batch.running > 0 && html`<${Running} batch=${batch} />`}`;
  return html`
    <${Title} kind="Batch" text=${brief.data ? titleOf(brief.data) : id} badge=${brief.data?.state}>
      ${brief.data && html`<${BatchActions} batch=${brief.data} />`}
    <//>
    <${Loaded} from=${brief}>${cards}<//>
    <${EventCard} title="History" filter=${{ batch: id, type: 'batch' }} />`;
}
