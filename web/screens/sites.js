// SPDX-License-Identifier: Apache-2.0
// All sites: each host name with its routes, response, DNS, certificate and problem, as in `conclave site ls`.
import { useRead } from '../lib/api.js';
import { day, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { serviceLink } from '../lib/route.js';
import { Ago, Badge, Card, Empty, Loaded, Notice, pageQuery, Pager, Setting, Table, Title } from '../parts/basics.js';
import { ProblemText, problemTone } from '../parts/sites.js';
import { Urls } from '../parts/urls.js';

/**
 * @typedef {import('../parts/sites.js').Site} Site
 * @typedef {{service: string, hosts?: {machine: string, responds?: boolean}[]}} Proxy
 */

/** @type {Record<string, string>} */
const CERTIFICATE_TONES = { valid: 'good', expiring: 'warn', expired: 'bad', missing: 'warn' };
/** @type {Record<string, string>} */
const DNS = { cluster: 'this cluster', elsewhere: 'another server', unresolved: 'no record', unknown: 'not verified' };
/** @type {Record<string, string>} */
const ORDERS = { running: 'in progress', due: 'about to begin', limited: 'deferred by a rate limit',
  unavailable: 'waiting for the authority', 'no-proxy': 'waiting for the proxy' };

/** @type {(site: Site) => unknown} */
const certificateCell = ({ certificate }) => (!certificate ? '–' : html`
  <${Badge} word=${certificate.state} tone=${CERTIFICATE_TONES[certificate.state]} />
  <div class="dim" title=${certificate.issuer}>
    ${certificate.source}${certificate.expires_wall_ms ? `, until ${day(certificate.expires_wall_ms)}` : ''}
  </div>`);

/** @type {(site: Site) => unknown} */
function orderCell({ certificate }) {
  if (!certificate?.order) return '–';
  return ORDERS[certificate.order] ?? html`<${Ago} ms=${certificate.next_order_wall_ms} />`;
}

/** @type {Record<string, (site: Site) => unknown>} */
const COLUMNS = {
  Site: (one) => html`<span class="name">${one.name}</span>${one.role && one.role !== '*' && ` (${one.role})`}`,
  URLs: ({ routes }) => (routes?.length ? html`<${Urls} urls=${[...new Set(routes.map(({ url }) => url))]} />` : '–'),
  Services: ({ routes }) => (!routes?.length ? '–' : [...new Set(routes.map(({ service }) => service))]
    .map((name) => html`<div><a href=${serviceLink(name)}>${name}</a></div>`)),
  Response: (one) => one.status ?? (one.error ? html`<span title=${one.error}>none</span>` : '–'),
  DNS: (one) => (one.dns ? html`<span title=${one.addresses?.join(', ')}>${DNS[one.dns] ?? one.dns}</span>` : '–'),
  Certificate: certificateCell,
  'Next order': orderCell,
};

/** @type {(site: Site) => unknown} */
function note({ problem, certificate, note: text }) {
  const error = !problem && certificate?.error;
  return (problem || error || text) && html`
    ${problem && html`<p class="reason ${problemTone(problem)}"><${ProblemText} problem=${problem} /></p>`}
    ${error && html`<p class="reason warn">Certificate order: ${error}</p>`}
    ${text && html`<p class="dim">${sentence(`Note: ${text}`)}</p>`}`;
}

/** @type {(props: {proxy?: Proxy}) => unknown} */
function SilentProxies({ proxy }) {
  const machines = (proxy?.hosts ?? []).filter((one) => one.responds === false).map((one) => one.machine);
  return proxy && machines.length > 0 && html`
    <${Notice}>The <a href=${serviceLink(proxy.service)}>proxy</a> does not respond on ${machines.join(', ')}.<//>`;
}

/** @type {(props: {proxy?: Proxy, problems?: string}) => unknown} */
function NoSites({ proxy, problems }) {
  if (!proxy) return html`<${Empty} text="The cluster has no proxy. To deploy one, run:" type="conclave proxy up" />`;
  if (problems) return html`<${Empty} text="No site has a problem." />`;
  return html`<${Empty} text="No sites yet. A service gets one from a Traefik label with a Host rule." />`;
}

/** @param {{problems?: string}} props */
export function Sites({ problems }) {
  /** @type {(answer: {sites?: Site[], proxy?: Proxy, left_out?: number}) => unknown} */
  const table = ({ sites = [], proxy, left_out: more }) => html`
    <${SilentProxies} proxy=${proxy} />
    <${Table} rows=${sites} id=${(/** @type {Site} */ one) => one.name} columns=${COLUMNS} note=${note}
      empty=${html`<${NoSites} proxy=${proxy} problems=${problems} />`} />
    <${Pager} shown=${sites.length} more=${more} />`;
  return html`
    <${Title} text="Sites">
      <${Setting} label="Show" name="problems" options=${{ '': 'All sites', 1: 'With a problem' }} />
    <//>
    <${Card}><${Loaded} from=${useRead('sites', { problems, ...pageQuery() })}>${table}<//><//>`;
}
