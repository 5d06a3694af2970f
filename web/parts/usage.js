// SPDX-License-Identifier: Apache-2.0
// The usage history of a service or machine: charts and events on one time axis, and what has used its machines.
import { useEffect, useState } from 'preact/hooks';
import { now, read } from '../lib/api.js';
import { bytes, count, day, moment, number, sentence, timeOfDay } from '../lib/format.js';
import { html } from '../lib/html.js';
import { adjust, link, route, serviceLink } from '../lib/route.js';
import { sleep } from '../lib/stream.js';
import { isOf, marksRead, overlaps } from '../lib/timeline.js';
import { latencyP95, MACHINES_MAX, machinesRead, rangeOf, ratio, stepStart, sum } from '../lib/usage.js';
import { Badge, Card, Empty, Notice, Table } from './basics.js';
import { Chart } from './charts.js';

/**
 * @typedef {import('../lib/usage.js').Agent} Agent
 * @typedef {import('../lib/usage.js').Machine} Machine
 * @typedef {import('../lib/usage.js').Range} Range
 * @typedef {import('../lib/usage.js').Totals} Totals
 * @typedef {import('../lib/timeline.js').Mark} Mark
 * @typedef {import('../lib/timeline.js').Service} Service
 * @typedef {{service?: Service, agent?: Agent}} Props
 * @typedef {{range: Range, machines: Machine[], marks: Mark[], hosts: Machine[]}} Report
 * @typedef {{needs: string[], format: (value: number) => string, top?: number, look?: string,
 *   lines: Record<string, (totals: Totals) => number>}} Figure
 */

const MINUTE_MS = 60000;
const HOUR_MS = 60 * MINUTE_MS;
const REFRESH_MS = 5000;
const HOSTS_SHOWN = 3;
const CONSUMERS_SHOWN = 8;
const MARKS_SHOWN = 50;
const ZOOM = 12;
/** @type {Record<string, number>} */
const PRESETS = { '10 minutes': HOUR_MS / 6, hour: HOUR_MS, '6 hours': 6 * HOUR_MS, day: 24 * HOUR_MS,
  week: 168 * HOUR_MS };
/** @type {Record<string, string>} */
const TONES = { deployment: 'busy', snapshot: 'good', backup: 'good', restart: 'warn', failure: 'warn', gap: 'plain',
  incident: 'bad' };

/** @type {(share: number) => string} */
const percentage = (share) => `${number(100 * share)}%`;
/** @type {(s: number) => string} */
const seconds = (s) => (s < 1 ? `${number(1000 * s)} ms` : `${number(s)} s`);
/** @type {(n: number) => string} */
const size = (n) => bytes(Math.round(n));
/** @type {(n: number) => string} */
const throughput = (n) => `${size(n)}/s`;

/**
 * A chart appears if the subject has one of the metrics that it needs.
 * @type {Record<string, Figure>}
 */
const CHARTS = {
  Latency: { needs: ['requests'], format: seconds,
    lines: { p95: latencyP95, mean: ratio('request_seconds', 'requests') } },
  Requests: { needs: ['requests'], format: (n) => `${number(n)}/s`, look: 'failures',
    lines: { all: ratio('requests'), 'errors (5xx)': ratio('errors') } },
  CPU: { needs: ['copies', 'cpus_used'], format: percentage, lines: { 'of one CPU': ratio('cpus_used') } },
  'Held back': { needs: ['throttled_copies', 'paused_copies'], format: percentage, top: 1,
    lines: { 'by the CPU limit': ratio('throttled_copies', 'copies'), paused: ratio('paused_copies', 'copies') } },
  Pressure: { needs: ['cpu_pressure', 'io_pressure'], format: percentage, top: 1,
    lines: { CPU: ratio('cpu_pressure'), 'I/O': ratio('io_pressure') } },
  Memory: { needs: ['copies', 'memory_bytes'], format: size, lines: { used: ratio('memory_bytes') } },
  Disk: { needs: ['disk_read_bytes', 'disk_written_bytes'], format: throughput,
    lines: { written: ratio('disk_written_bytes'), read: ratio('disk_read_bytes') } },
  Network: { needs: ['network_received_bytes', 'network_sent_bytes'], format: throughput,
    lines: { sent: ratio('network_sent_bytes'), received: ratio('network_received_bytes') } },
  Volumes: { needs: ['volume_bytes'], format: size, lines: { 'on disk': ratio('volume_bytes') } },
  Copies: { needs: ['copies'], format: number, lines: { running: ratio('copies') } },
};

// ---- the time range, which is kept in the address ----

/** @type {() => {since: number, until: number, preset?: string}} */
function chosen() {
  const { since, until, last = '' } = route.value.settings;
  if (Number(since) > 0 && Number(until) > Number(since)) return { since: Number(since), until: Number(until) };
  const preset = Object.hasOwn(PRESETS, last) ? last : 'hour';
  return { since: now.peek() - (PRESETS[preset] ?? HOUR_MS), until: now.peek(), preset };
}

/** @type {(since: number, until: number) => void} */
const choose = (since, until) => {
  if (since < until) adjust({ last: '', since: Math.floor(since), until: Math.ceil(until) });
};

function RangeChoice() {
  const { since, until, preset = '' } = chosen();
  /** @type {(label: string, ms: number, set: (ms: number) => void) => unknown} */
  const field = (label, ms, set) => html`
    <input type="datetime-local" step="1" aria-label=${label} value="${day(ms)}T${timeOfDay(ms)}"
      onChange=${(/** @type {{target: HTMLInputElement}} */ event) => set(Date.parse(event.target.value))} />`;
  const select = (/** @type {{target: HTMLSelectElement}} */ { target }) =>
    (target.value ? adjust({ last: target.value, since: '', until: '' }) : choose(since, until));
  return html`
    <div class="row">
      <select aria-label="Time range" value=${preset} onChange=${select}>
        ${Object.keys(PRESETS).map((name) => html`<option value=${name}>Last ${name}</option>`)}
        <option value="">Custom</option>
      </select>
      ${!preset && [field('From', since, (ms) => choose(ms, until)), field('To', until, (ms) => choose(since, ms))]}
      <span class="dim">Click a chart to zoom in.</span>
    </div>`;
}

// ---- reading ----

/** @type {(props: Props) => Promise<Report>} */
async function reportRead({ service, agent }) {
  const { since, until } = chosen(), range = rangeOf(since, until);
  /** @type {{agents?: Agent[]}} */
  const { agents = [] } = agent ? { agents: [agent] } : await read('agents');
  const machines = await machinesRead(agents, range, service ? { service: service.name } : { limit: 1 });
  const whole = { since: range.since, step: range.step * range.steps, steps: 1 };
  /** @type {(machine: Machine) => number} */
  const load = (machine) => sum([machine], range.steps, isOf()).reduce((all, one) => all + (one.cpus_used ?? 0), 0);
  const busiest = machines
    .filter((one) => (service ? sum([one], range.steps, isOf(service)).some(({ copies }) => copies) : one.history))
    .sort((a, b) => load(b) - load(a)).slice(0, HOSTS_SHOWN);
  const hosts = await machinesRead(busiest.map((one) => one.agent), whole, {});
  return { range, machines, hosts, marks: await marksRead({ service, machines, range }) };
}

// ---- parts ----

/** @param {{host: Machine}} props */
function Consumers({ host }) {
  const [machine = {}] = sum([host], 1, isOf());
  const rows = (host.history?.series ?? [])
    .map((series) => ({ series, totals: sum([host], 1, (one) => one === series)[0] ?? {} }))
    .filter(({ totals }) => totals.copies)
    .sort((a, b) => (b.totals.cpus_used ?? 0) - (a.totals.cpus_used ?? 0));
  /** @typedef {typeof rows[0]} Row */
  /** @type {Record<string, (row: Row) => unknown>} */
  const columns = {
    Name: ({ series: { name, role } }) => (name ? html`<a class="name" href=${serviceLink(name, 'usage')}>${name}</a>`
      : role ? `Batches and tasks of role ${role}` : 'Other roles'),
    CPU: ({ totals }) => percentage(ratio('cpus_used')(totals)),
    Memory: ({ totals }) => size(ratio('memory_bytes')(totals)),
    'Disk writes': ({ totals }) => throughput(ratio('disk_written_bytes')(totals)),
  };
  const aside = html`
    <span class="dim">
      CPUs ${percentage(ratio('cpus_used', 'cpus_total')(machine) || 0)} busy, memory${' '}
      ${percentage(ratio('memory_bytes', 'memory_total_bytes')(machine) || 0)} full
    </span>`;
  return html`
    <${Card} title="What used ${host.agent.hostname}" aside=${aside}>
      <${Table} rows=${rows.slice(0, CONSUMERS_SHOWN)} columns=${columns}
        id=${(/** @type {Row} */ { series }) => `${series.role} ${series.name}`}
        empty=${html`<${Empty} text="No tasks ran in this time range." />`} />
    <//>`;
}

/** @param {{marks: Mark[]}} props */
function Events({ marks }) {
  /** @type {Record<string, (mark: Mark) => unknown>} */
  const columns = {
    Time: ({ begun }) => moment(begun),
    Kind: ({ kind }) => html`<${Badge} word=${kind} tone=${TONES[kind]} />`,
    Event: ({ text, incident }) => (incident ? html`<a href=${link('incident', { id: incident })}>${text}</a>` : text),
  };
  const aside = marks.length > MARKS_SHOWN && html`<span class="dim">the last ${MARKS_SHOWN} of ${marks.length}</span>`;
  return html`
    <${Card} title="Events in this range" aside=${aside}>
      <${Table} rows=${marks.slice(-MARKS_SHOWN).reverse()} columns=${columns}
        id=${(/** @type {Mark} */ mark) => `${mark.begun} ${mark.text}`}
        empty=${html`<${Empty} text="No deployments, restarts, snapshots, backups or incidents." />`} />
    <//>`;
}

/** @param {{report: Report, service?: Service}} props */
function Figures({ report: { range, machines, marks }, service }) {
  const gaps = marks.filter((mark) => mark.hidesData);
  // A step that lacks a machine never shows as 0.
  const points = sum(machines, range.steps, isOf(service)).map((totals, i) => {
    const start = stepStart(range, i);
    const isUnknown = service && !totals.copies && gaps.some((gap) => overlaps(gap, start, start + range.step));
    return { ...totals, ...(isUnknown && { measured: 0 }), wall_ms: start };
  });
  const shown = Object.entries(CHARTS).filter(([, { needs }]) => needs.some((metric) => metric in (points[0] ?? {})));
  const half = Math.max(MINUTE_MS / 2, (range.step * range.steps) / ZOOM / 2);
  const zoom = (/** @type {number} */ ms) => choose(ms + range.step / 2 - half, ms + range.step / 2 + half);
  const toned = marks.map((mark) => ({ ...mark, tone: TONES[mark.kind] }));
  if (shown.length === 0) return html`<${Card}><${Empty} text="No usage was recorded in this time range." /><//>`;
  return html`
    <div class="columns pairs">
      ${shown.map(([title, chart]) => html`
        <${Chart} key=${title} ...${{ title, points }} ...${chart} marks=${toned} onPick=${zoom} />`)}
    </div>`;
}

/** @param {Props} props */
export function Usage({ service, agent }) {
  const [result, setResult] = useState(/** @type {{report?: Report, error?: string}} */ ({}));
  const { since, until, last } = route.value.settings;
  useEffect(() => {
    let wanted = true;
    setResult({});
    (async () => {
      while (wanted) {
        const begun = performance.now();
        const fresh = document.hidden ? {}
          : await reportRead({ service, agent }).then((report) => ({ report, error: '' }),
            (/** @type {Error} */ error) => ({ error: error.message }));
        if (wanted) setResult((before) => ({ ...before, ...fresh }));
        // Slow reports are read less often, so that open pages do not load the agents.
        await sleep('report' in fresh ? REFRESH_MS + 10 * (performance.now() - begun) : 1000);
      }
    })();
    return () => void (wanted = false);
  }, [service?.name, agent?.id, agent?.status, since, until, last]);
  const { report, error } = result;
  const missing = (report?.machines ?? []).filter((one) => !one.history).map((one) => one.agent)
    .filter(({ status }) => ['active', 'unreachable'].includes(status));
  return html`
    <${RangeChoice} />
    ${error && html`<${Notice}>${sentence(error)}<//>`}
    ${!report && !error && html`<p class="empty loading">Loading…</p>`}
    ${missing.length > 0 && html`
      <${Notice}>
        These charts lack all data from ${count(missing.length, 'machine')}:${' '}
        ${missing.slice(0, 5).map(({ hostname }) => hostname).join(', ')}${missing.length > 5 && ' and others'}.
        A machine is left out if it does not respond, runs an older version, or exceeds this page's limit
        of ${MACHINES_MAX}.
      <//>`}
    ${report && html`
      <${Figures} report=${report} service=${service} />
      <${Events} marks=${report.marks} />
      ${report.hosts.map((host) => host.history && html`<${Consumers} key=${host.agent.id} host=${host} />`)}`}`;
}
