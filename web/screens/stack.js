// SPDX-License-Identifier: Apache-2.0
// One stack: its URLs, its services with their order and addresses, its revisions, images, volumes, secrets and logs.
import { stackPath, useRead } from '../lib/api.js';
import { html } from '../lib/html.js';
import { serviceLink, stackLink } from '../lib/route.js';
import { Badge, Card, Empty, Loaded, Notice, pageQuery, Pager, Table, Title } from '../parts/basics.js';
import { Logs } from '../parts/logs.js';
import { RemovedNotice, RevisionCard, rollBack } from '../parts/revisions.js';
import { SecretCard } from '../parts/secrets.js';
import { SiteProblems } from '../parts/sites.js';
import { StackActions } from '../parts/stack_actions.js';
import { listed } from '../parts/stacks.js';
import { Urls } from '../parts/urls.js';
import { PointCard } from '../parts/points.js';
import { VolumeCard } from '../parts/volumes.js';
import { Ready, Reason, troubleTone } from './services.js';

/**
 * A Service of catalog.proto, as far as this screen shows it.
 * @typedef {{service: string, condition: string, state: string}} Awaited
 * @typedef {{name: string, role: string, stack?: string, stack_service: string, status: string, trouble: boolean,
 *   reason: string, global?: boolean, volumes?: string[], public_ports?: string[], depends_on?: Awaited[],
 *   virtual_address?: string, networks?: string[], framework: string, urls?: string[], image?: string,
 *   digest?: string, stack_phase?: string}} Member
 * @typedef {{service: string, task?: string}} Copy
 */

const LOGGED_MAX = 50;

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

/** @type {(member: Member) => unknown} */
const memberLink = (one) => html`<a href=${serviceLink(one.name)}>${one.stack_service}</a>`;

/** @type {Record<string, (member: Member) => unknown>} */
const SITES = { URL: (one) => html`<${Urls} urls=${one.urls} />`, Service: memberLink };

/** @type {Record<string, (member: Member) => unknown>} */
const IMAGES = {
  Image: (one) => html`<code>${one.image}</code>`,
  Digest: ({ digest }) => (digest ? html`<code title=${digest}>${digest.slice(0, 'sha256:'.length + 12)}</code>` : '–'),
  Service: memberLink,
};

/** @type {(props: {title: string, members: Member[], columns: unknown}) => unknown} */
const MemberCard = ({ title, members, columns }) => members.length > 0 && html`
  <${Card} title=${title}>
    <${Table} rows=${members} id=${(/** @type {Member} */ one) => one.name} columns=${columns} />
  <//>`;

/** @type {(props: {members: Member[], copies: Copy[]}) => unknown} */
function StackLogs({ members, copies }) {
  const sources = members.flatMap(({ name, framework }) =>
    copies.filter((copy) => copy.service === name && copy.task).map(({ task }) => ({ task, framework })));
  return sources.length > 0 && html`
    <${Logs} named sources=${sources.slice(0, LOGGED_MAX)}>
      ${sources.length > LOGGED_MAX && html`
        <p class="dim">Only ${LOGGED_MAX} copies are shown. Open a service to see its remaining logs.</p>`}
    <//>`;
}

/** @type {(props: {id: string, roles: string[]}) => unknown} */
const Choice = ({ id, roles }) => html`
  <${Title} kind="Stack" text=${id} />
  <${Card} title="Several roles have a stack with this name">
    <${Table} rows=${roles} id=${String}
      columns=${{ Role: (/** @type {string} */ one) => html`<a href=${stackLink(id, one)}>${one}</a>` }} />
  <//>`;

/** @param {{id: string, role?: string}} props */
export function Stack({ id, role }) {
  /** @type {{data?: {services: Member[], copies?: Copy[]}}} */
  const answer = useRead('services', { source: id, role, copies: 1, ...pageQuery() }, { every: 2000 });
  const members = answer.data?.services.filter((one) => one.stack) ?? [];
  const roles = [...new Set(members.map((one) => one.role))];
  const own = role ?? roles[0];
  /** @type {{data?: import('../parts/revisions.js').History}} */
  const revisions = useRead(roles.length < 2 && `${stackPath(id)}/history`, { role: own });
  const history = revisions.data;
  const phase = members.find((one) => one.stack_phase)?.stack_phase;
  if (roles.length > 1) return html`<${Choice} id=${id} roles=${roles} />`;
  return html`
    <${Title} kind="Stack" text=${own && own !== '*' ? `${id} (${own})` : id}>
      ${history?.rollback_to && html`<button onClick=${() => rollBack(history)}>Roll back</button>`}
      <${StackActions} stack=${id} role=${own} members=${members} />
    <//>
    ${phase && html`<${Notice} tone="busy">A deployment is in progress (phase: ${phase}).<//>`}
    <${RemovedNotice} history=${history} />
    <${SiteProblems} services=${members} />
    <${MemberCard} title="Sites" members=${members.filter((one) => one.urls?.length)} columns=${SITES} />
    <${Card} title="Services"><${Loaded} from=${answer}>${Members}<//><//>
    <${RevisionCard} from=${revisions} />
    <${MemberCard} title="Images" members=${members.filter((one) => one.image)} columns=${IMAGES} />
    <${VolumeCard} query=${{ source: id, role: own }} />
    <${PointCard} query=${{ source: id, role: own }} />
    <${SecretCard} services=${answer.data?.services.map((one) => one.name) ?? []} />
    <${StackLogs} members=${members} copies=${answer.data?.copies ?? []} />`;
}
