// SPDX-License-Identifier: Apache-2.0
// A list of restore points, and the dialog that restores one (docs/reference/RESTORE-POINTS.md).
import { useState } from 'preact/hooks';
import { change, read, useRead } from '../lib/api.js';
import { bytes, count, moment } from '../lib/format.js';
import { html } from '../lib/html.js';
import { Badge, Card, Table } from './basics.js';
import { Field, Form, open } from './dialog.js';

/**
 * The messages of point_api.proto, as far as the page shows them.
 * @typedef {{id: string, volume: string, role: string, kind: string, cause: string, state: string,
 *   created_wall_ms: number, machine: string, bytes?: number, revision?: number}} Point
 * @typedef {{state: string, phase?: string, reason?: string}} Job
 */

const ROWS = 25;
const POLL_MS = 300;
const FAILED_POLLS_MAX = 100; // enough for an election, or for a follower that does not know the job yet

/** @type {(id: string, onProgress: (job: Job) => void) => Promise<void>} */
async function jobFinished(id, onProgress) {
  for (let failures = 0; failures < FAILED_POLLS_MAX;) {
    await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
    /** @type {Job | undefined} */
    const job = await read(`volume-jobs/${id}`).catch(() => undefined);
    if (job?.state === 'done') return;
    if (job?.state === 'failed') throw new Error(`The restore has failed: ${job.reason}`);
    if (job) onProgress(job);
    failures = job ? 0 : failures + 1;
  }
  throw new Error('The result of the restore is unknown: check the list of volumes');
}

/** @type {(props: {point: Point}) => unknown} */
function RestoreForm({ point }) {
  const [progress, setProgress] = useState('');
  const restore = async (/** @type {{name: string}} */ { name }) => {
    const { job } = await change('POST', `restore-points/${point.id}/restore`, name ? { name } : {});
    await jobFinished(job, ({ phase, reason }) => setProgress(reason ? `${phase}: ${reason}` : `${phase}`))
      .finally(() => setProgress(''));
  };
  return html`
    <${Form} title="Restore ${point.volume} to ${moment(point.created_wall_ms)}" verb="Restore" act=${restore}
      text="Copies that use the volume restart with this data. The current data is kept as another restore point."
      done="The data of ${point.volume} was restored.">
      <${Field} label="New volume name" name="name" hint="Optional. Restores into a new volume, and stops nothing." />
      ${progress && html`<p role="status">In progress (${progress}). Closing this dialog does not stop it.</p>`}
    <//>`;
}

/** @type {Record<string, (point: Point) => unknown>} */
const COLUMNS = {
  Volume: (one) => html`<span class="name">${one.volume}</span>${one.role !== '*' && ` (${one.role})`}`,
  Time: (one) => moment(one.created_wall_ms),
  Kind: (one) => `${one.kind} (${one.cause})`,
  Machine: (one) => (one.kind === 'backup' ? 'off-site' : one.machine),
  Revision: (one) => one.revision ?? '–',
  Size: (one) => (one.bytes === undefined ? '–' : bytes(one.bytes)),
  ID: (one) => html`<code>${one.id}</code>`,
  Actions: (point) => (point.state === 'available'
    ? html`<button class="link" aria-label="Restore ${point.volume} from ${point.id}"
        onClick=${() => open(RestoreForm, { point })}>Restore</button>`
    : html`<${Badge} word=${point.state} tone=${point.state === 'removing' ? 'plain' : 'bad'} />`),
};

/**
 * Shows nothing if no restore point matches the query.
 * @param {{query: object}} props
 */
export function PointCard({ query }) {
  const [limit, setLimit] = useState(ROWS);
  /** @type {{data?: {points: Point[], left_out: number}}} */
  const { data } = useRead('restore-points', { ...query, limit });
  const points = data?.points ?? [], more = data?.left_out ?? 0;
  return points.length > 0 && html`
    <${Card} title="Restore points">
      <${Table} rows=${points} columns=${COLUMNS} />
      ${more > 0 && html`
        <div class="row pager">
          <span class="dim">${count(more, 'older restore point')}</span>
          <button onClick=${() => setLimit(2 * limit)}>Show more</button>
        </div>`}
    <//>`;
}
