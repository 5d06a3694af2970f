// SPDX-License-Identifier: Apache-2.0
// A table of named volumes with what can be done to each, for the screens of volumes, of a service and of a machine.
import { change, useRead } from '../lib/api.js';
import { bytes, duration, percent } from '../lib/format.js';
import { html } from '../lib/html.js';
import { machineLink, serviceLink } from '../lib/route.js';
import { Badge, Bar, Card, Table } from './basics.js';
import { Field, Form, open } from './dialog.js';

/**
 * A Volume of catalog.proto, as far as the page shows it.
 * @typedef {{service: string, slot: number, writes: boolean, exists: boolean}} User
 * @typedef {{size: number, state: string, current: boolean, secondary?: string, secondary_agent_id?: string,
 *   synced_percent?: number, previous?: string, previous_agent_id?: string}} Replication
 * @typedef {{number: number, name: string, role: string, machine: string, agent_id?: string, reachable: boolean,
 *   state: string, current: boolean, trouble: boolean, reason: string, bytes: number, users?: User[],
 *   moving_to?: string, copied_bytes?: number, disk_full?: boolean, replication?: Replication}} Volume
 */

/** @type {(volume: Volume, verb: string, body?: object) => Promise<unknown>} */
const post = ({ number }, verb, body) => change('POST', `volumes/${number}/${verb}`, body);

/** @type {Record<string, (volume: Volume) => object>} Each gives the form that says what it will do, and asks. */
const FORMS = {
  Move: (volume) => ({
    done: `${volume.name} is being moved.`,
    text: volume.replication
      ? 'The volume is replicated to the target machine if needed. Copies that use it then restart on that machine.'
      : 'Copies that use the volume stop while its files are transferred and verified, then start on the target.',
    children: html`<${Field} label="Target machine" name="machine" hint="Hostname or agent ID." required />`,
    act: (/** @type {{machine: string}} */ { machine }) => post(volume, 'move', { machine }),
  }),
  Keep: (volume) => ({
    done: `The move of ${volume.name} was canceled.`,
    text: 'This cancels the move. Copies that use the volume restart on the original machine.',
    act: () => post(volume, 'cancel'),
  }),
  Verify: (volume) => ({
    done: `The replicas of ${volume.name} are being compared.`,
    text: 'Both replicas are read in full and compared. Services keep running.',
    act: () => post(volume, 'verify'),
  }),
  Choose: (volume) => ({
    done: `${volume.name} on ${volume.machine} was chosen.`,
    text: 'Single-copy services and jobs will use this directory, and are restarted if they are running elsewhere. '
      + 'No data is deleted.',
    act: () => post(volume, 'choose'),
  }),
  Abandon: (volume) => ({
    danger: true, done: `${volume.name} was abandoned.`,
    text: 'Copies that use this volume will start with an empty volume. No data is deleted.',
    act: () => post(volume, 'abandon'),
  }),
  Delete: (volume) => ({
    danger: true,
    done: (/** @type {{trash_ms?: number, disk_full?: boolean}} */ { trash_ms: ms, disk_full: full }) => {
      if (full) return `${volume.name} stays in the trash only if another machine can take it.`;
      return ms ? `${volume.name} goes to the trash for up to ${duration(ms)}.` : `${volume.name} is being deleted.`;
    },
    text: volume.disk_full
      ? `The disk of ${volume.machine} is full, so the volume moves to the trash of another machine. `
        + `If none can take its data (${bytes(volume.bytes)}), that is deleted permanently.`
      : `The volume (${bytes(volume.bytes)}) goes to the trash, and is then listed under restore points. `
        + 'If the trash is turned off or the cluster is not fully upgraded, its files are deleted permanently.',
    act: () => change('DELETE', `volumes/${volume.number}`),
  }),
};

/** @type {(volume: Volume) => string[]} */
function wordsFor({ state, current, trouble, reachable, replication, users = [] }) {
  if (state === 'moving') return ['Keep'];
  if (state === 'removing') return [];
  if (replication && state === 'kept') { // The choice of a side can lose data, so the reason names its command.
    return [reachable && 'Move', replication.state === 'current' && 'Verify', !reachable && 'Abandon', 'Delete']
      .filter((word) => typeof word === 'string');
  }
  const unclaimed = state === 'kept' && !users.some((user) => user.writes);
  return [
    state === 'kept' && reachable && 'Move',
    (unclaimed || state === 'replaced' || state === 'set-aside') && 'Choose',
    current && trouble && !unclaimed && 'Abandon',
    'Delete',
  ].filter((word) => typeof word === 'string');
}

/** @type {(volume: Volume) => unknown} */
const buttons = (volume) => wordsFor(volume).map((word) => {
  const title = `${word} ${volume.name} on ${volume.machine}`;
  const ask = () => open(Form, { title, verb: word, ...FORMS[word](volume) });
  return html`<button class="link" aria-label=${title} onClick=${ask}>${word}</button>${' '}`;
});

/** @type {(user: User, index: number) => unknown} */
function userText({ service, slot, writes, exists }, index) {
  const name = slot ? `${service}.${slot}` : service;
  return html`${index > 0 && ', '}${exists ? html`<a href=${serviceLink(service)}>${name}</a>` : `${name} (down)`}
    ${!writes && ' (read-only)'}`;
}

/** @type {(volume: Volume) => string} */
const tone = ({ state, trouble }) => (trouble ? 'bad' : { moving: 'busy', kept: 'good' }[state] ?? 'plain');

/** @type {(name: string, id?: string) => unknown} */
const machineText = (name, id) => (id ? html`<a href=${machineLink(id)}>${name}</a>` : name);

/** @type {(volume: Volume) => unknown} */
function secondaryCell({ replication }) {
  if (!replication) return '–';
  const { state, secondary, secondary_agent_id: id, previous, previous_agent_id: previousId } = replication;
  const sideTone = { current: 'good', syncing: 'busy', filling: 'busy', emptying: 'busy' }[state] ?? 'bad';
  return html`${secondary && html`<div>${machineText(secondary, id)}</div>`}<${Badge} word=${state} tone=${sideTone} />
    ${previous && html`<div>previous: ${machineText(previous, previousId)}</div>`}`;
}

/** @type {Record<string, (volume: Volume) => unknown>} */
const COLUMNS = {
  Volume: (one) => html`<span class="name">${one.name}</span>${one.role !== '*' && ` (${one.role})`}`,
  State: (one) => html`<${Badge} word=${one.state} tone=${tone(one)} />`,
  Machine: (one) => machineText(one.machine, one.agent_id),
  Secondary: secondaryCell,
  Size: (one) => (one.replication
    ? `${bytes(one.bytes)} of ${bytes(one.replication.usable_size ?? one.replication.size)}`
    : bytes(one.bytes)),
  'Used by': (one) => (one.users?.length ? one.users.map(userText) : '–'),
  Actions: buttons,
};
const PLAIN_COLUMNS = Object.fromEntries(Object.entries(COLUMNS).filter(([name]) => name !== 'Secondary'));

/** @type {(volume: Volume) => unknown} */
const note = (one) => one.reason && html`
  <p class="reason ${one.trouble ? 'bad' : 'plain'}">${one.reason}</p>
  ${one.moving_to && !one.replication && html`<${Bar} share=${percent(one.copied_bytes, one.bytes)} />`}
  ${one.replication?.synced_percent !== undefined && html`<${Bar} share=${one.replication.synced_percent} />`}`;

/** @type {(props: {volumes: Volume[], empty?: unknown}) => unknown} */
export const VolumeTable = ({ volumes, empty }) => html`
  <${Table} rows=${volumes} id=${(/** @type {Volume} */ one) => one.number} note=${note} empty=${empty}
    columns=${volumes.some((one) => one.replication) ? COLUMNS : PLAIN_COLUMNS} />`;

/**
 * The volumes of a service or a machine. It shows nothing if there are none.
 * @param {{query: object}} props
 */
export function VolumeCard({ query }) {
  const volumes = useRead('volumes', { ...query, limit: 50 }).data?.volumes ?? [];
  return volumes.length > 0 && html`<${Card} title="Volumes"><${VolumeTable} volumes=${volumes} /><//>`;
}
