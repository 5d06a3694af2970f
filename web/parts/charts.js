// SPDX-License-Identifier: Apache-2.0
// Charts of the figures that each master keeps for two hours. A dashed line marks a change of leader.
import { useState } from 'preact/hooks';
import { useRead } from '../lib/api.js';
import { moment, number, percent } from '../lib/format.js';
import { html } from '../lib/html.js';

const rise = (key) => (point, before) => before && Math.max(0, point[key] - before[key]);
const shares = (kind) => ({
  allocated: (point) => percent(point[`${kind}_allocated`], point[`${kind}_total`]),
  used: (point) => point.use && percent(point.use[`${kind}_used`], point.use[`${kind}_total`]),
});
const commits = (point, before) => before && (1000 * rise('commit')(point, before)) / (point.wall_ms - before.wall_ms);

const CHARTS = {
  CPU: { unit: '%', top: 100, lines: shares('cpus') },
  Memory: { unit: '%', top: 100, lines: shares('mem') },
  Tasks: { look: 'failures', lines: { running: (point) => point.running, 'newly failed': rise('failed') } },
  Commits: { lines: { 'per second': commits } },
  'Disk sync': { unit: ' ms', lines: { p99: (point) => point.fsync_p99_us / 1000 } },
};

function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 5, 10].find((step) => step * power >= value);
}

// Splits the coordinates into runs, so that a line is interrupted wherever a value is unknown.
function runsOf(coordinates) {
  const runs = [[]];
  for (const one of coordinates) {
    if (one) runs.at(-1).push(one);
    else if (runs.at(-1).length > 0) runs.push([]);
  }
  return runs.filter((run) => run.length > 0);
}

// A mark has `begun`, `text`, `kind` and `tone`, and is drawn as a band if it has `ended`.
function Marks({ marks, points }) {
  const since = points[0].wall_ms, length = points.at(-1).wall_ms - since;
  const x = (ms) => Math.min(100, Math.max(0, (100 * (ms - since)) / length)).toFixed(2);
  return marks.map(({ begun, ended = begun, text, kind, tone }) => html`
    <path class="mark ${kind} ${tone}" d="M${x(begun)} 0V100H${x(ended)}V0Z"><title>${text}</title></path>`);
}

export function Chart({ title, points, unit = '', top, lines, look = '', marks = [], onPick, ...more }) {
  const { format = (value) => `${number(value)}${unit}` } = more;
  const [pointed, setPointed] = useState(null);
  const last = points.length - 1;
  const series = Object.values(lines).map((line) => points.map((point, i) => line(point, points[i - 1])));
  const newest = series[0].findLastIndex(Number.isFinite), at = Math.min(pointed ?? (newest < 0 ? last : newest), last);
  const most = top ?? roundUp(Math.max(more.format ? 0 : 1, ...series.flat().filter(Number.isFinite)) || 1);
  const x = (i) => ((100 * i) / last).toFixed(2);
  const indexAt = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    return Math.min(last, Math.max(0, Math.round((last * (event.clientX - box.left)) / box.width)));
  };
  const curve = (values, n) => {
    const y = (value) => Math.max(0, 100 - (100 * value) / most);
    return runsOf(values.map((value, i) => Number.isFinite(value) && [x(i), y(value)])).map((known) => html`
      <g class="line${n}">
        ${n === 0 && html`<polygon points="${known[0][0]},100 ${known.join(' ')} ${known.at(-1)[0]},100" />`}
        <polyline points="${known[0]} ${known.join(' ')}" />
      </g>`);
  };
  // The term also rises while a master starts, before it knows any leader.
  const led = points.findIndex((one) => one.leader);
  const failovers = points.flatMap((one, i) => (led >= 0 && i > led && one.term > points[i - 1].term ? [i] : []));
  return html`
    <section class="card chart ${look}">
      <div class="card-head">
        <h2>${title}</h2>
        <div class="row">
          ${Object.keys(lines).map((name, n) => Number.isFinite(series[n][at]) && html`
            <span class="legend line${n}"><b>${format(series[n][at])}</b> ${name}</span>`)}
        </div>
      </div>
      ${last < 1 ? html`<p class="empty">Data will appear within 20 seconds.</p>` : html`
        <div class="axis">${format(most)}</div>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label="${title} over time"
          onPointerMove=${(event) => setPointed(indexAt(event))} onPointerLeave=${() => setPointed(null)}
          onClick=${onPick && ((event) => onPick(points[indexAt(event)].wall_ms))}>
          <path class="rule" d="M0 0H100M0 50H100M0 100H100" />
          <${Marks} marks=${marks} points=${points} />
          ${series.map(curve)}
          ${failovers.map((i) => html`<path class="failover" d="M${x(i)} 0V100" />`)}
          ${pointed !== null && html`<path class="cursor" d="M${x(at)} 0V100" />`}
        </svg>
        <div class="axis">
          <span>${moment(points[0].wall_ms)}</span>
          ${failovers.length > 0 && html`<span>dashed line: leader change</span>`}
          <span>${moment(points[pointed === null ? last : at].wall_ms)}</span>
        </div>`}
    </section>`;
}

export function Charts({ titles }) {
  const points = useRead('series', {}, { every: 5000, live: false }).data?.points ?? [];
  return html`
    <div class="columns">
      ${titles.map((title) => html`<${Chart} ...${{ title, points }} ...${CHARTS[title]} />`)}
    </div>`;
}
