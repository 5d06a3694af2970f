// SPDX-License-Identifier: Apache-2.0
// The status of off-site backups: the age of each volume's backup, and what is unprotected (docs/BACKUPS.md).
import { useState } from 'preact/hooks';
import { useRead } from '../lib/api.js';
import { count, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { Ago, Badge, Card, Empty, Notice, Table } from './basics.js';

/**
 * The messages of backup_api.proto, as far as the page shows them.
 * @typedef {{name: string, role: string, state: string, machine?: string, backup_wall_ms?: number,
 *   reason?: string}} Volume
 * @typedef {{url: string, backup_wall_ms?: number, problems: {text: string, next: string}[]}} Target
 * @typedef {{wall_ms: number, stack: string, error?: string}} Test
 * @typedef {{enabled: boolean, suspended?: string, target?: Target, last_test?: Test, volumes: Volume[],
 *   left_out: number}} Status
 */

const ROWS = 25;
/** @type {Record<string, string>} */
const TONES = { ok: 'good', failed: 'bad', late: 'bad', unprotected: 'warn' };

/** @type {Record<string, (volume: Volume) => unknown>} */
const COLUMNS = {
  Volume: (one) => html`<span class="name">${one.name}</span>${one.role !== '*' && ` (${one.role})`}`,
  State: (one) => html`<${Badge} word=${one.state} tone=${TONES[one.state] ?? 'plain'} />`,
  'Last backup': (one) => html`<${Ago} ms=${one.backup_wall_ms} />`,
  Machine: (one) => one.machine ?? '–',
  Reason: (one) => one.reason ?? '–',
};

/** @type {(props: {target: Target, test?: Test}) => unknown} */
const Summary = ({ target, test }) => html`
  <${Table} rows=${[target]} columns=${{
    Target: () => target.url,
    'Cluster state': () => (target.backup_wall_ms ? html`<${Ago} ms=${target.backup_wall_ms} />` : 'no backup yet'),
    'Last restore test': () => (test
      ? html`${test.stack} ${test.error ? 'failed' : 'passed'} <${Ago} ms=${test.wall_ms} />` : 'never'),
  }} />`;

/** @param {{search?: string}} props */
export function BackupCard({ search }) {
  const [limit, setLimit] = useState(ROWS);
  /** @type {{data?: Status}} */
  const { data } = useRead('backups/status', { search, limit });
  if (!data) return null;
  if (!data.enabled) {
    return html`
      <${Card} title="Backups">
        <${Empty} text="The cluster has no off-site backups. To enable them, run:" type="conclave backup setup URL" />
      <//>`;
  }
  const notices = data.suspended ? [data.suspended] : data.target?.problems.map((one) => `${one.text}: ${one.next}`);
  return html`
    ${notices?.map((text) => html`<${Notice} tone="bad">${sentence(text)}<//>`)}
    <${Card} title="Backups">
      ${data.target && html`<${Summary} target=${data.target} test=${data.last_test} />`}
      ${data.volumes.length > 0 && html`<${Table} rows=${data.volumes} columns=${COLUMNS} />`}
      ${data.left_out > 0 && html`
        <div class="row pager">
          <span class="dim">${count(data.left_out, 'more volume')}</span>
          <button onClick=${() => setLimit(2 * limit)}>Show more</button>
        </div>`}
    <//>`;
}
