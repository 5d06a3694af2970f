// SPDX-License-Identifier: Apache-2.0
// The problems of sites, for every screen that shows their URLs. Only the leader checks sites.
import { useRead } from '../lib/api.js';
import { count, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link } from '../lib/route.js';
import { Notice } from './basics.js';

/**
 * The messages of sites.proto.
 * @typedef {{code: string, text: string, next: string, outage: boolean, alerts?: boolean}} Problem
 * @typedef {{source: string, state: string, issuer?: string, expires_wall_ms?: number, next_order_wall_ms?: number,
 *   order?: string, error?: string}} Certificate
 * @typedef {{name: string, role?: string, routes?: {url: string, service: string}[], status?: number, error?: string,
 *   dns?: string, addresses?: string[], certificate?: Certificate, problem?: Problem, note?: string}} Site
 */

const PROBLEMS_SHOWN = 3;

/** @type {(problem?: Problem) => string} */
export const problemTone = (problem) => (problem?.outage ? 'bad' : 'warn');

/** @type {(props: {problem: Problem}) => unknown} */
export const ProblemText = ({ problem }) => html`${problem.text}. <span class="dim">${sentence(problem.next)}</span>`;

/**
 * The sites whose problem is not just a service without a healthy copy, which the service's own status shows.
 * Older masters have no such list, and a cluster without a leader has none at present.
 * @type {(enabled: boolean, query?: {role?: string, service?: string}) => Site[]}
 */
export function useSiteProblems(enabled, query) {
  /** @type {{data?: {sites?: Site[]}}} */
  const { data } = useRead(enabled && 'sites', { ...query, problems: 1 }, { live: false });
  return (data?.sites ?? []).filter((one) => one.problem?.alerts);
}

/** @type {(props: {services: {name: string, role: string, urls?: string[]}[]}) => unknown} */
export function SiteProblems({ services }) {
  const names = services.map((one) => one.name);
  const query = names.length === 1 ? { service: names[0] } : { role: services[0]?.role };
  const sites = useSiteProblems(services.some((one) => one.urls?.length), query)
    .filter((one) => one.routes?.some((route) => names.includes(route.service)));
  return sites.length > 0 && html`
    <${Notice} tone=${sites.some((one) => one.problem?.outage) ? 'bad' : 'warn'}>
      ${sites.slice(0, PROBLEMS_SHOWN).map((one) => html`<p><${ProblemText} problem=${one.problem} /></p>`)}
      <a href=${link('sites', { problems: 1 })}>${count(sites.length, 'site has', 'sites have')} a problem</a>
    <//>`;
}
