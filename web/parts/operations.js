// SPDX-License-Identifier: Apache-2.0
// What the screens of operations share with the overview (docs/reference/OPERATIONS.md).
import { change, useRead } from '../lib/api.js';
import { sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link } from '../lib/route.js';
import { secret } from '../lib/session.js';
import { Badge, Notice } from './basics.js';
import { Form, open } from './dialog.js';

/**
 * The messages of operation_api.proto.
 * @typedef {{name: string, state?: string, detail?: string}} Step
 * @typedef {{service: string, prediction?: string, measured_ms?: number}} Downtime
 * @typedef {{number: number, kind: string, target: string, status: string, message?: string, waiting_for?: string,
 *   user?: string, created_wall_ms: number, changed_wall_ms: number, next_wall_ms?: number, finished?: boolean,
 *   pausing?: boolean, canceling?: boolean, held_hosts?: string[], schedule?: number, steps?: Step[],
 *   downtimes?: Downtime[], notes?: string[]}} Report
 */

export const OPERATION_LEVEL = 6;
/** @type {Record<string, string>} */
const TONES = { running: 'busy', halted: 'bad', 'needs-confirmation': 'warn' };

/** @type {(one: Report) => string} */
export const operationName = (one) => `${one.kind} ${one.target}`.trim();

/** @type {(props: {of: Report}) => unknown} */
export function OperationStatus({ of }) {
  const word = (of.canceling && 'canceling') || (of.pausing && 'pausing') || of.status;
  return html`<${Badge} word=${word} tone=${TONES[of.status]} />`;
}

/** @type {(one: Report) => string} */
export const operationText = ({ message, waiting_for: obstacle }) =>
  [message, obstacle && `Waiting: ${obstacle}`].map((text) => (text ? sentence(text) : '')).join(' ').trim();

/** @type {(one: Report, verb: string, query?: object) => () => Promise<unknown>} */
const post = (one, verb, query) => () => change('POST', `operations/${one.number}/${verb}`, {}, query);

/** @type {(one: Report) => unknown} */
const pause = (one) => open(Form, {
  title: `Pause operation ${one.number}`, verb: 'Pause', done: 'The operation is being paused.',
  text: 'The operation pauses when its current hosts are back in service.', act: post(one, 'pause'),
});

/** @type {(one: Report) => unknown} */
const resume = (one) => open(Form, {
  title: `Resume operation ${one.number}`, verb: 'Resume', done: 'The operation continues.',
  text: 'The operation continues where it stopped.', act: post(one, 'resume'),
});

/** @type {(one: Report) => unknown} */
const confirm = (one) => open(Form, {
  title: `Confirm operation ${one.number}`, verb: 'Confirm', danger: true, done: 'The operation continues.',
  text: one.message, act: post(one, 'resume', { confirm: 1 }),
});

/** @type {(one: Report) => unknown} */
const cancel = (one) => open(Form, {
  title: `Cancel operation ${one.number}`, verb: 'Cancel the operation', danger: true,
  done: 'The operation is being canceled.', act: post(one, 'cancel'),
  text: 'Its hosts return to service. Steps that have finished are not undone.',
});

// A cluster without users accepts these requests only on the admin socket, so its page has no buttons.
/** @type {(props: {of: Report}) => unknown} */
export function OperationButtons({ of }) {
  /** @type {{data?: {rights: string}}} */
  const { data } = useRead(secret && 'whoami', {}, { every: 60000, live: false });
  if (of.finished || of.canceling || !/(^|;)\s*admin\s*(;|$)/.test(data?.rights ?? '')) return null;
  const isActive = ['running', 'scheduled'].includes(of.status) && !of.pausing;
  /** @type {(text: string, action: (one: Report) => unknown) => unknown} */
  const button = (text, action) => html`<button onClick=${() => action(of)}>${text}</button>`;
  if (of.kind === 'drill') return button('Cancel', cancel);
  const proceed = of.status === 'needs-confirmation' ? button('Confirm', confirm) : button('Resume', resume);
  return html`${isActive ? button('Pause', pause) : proceed}${button('Cancel', cancel)}`;
}

/** @param {{level?: number}} props */
export function CurrentOperations({ level = 0 }) {
  /** @type {{data?: {operations?: Report[]}}} */
  const { data } = useRead(level >= OPERATION_LEVEL && 'operations', {}, { every: 2000 });
  return (data?.operations ?? []).filter((one) => !one.finished && one.kind !== 'schedule').map((one) => html`
    <${Notice} tone=${TONES[one.status] ?? 'warn'}>
      <a href=${link('operation', { id: one.number })}><b>Operation ${one.number}: ${operationName(one)}</b></a>
      ${' '}<${OperationStatus} of=${one} />
      <p>${operationText(one)}</p>
    <//>`);
}
