// SPDX-License-Identifier: Apache-2.0
// The small pieces that every screen is made of.
import { now } from '../lib/api.js';
import { duration, moment, number, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { adjust, route } from '../lib/route.js';

export const PAGE_ROWS = 50;

const TONES = {
  good: ['running', 'active', 'connected', 'current', 'succeeded', 'deployed'],
  busy: ['leader', 'starting', 'staging', 'updating', 'scheduled', 'receiving', 'submitting', 'deploying'],
  warn: ['waiting', 'paused', 'rolling-back', 'restarting', 'drained', 'disconnected', 'candidate', 'killing',
    'shutting-down', 'shut-down', 'vacating', 'maintenance', 'draining', 'held', 'cancelling', 'unconfirmed'],
  bad: ['failing', 'failed', 'error', 'lost', 'unhealthy', 'unreachable', 'gone', 'down', 'wiped', 'older-copy'],
};
export const toneOf = (word) => Object.keys(TONES).find((tone) => TONES[tone].includes(word)) ?? 'plain';

export const Badge = ({ word, tone = toneOf(word) }) => html`<span class="badge ${tone}">${word}</span>`;

export function Ago({ ms }) {
  if (!ms) return '–';
  const past = now.value - ms;
  return html`<time title=${moment(ms)}>${past < -2000 ? `in ${duration(-past)}` : `${duration(past)} ago`}</time>`;
}

export const Title = ({ text, kind, badge, children }) => html`
  <div class="title">
    <div>
      ${kind && html`<p class="kind">${kind}</p>`}
      <div class="row"><h1>${text}</h1>${badge && html`<${Badge} word=${badge} />`}</div>
    </div>
    <div class="row">${children}</div>
  </div>`;

export const Card = ({ title, aside, children }) => html`
  <section class="card">
    ${title && html`<div class="card-head"><h2>${title}</h2><div class="row">${aside}</div></div>`}
    ${children}
  </section>`;

export const Notice = ({ tone = 'warn', children }) => html`<div class="notice ${tone}">${children}</div>`;

export const Empty = ({ text, type }) => html`
  <div class="empty"><p>${text}</p>${type && html`<code>${type}</code>`}</div>`;

// Calls its child with the answer of `useRead`, once there is one.
export const Loaded = ({ from: { data, error }, children }) => html`
  ${error && html`<${Notice}>${sentence(error.message)}${data && ' The data below may be out of date.'}<//>`}
  ${data ? children(data) : !error && html`<p class="empty loading">Loading…</p>`}`;

export const Facts = ({ of }) => html`
  <dl class="facts">
    ${Object.entries(of).map(([name, value]) => (value ? html`<div><dt>${name}</dt><dd>${value}</dd></div>` : null))}
  </dl>`;

export const Bar = ({ share, tone = 'busy' }) => html`
  <span class="bar ${tone}" aria-hidden="true"><i style=${{ width: `${Math.min(100, share)}%` }} /></span>`;

// `columns` maps each heading to the function that makes its cell. `note` may give a row a second, full-width line.
export function Table({ rows, columns, id = (row) => row.id, note, empty }) {
  if (!rows.length) return empty;
  const names = Object.keys(columns);
  const body = (row, below) => html`
    <tbody key=${id(row)}>
      <tr>${names.map((name) => html`<td data-label=${name}>${columns[name](row)}</td>`)}</tr>
      ${below && html`<tr class="note"><td colspan=${names.length}>${below}</td></tr>`}
    </tbody>`;
  return html`
    <table>
      <thead><tr>${names.map((name) => html`<th scope="col" data-label=${name}>${name}</th>`)}</tr></thead>
      ${rows.map((row) => body(row, note?.(row)))}
    </table>`;
}

// The master cuts long lists into pages, so the browser never holds more than one.
export const pageQuery = () => ({ offset: route.value.settings.offset, limit: PAGE_ROWS });

export function Pager({ shown, more = 0 }) {
  const offset = Number(route.value.settings.offset) || 0;
  if (!offset && !more) return null;
  return html`
    <div class="row pager">
      ${shown > 0 && html`
        <span class="dim">${number(offset + 1)}–${number(offset + shown)} of ${number(offset + shown + more)}</span>`}
      <button disabled=${!offset} onClick=${() => adjust({ offset: Math.max(0, offset - PAGE_ROWS) })}>Previous</button>
      <button disabled=${!more} onClick=${() => adjust({ offset: offset + PAGE_ROWS })}>Next</button>
    </div>`;
}

export const Search = ({ label }) => html`
  <input type="search" aria-label=${label} placeholder=${label} maxlength="100"
    value=${route.value.settings.search ?? ''} onInput=${(event) => adjust({ search: event.target.value })} />`;

// A choice that is kept in the address. `options` maps values to their words.
export const Setting = ({ label, name, options }) => html`
  <select aria-label=${label} value=${route.value.settings[name] ?? ''}
    onChange=${(event) => adjust({ [name]: event.target.value })}>
    ${Object.entries(options).map(([value, text]) => html`<option value=${value}>${text}</option>`)}
  </select>`;
