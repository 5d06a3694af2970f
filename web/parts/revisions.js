// SPDX-License-Identifier: Apache-2.0
// The revisions of a stack, and the dialog that previews and starts a rollback (docs/reference/STACK-REVISIONS.md).
import { useState } from 'preact/hooks';
import { change, stackPath, useOnce } from '../lib/api.js';
import { count, moment } from '../lib/format.js';
import { html } from '../lib/html.js';
import { Ago, Badge, Card, Empty, Loaded, Notice, Table } from './basics.js';
import { Form, open } from './dialog.js';

/**
 * The messages of stacks.proto. A Plan is the Changed message of a dry run.
 * @typedef {{name: string, version: number, count: number, image?: string}} Member
 * @typedef {{revision: number, id?: number, action: string, status: string, created_wall_ms: number, user?: string,
 *   message?: string, commit?: string, repository?: string, atomic?: boolean, restored?: number, failure?: string,
 *   notes: string[], services: Member[]}} Revision
 * @typedef {{stack: string, role: string, revisions: Revision[], services: {name: string, revision?: number}[],
 *   rollback_to?: number, expires_wall_ms?: number}} History
 * @typedef {{name: string, action: string}} ServiceChange
 * @typedef {{code: string, text: string}} Obstacle
 * @typedef {{changed: boolean, services: ServiceChange[], notes: string[], obstacles: Obstacle[],
 *   can_prepare_data?: boolean, warnings?: string[], volumes?: {name: string, data_wall_ms: number}[]}} Plan
 */

/** @type {Record<string, string>} */
const EFFECTS = { restore: 'restored', create: 'recreated', remove: 'removed', keep: 'left as it is' };

/** @type {(props: {plan: Plan, target?: Revision}) => unknown} */
function Effects({ plan, target }) {
  /** @type {Record<string, (service: ServiceChange) => unknown>} */
  const columns = {
    Service: (one) => one.name,
    Effect: (one) => EFFECTS[one.action] ?? one.action,
    Target: ({ name, action }) => {
      const member = target?.services.find((one) => one.name === name);
      if (!member || !['restore', 'create'].includes(action)) return '–';
      return html`version ${member.version}${member.count > 0 && `, ${count(member.count, 'copy', 'copies')}`}
        ${member.image && html`<div><code>${member.image}</code></div>`}`;
    },
  };
  return html`
    <${Table} rows=${plan.services} id=${(/** @type {ServiceChange} */ one) => one.name} columns=${columns} />
    ${plan.volumes?.map((one) => html`<p>${one.name} returns from the trash as of ${moment(one.data_wall_ms)}.</p>`)}
    ${plan.notes.map((text) => html`<p>${text}</p>`)}
    ${!plan.changed && !plan.obstacles.length && html`<p>The stack already matches this revision.</p>`}`;
}

/** @type {(props: {warnings?: string[]}) => unknown} */
export const RotatedSecrets = ({ warnings = [] }) => warnings.length > 0 && html`
  ${warnings.map((text) => html`<${Notice}>${text}<//>`)}
  <label class="row"><input type="checkbox" name="keep" />Keep the current secrets</label>`;

/** @type {(form: {keep?: string}) => object} */
export const secretChoice = ({ keep }) => (keep ? { keep_secrets: true } : {});

/**
 * Every request names the latest revision that the user has seen, so it cannot undo a deployment made since then.
 * @type {(props: {history: History, to: number}) => unknown}
 */
function RollbackForm({ history: { stack, role, revisions }, to }) {
  const [force, setForce] = useState(false);
  const unchanged = { if_revision: revisions[0].revision, if_id: revisions[0].id };
  const send = (/** @type {object} */ options) =>
    change('POST', `${stackPath(stack)}/rollback`, { to, ...unchanged, ...options }, { role });
  /** @type {{data?: Plan}} */
  const plain = useOnce(() => send({ dry_run: true }));
  /** @type {{data?: Plan}} */
  const forced = useOnce(() => send({ dry_run: true, force: true }), force);
  const preview = force ? forced : plain, obstacles = plain.data?.obstacles ?? [];
  const forcible = obstacles.length > 0 && obstacles.every((one) => one.code === 'needs_force');
  const remaining = preview.data?.obstacles ?? [];
  const prepare = preview.data?.can_prepare_data ? { prepare_data: true } : {};
  const target = revisions.find((one) => one.revision === to);
  return html`
    <${Form} title="Roll ${stack} back to revision ${to}" verb=${force ? 'Force rollback' : 'Roll back'} danger=${force}
      text="Existing volumes keep their data. To also undo a migration, run conclave stack rollback --with-data."
      done="${stack} is being rolled back."
      disabled=${!preview.data?.changed || remaining.length > 0}
      act=${(/** @type {{keep?: string}} */ form) => send({ force, ...prepare, ...secretChoice(form) })}>
      <${Loaded} from=${preview}>${(/** @type {Plan} */ plan) => html`<${Effects} ...${{ plan, target }} />`}<//>
      ${(remaining.length ? remaining : obstacles).map((one) => html`<${Notice} tone="bad">${one.text}<//>`)}
      <${RotatedSecrets} warnings=${preview.data?.warnings} />
      ${forcible && html`
        <label class="row">
          <input type="checkbox" checked=${force} onChange=${() => setForce(!force)} />Downgrade despite the risk
        </label>`}
    <//>`;
}

/** @type {(history: History, to?: number) => unknown} */
export const rollBack = (history, to = history.rollback_to) => open(RollbackForm, { history, to });

/** @type {(history: History) => Record<string, (revision: Revision) => unknown>} */
const columnsOf = (history) => ({
  Revision: (one) => html`<b>${one.revision}</b>`,
  Status: (one) => html`<${Badge} word=${one.status} />`,
  Action: (one) => (one.restored ? `rollback to ${one.restored}` : `${one.action}${one.atomic ? ' (atomic)' : ''}`),
  Created: (one) => html`<${Ago} ms=${one.created_wall_ms} />`,
  User: (one) => one.user ?? '–',
  Commit: ({ commit, repository }) =>
    (commit ? html`<code title=${repository}>${commit.replace(/^([0-9a-f]{12})[0-9a-f]+/, '$1')}</code>` : '–'),
  Message: (one) => one.message ?? '–',
  Actions: ({ revision, services }) => services.length > 0 && html`
    <button aria-label="Restore revision ${revision}" onClick=${() => rollBack(history, revision)}>Restore</button>`,
});

/** @type {(history: History, revision: Revision) => unknown} */
function details({ services }, { revision, failure, notes }) {
  const names = services.filter((one) => one.revision === revision).map((one) => one.name);
  const current = names.length === services.length ? 'all services' : names.join(', ');
  return Boolean(names.length || failure || notes.length) && html`
    ${failure && html`<p class="reason bad">${failure}</p>`}
    ${notes.map((text) => html`<p class="dim">${text}</p>`)}
    ${names.length > 0 && html`<p>At this revision: ${current}</p>`}`;
}

/** @type {(history: History) => unknown} */
const revisionTable = (history) => html`
  <${Table} rows=${history.revisions} id=${(/** @type {Revision} */ one) => one.revision} columns=${columnsOf(history)}
    note=${(/** @type {Revision} */ one) => details(history, one)} />`;

/** @type {(props: {from: {data?: History, error?: {status?: number}}}) => unknown} */
export const RevisionCard = ({ from }) => html`
  <${Card} title="Revisions">
    ${from.error?.status === 404 ? html`<${Empty} text="No revisions are recorded for this stack." />`
      : html`<${Loaded} from=${from}>${revisionTable}<//>`}
  <//>`;

/** @type {(props: {history?: History}) => unknown} */
export const RemovedNotice = ({ history }) => history?.expires_wall_ms && html`
  <${Notice}>This stack was removed. A rollback can restore it until ${moment(history.expires_wall_ms)}.<//>`;
