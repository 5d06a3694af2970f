// SPDX-License-Identifier: Apache-2.0
// Stops, starts or restarts a stack, like `conclave stop` and `conclave restart`.
import { change, read, servicePath, useOnce } from '../lib/api.js';
import { deploy } from '../lib/deployments.js';
import { html } from '../lib/html.js';
import { Loaded } from './basics.js';
import { Form, open } from './dialog.js';

/**
 * A Service of catalog.proto, as far as these actions need it.
 * @typedef {{name: string, revision: number, status: string, stopped: boolean, job: boolean, stack?: string,
 *   version: number, global?: boolean, one_off_of?: string, depends_on?: {service: string}[]}} Member
 * @typedef {{members: Member[], submits: boolean}} Plan
 * @typedef {{verb: string, route: string, progress: string, text: string, applies: (member: Member) => boolean}} Action
 */

/** @type {Action[]} */
const ACTIONS = [
  {
    verb: 'Start', route: 'restart', progress: 'starting', applies: (one) => one.stopped,
    text: 'Stopped services resume with their previous settings.',
  },
  {
    verb: 'Restart', route: 'restart', progress: 'restarting', applies: (one) => !one.stopped && !one.job,
    text: 'Every copy is replaced, as in an update. Jobs and stopped services are skipped.',
  },
  {
    verb: 'Stop', route: 'stop', progress: 'stopping', applies: (one) => !one.stopped,
    text: 'All tasks of these services will be stopped. Definitions and volumes are retained.',
  },
];

/** @type {(action: Action, members: Member[]) => Member[]} */
const affected = (action, members) =>
  members.filter((one) => one.stack && !one.one_off_of && one.status !== 'removing' && action.applies(one));

/** @type {(members: Member[]) => Member[]} */
function dependenciesFirst(members) {
  const unvisited = new Map(members.map((one) => [one.name, one]));
  /** @type {(name: string) => Member[]} */
  const visit = (name) => {
    const member = unvisited.get(name);
    unvisited.delete(name);
    return member ? [...(member.depends_on ?? []).flatMap((one) => visit(one.service)), member] : [];
  };
  return members.flatMap((one) => visit(one.name));
}

/** @type {(action: Action, members: Member[], dryRun: boolean) => Promise<void>} */
async function sendAll({ route }, members, dryRun) {
  for (const [index, { name, revision }] of members.entries()) {
    const query = { if_revision: revision, dry_run: Number(dryRun) };
    await change('POST', `${servicePath(name)}/${route}`, {}, query).catch((error) => {
      const progress = dryRun ? 'Nothing was changed' : `${index} of ${members.length} services were processed`;
      throw new Error(`${progress}. The request for ${name} failed: ${error.message}`);
    });
  }
}

/**
 * An intent lists dependencies first, also for a stop. The leader changes the revision of a global service when it
 * scales it, so that service is identified by its version.
 * @type {(action: Action, members: Member[]) => object[]}
 */
const intentServices = ({ route }, members) => dependenciesFirst(members).map((one) => ({
  name: one.name,
  if_revision: one.revision,
  ...(one.global && { if_version: one.version }),
  ...(route === 'stop' ? { stop: true } : { action: 'restart', pull: true }),
}));

/**
 * Below feature level 6, the page sends each request itself.
 * @type {(action: Action, stack: string, plan: Plan) => Promise<unknown>}
 */
async function perform(action, stack, { members, submits }) {
  if (submits) return deploy({ source: stack, services: intentServices(action, members) });
  await sendAll(action, members, true);
  return sendAll(action, members, false);
}

/**
 * Reads all services, because the screen shows only one page of them. The dry runs check the permissions for each
 * service before the first one is changed.
 * @type {(action: Action, stack: string, role: string) => Promise<Plan>}
 */
async function plan(action, stack, role) {
  const { services, left_out: more } = await read('services', { source: stack, role });
  if (more) throw new Error('This stack has too many services for the web UI: use the CLI');
  const members = affected(action, dependenciesFirst(services));
  if (action.route === 'stop') members.reverse();
  await sendAll(action, members, true);
  const first = members.length ? await read(servicePath(members[0].name), { limit: 1 }) : {};
  return { members, submits: Boolean(first.runs_deployments) };
}

/** @type {(plan: Plan) => unknown} */
const memberList = ({ members }) => html`<p>Services: ${members.map((one) => one.name).join(', ') || 'none'}</p>`;

/** @type {(props: {action: Action, stack: string, role: string}) => unknown} */
function ActionForm({ action, stack, role }) {
  /** @type {{data?: Plan}} */
  const planned = useOnce(() => plan(action, stack, role));
  const { data } = planned;
  return html`
    <${Form} title="${action.verb} stack ${stack}" verb=${action.verb} text=${action.text}
      danger=${action.route === 'stop'} done="${stack} is ${action.progress}." disabled=${!data?.members.length}
      act=${() => data && perform(action, stack, data)}>
      <${Loaded} from=${planned}>${memberList}<//>
    <//>`;
}

/** @type {(props: {stack: string, role: string, members: Member[]}) => unknown} */
export const StackActions = ({ stack, role, members }) => ACTIONS.map((action) => affected(action, members).length > 0
  && html`<button onClick=${() => open(ActionForm, { action, stack, role })}>${action.verb}</button>`);
