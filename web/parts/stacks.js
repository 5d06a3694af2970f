// SPDX-License-Identifier: Apache-2.0
// The table of stacks, and its card on the screen of services, which shows nothing if there are none.
import { useRead } from '../lib/api.js';
import { glued, number } from '../lib/format.js';
import { html } from '../lib/html.js';
import { stackLink } from '../lib/route.js';
import { Badge, Card, PAGE_ROWS, Table, toneOf } from './basics.js';

/**
 * A Stack of catalog.proto.
 * @typedef {{name: string, role: string, services: number, count: number, ready: number, status: string,
 *   trouble: boolean, reason: string, unconfirmed?: number, volumes?: string[], public_ports?: string[],
 *   phase?: string}} Stack
 */

/** @type {(names?: string[]) => string} */
export const listed = (names = []) => names.join(', ') || '–';

/** @type {Record<string, (stack: Stack) => unknown>} */
export const STACK_COLUMNS = {
  Stack: (one) => html`
    <a class="name" href=${stackLink(one.name, one.role)}>${one.name}</a>${one.role !== '*' && ` (${one.role})`}`,
  State: (one) => html`
    <${Badge} word=${one.status} tone=${one.trouble && toneOf(one.status) !== 'bad' ? 'warn' : undefined} />
    ${one.phase && html`<span class="dim"> phase: ${one.phase}</span>`}`,
  Services: (one) => number(one.services),
  Ready: (one) => `${number(one.ready)} of ${number(one.count)}`
    + (one.unconfirmed ? ` (${number(one.unconfirmed)} unconfirmed)` : ''),
  'Public ports': (one) => listed(one.public_ports),
  Volumes: (one) => listed(one.volumes),
};

/** @type {(stack: Stack) => unknown} */
export const stackNote = (one) => one.trouble && html`<p class="reason warn">${glued(one.reason)}</p>`;

/** @type {(stack: Stack) => string} */
export const stackKey = (one) => `${one.name} ${one.role}`;

/** @type {(props: {stacks: Stack[], empty?: unknown}) => unknown} */
export const StackTable = ({ stacks, empty }) => html`
  <${Table} rows=${stacks} id=${stackKey} columns=${STACK_COLUMNS} note=${stackNote} empty=${empty} />`;

/** @param {{search?: string}} props */
export function StackCard({ search }) {
  /** @type {{data?: {stacks: Stack[], left_out: number}}} */
  const { data } = useRead('stacks', { search, limit: PAGE_ROWS });
  const stacks = data?.stacks ?? [], more = data?.left_out ?? 0;
  return stacks.length > 0 && html`
    <${Card} title="Stacks" aside=${more > 0 && `and ${number(more)} more: conclave stack ls`}>
      <${StackTable} stacks=${stacks} />
    <//>`;
}
