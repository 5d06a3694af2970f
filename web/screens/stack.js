// SPDX-License-Identifier: Apache-2.0
// One stack: its services with their order, addresses and public ports, its volumes and its secrets.
import { useRead } from '../lib/api.js';
import { html } from '../lib/html.js';
import { serviceLink, stackLink } from '../lib/route.js';
import { Badge, Card, Empty, Loaded, pageQuery, Pager, Table, Title } from '../parts/basics.js';
import { SecretCard } from '../parts/secrets.js';
import { listed } from '../parts/stacks.js';
import { VolumeCard } from '../parts/volumes.js';
import { Ready, Reason, troubleTone } from './services.js';

/**
 * A Service of catalog.proto, as far as this screen shows it.
 * @typedef {{service: string, condition: string, state: string}} Awaited
 * @typedef {{name: string, role: string, stack?: string, stack_service: string, status: string, trouble: boolean,
 *   reason: string, global?: boolean, volumes?: string[], public_ports?: string[], depends_on?: Awaited[],
 *   virtual_address?: string, networks?: string[]}} Member
 */

/** @type {Record<string, string>} */
const CONDITIONS = { service_started: 'started', service_healthy: 'healthy', service_completed_successfully: 'done' };

/** @type {(members: Member[]) => Record<string, (member: Member) => unknown>} */
function columnsOf(members) {
  const awaited = (/** @type {Awaited} */ { service, condition, state }) => {
    const name = members.find((one) => one.name === service)?.stack_service ?? service;
    return `${name} is ${CONDITIONS[condition]}${state === 'met' ? '' : ` (${state})`}`;
  };
  return {
    Service: (one) => html`<a class="name" href=${serviceLink(one.name)}>${one.stack_service}</a>`,
    State: (one) => html`<${Badge} word=${one.status} tone=${one.trouble ? troubleTone(one) : undefined} />`,
    Ready: (one) => html`<${Ready} service=${one} />${one.global && html`<span class="dim"> global</span>`}`,
    'Starts when': (one) => listed(one.depends_on?.map(awaited)),
    'Virtual address': (one) => one.virtual_address ?? '–',
    Networks: (one) => listed(one.networks),
    'Public ports': (one) => listed(one.public_ports),
    Volumes: (one) => listed(one.volumes),
  };
}

/** @type {(member: Member) => unknown} */
const note = (one) => one.reason && html`<p class="reason ${troubleTone(one)}"><${Reason} service=${one} /></p>`;

/** @type {(props: {services: Member[], left_out?: number}) => unknown} */
function Members({ services, left_out: more }) {
  const members = services.filter((one) => one.stack);
  return html`
    <${Table} rows=${members} id=${(/** @type {Member} */ one) => one.name} columns=${columnsOf(members)} note=${note}
      empty=${html`<${Empty} text="This stack has no services." type="conclave up" />`} />
    <${Pager} shown=${services.length} more=${more} />`;
}

/** @type {(props: {id: string, roles: string[]}) => unknown} */
const Choice = ({ id, roles }) => html`
  <${Title} kind="Stack" text=${id} />
  <${Card} title="Several roles have a stack of this name">
    <${Table} rows=${roles} id=${String}
      columns=${{ Role: (/** @type {string} */ one) => html`<a href=${stackLink(id, one)}>${one}</a>` }} />
  <//>`;

/** @param {{id: string, role?: string}} props */
export function Stack({ id, role }) {
  /** @type {{data?: {services: Member[]}}} */
  const answer = useRead('services', { source: id, role, ...pageQuery() }, { every: 2000 });
  const roles = [...new Set(answer.data?.services.filter((one) => one.stack).map((one) => one.role))];
  if (roles.length > 1) return html`<${Choice} id=${id} roles=${roles} />`;
  const own = role ?? roles[0];
  return html`
    <${Title} kind="Stack" text=${own && own !== '*' ? `${id} (${own})` : id} />
    <${Card} title="Services"><${Loaded} from=${answer}>${Members}<//><//>
    <${VolumeCard} query=${{ source: id, role: own }} />
    <${SecretCard} services=${answer.data?.services.map((one) => one.name) ?? []} />`;
}
