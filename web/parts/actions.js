// SPDX-License-Identifier: Apache-2.0
// Everything that changes the cluster. Each action first says what it will do, and asks.
import { useState } from 'preact/hooks';
import { change, read, servicePath, useOnce, useRead } from '../lib/api.js';
import { deploy } from '../lib/deployments.js';
import { count, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link, serviceLink } from '../lib/route.js';
import { Field, Form, open, tell } from './dialog.js';
import { Difference, differences } from './difference.js';
import { RotatedSecrets, secretChoice } from './revisions.js';

const post = (name, verb, body) => change('POST', `${servicePath(name)}/${verb}`, body);
const command = (name, body) => change('POST', `commands/${name}`, body);
// Orders a change among overlapping deployments. Below feature level 5, the change is sent without a ticket.
const ordered = () =>
  change('POST', 'deployments').then(({ ticket, staging }) => (staging ? { ticket } : {}), () => ({}));

const Copies = ({ initial }) => html`
  <${Field} label="Copies" name="copies" type="number" min="0" max="100000" defaultValue=${initial} required />`;

function RunForm() {
  const [kind, setKind] = useState('service');
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const act = async ({ name, command: line, copies, cpus, memory, cron, user }) => {
    const spec = { command: line, user, deploy: { resources: { reservations: { cpus, memory: `${memory}M` } } } };
    if (/\$\{?PORT\b/.test(line)) spec.ports = ['http'];
    if (kind === 'service') spec.deploy.replicas = Number(copies);
    else spec['x-schedule'] = cron ? { cron, zone } : {};
    await change('PUT', servicePath(name), spec, { if_revision: 0 }).catch((error) => {
      throw error.status === 412 ? new Error(`The name ${name} is already in use: choose another name`) : error;
    });
    location.hash = serviceLink(name);
  };
  return html`
    <${Form} title="Run a command" verb="Run" done="The command was accepted." act=${act}>
      <${Field} label="Name" name="name" placeholder="web" required />
      <${Field} label="Command" name="command" class="mono" placeholder="python3 -m http.server $PORT" required />
      <label class="field">
        <span>Mode</span>
        <select value=${kind} onChange=${(event) => setKind(event.target.value)}>
          <option value="service">As a long-running service</option>
          <option value="once">Once, immediately</option>
          <option value="cron">On a schedule</option>
        </select>
      </label>
      ${kind === 'cron' && html`
        <${Field} label="Schedule" name="cron" placeholder="30 2 * * *" hint="Cron format (${zone})." required />`}
      <div class="fields">
        ${kind === 'service' && html`<${Copies} initial="1" />`}
        <${Field} label="CPUs" name="cpus" type="number" min="0.01" step="any" defaultValue="0.1" required />
        <${Field} label="Memory (MiB)" name="memory" type="number" min="1" defaultValue="128" required />
        <${Field} label="User" name="user" defaultValue="nobody" required />
      </div>
    <//>`;
}

// The update carries the revision that the form was opened at, so it never overwrites a colleague's change.
// A change of a stack's service is submitted as a deployment, which takes the snapshots that x-backup requires.
function UpdateForm({ service: { name, revision, role, source }, spec, submits }) {
  const initial = JSON.stringify(spec, null, 2);
  const [text, setText] = useState(initial);
  let preview;
  try {
    preview = html`<${Difference} fields=${differences(spec, JSON.parse(text))} same="No changes yet." />`;
  } catch (error) {
    preview = html`<p class="reason warn">Invalid JSON: ${error.message}</p>`;
  }
  const act = async ({ skip }) => {
    const definition = JSON.parse(text);
    if (submits && differences(spec, definition).length)
      return deploy({ source, no_snapshot: Boolean(skip), services: [{ name, if_revision: revision, definition }] });
    return change('PUT', servicePath(name), definition, { if_revision: revision, role, ...await ordered() });
  };
  const done = ({ warnings = [] }) => [`The update of ${name} has started.`, ...warnings.map(sentence)].join(' ');
  return html`
    <${Form} title="Update ${name}" verb="Update" done=${done} act=${act}>
      <label class="field">
        <span>Definition (a Compose service, as JSON)</span>
        <textarea class="mono" rows="14" spellcheck=${false} defaultValue=${initial}
          onInput=${(event) => setText(event.target.value)} />
      </label>
      ${preview}
      ${submits && html`
        <label class="row"><input type="checkbox" name="skip" />Take no snapshot of protected volumes</label>`}
    <//>`;
}

export const run = () => open(RunForm);

export const update = ({ name }) => read(servicePath(name), { limit: 1 }).then(
  ({ services: [service], versions, runs_deployments }) => open(UpdateForm, {
    service, spec: versions.find((one) => one.wanted).spec,
    submits: runs_deployments && Boolean(service.stack) && service.source === service.stack && !service.one_off_of,
  }),
  (error) => tell(error.message));

export const scale = ({ name, count: copies }) => open(Form, {
  title: `Scale ${name}`, verb: 'Scale', done: `${name} was scaled.`,
  children: html`<${Copies} initial=${copies} />`,
  act: (form) => post(name, 'scale', { count: Number(form.copies) }),
});

function RollbackWarnings({ name, version }) {
  const { data } = useOnce(() => change('POST', `${servicePath(name)}/rollback`, { version }, { dry_run: 1 }));
  return data?.reverts_secrets && html`<${RotatedSecrets} warnings=${data.warnings} />`;
}

export const rollBack = ({ name, revision }, from, to) => open(Form, {
  title: `Roll ${name} back to version ${to.version}`, verb: 'Roll back', done: `${name} is being rolled back.`,
  children: html`<${Difference} fields=${differences(from.spec, to.spec)} />
    ${to.spec.secrets && html`<${RollbackWarnings} name=${name} version=${to.version} />`}`,
  act: (form) => post(name, 'rollback', { version: to.version, if_revision: revision, ...secretChoice(form) }),
});

export const restart = ({ name, stopped }) => open(Form, {
  title: `${stopped ? 'Start' : 'Restart'} ${name}`, verb: stopped ? 'Start' : 'Restart', done: `${name} is starting.`,
  text: stopped ? 'The service resumes with its previous settings.' : 'Every copy is replaced, as in an update.',
  act: () => post(name, 'restart'),
});

export const runNow = ({ name }) => open(Form, {
  title: `Run ${name} now`, verb: 'Run now', done: `A run of ${name} was requested.`,
  text: 'This does not affect the job schedule.',
  act: () => post(name, 'run'),
});

export const stop = ({ name }) => open(Form, {
  title: `Stop ${name}`, verb: 'Stop', danger: true, done: `${name} is stopping.`,
  text: 'All tasks will be stopped. The service definition is retained, so you can start the service again.',
  act: () => post(name, 'stop'),
});

export const remove = ({ name }) => open(Form, {
  title: `Remove ${name}`, verb: 'Remove', danger: true, done: `${name} was removed.`,
  text: 'This permanently deletes the service definition and all its versions. Volumes are not deleted.',
  act: async () => change('DELETE', servicePath(name), await ordered()).then(() => (location.hash = link('services'))),
});

export const kill = ({ id, framework, service }) => open(Form, {
  title: `Kill ${id}`, verb: 'Kill', danger: true, done: `${id} is being killed.`,
  text: service ? `The restart policy of ${service} determines whether the task is replaced.`
    : 'The framework that owns the task will be notified.',
  act: () => command('task_kill', { task_id: id, framework_id: framework }),
});

export const drain = ({ id, hostname, tasks }) => open(Form, {
  title: `Drain ${hostname}`, verb: 'Drain', danger: true, done: `${hostname} is draining.`,
  text: `This machine has ${count(tasks, 'task')} and will stop accepting new tasks. `
    + 'Service copies move to other machines, unless they use a volume on this machine.',
  children: html`<${Field} label="Kill remaining tasks after (minutes)" name="minutes" type="number" min="0"
    hint="Leave empty to let tasks run to completion." />
    <label class="row"><input type="checkbox" name="volumes" />Also move volumes, one at a time</label>`,
  act: ({ minutes, volumes }) => command('agent_drain',
    { agent_id: id, within_ms: minutes ? minutes * 60000 : undefined, move_volumes: volumes && true }),
});

export const undrain = ({ id, hostname }) => open(Form, {
  title: `Undrain ${hostname}`, verb: 'Undrain', done: `${hostname} is accepting tasks again.`,
  text: 'The machine will accept new tasks again.',
  act: () => command('agent_undrain', { agent_id: id }),
});

export const bringUp = ({ id, hostname }) => open(Form, {
  title: `Bring ${hostname} up`, verb: 'Bring up', done: `${hostname} is accepting tasks again.`,
  text: 'The machine will leave maintenance and accept new tasks again.',
  act: async () => {
    const scheduled = (await read('maintenance')).machines?.find((one) => one.agents?.includes(id));
    await change('POST', 'maintenance/up', { machines: [{ hostname: scheduled?.hostname, ip: scheduled?.ip }] });
  },
});

function Stranded({ id }) {
  const names = useRead('volumes', { machine: id }).data?.volumes.filter((one) => one.current).map((one) => one.name);
  return names?.length > 0 && html`<p class="notice warn">These volumes will be unavailable: ${names.join(', ')}.</p>`;
}

export const forget = ({ id, hostname }) => open(Form, {
  title: `Forget ${hostname}`, verb: 'Forget', danger: true, done: `${hostname} was forgotten.`,
  text: 'This deletes the machine record and marks its tasks as gone. '
    + 'Continue only if the machine is permanently shut down.',
  children: html`<${Stranded} id=${id} />`,
  act: () => command('agent_forget', { agent_id: id }).then(() => (location.hash = link('machines'))),
});
