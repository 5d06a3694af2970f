// SPDX-License-Identifier: Apache-2.0
// What has happened to a service or machine in a time range, by the same rules as src/cli/stats/timeline.c.
import { now, read, servicePath } from './api.js';
import { count, duration } from './format.js';
import { stepStart, sum } from './usage.js';

/**
 * @typedef {import('./usage.js').Machine} Machine
 * @typedef {import('./usage.js').Range} Range
 * @typedef {{kind: string, begun: number, ended?: number, text: string, hidesData?: boolean, incident?: number}} Mark
 * @typedef {{name: string, role: string, job?: boolean}} Service
 * @typedef {{service?: Service, machines: Machine[], range: Range}} Subject
 * @typedef {{wall_ms: number, action: string, version: number, count: number}} Change
 * @typedef {{kind: string, volume: string, created_wall_ms: number, pause_us?: number}} Point
 * @typedef {{kind: string, name: string, machine?: string}} Entry
 * @typedef {{id: number, summary: string, begun_wall_ms: number, duration_ms: number, timeline?: Entry[]}} Incident
 */

const INTERVAL_MS = 10000;
const GAP_TOLERANCE_MS = 2 * INTERVAL_MS; // A restart of an agent loses up to two samples.
const RESTART_SETTLES_MS = 120000;
const VOLUMES_MAX = 16;

/** @type {(service?: Service) => (series: import('./usage.js').Series) => boolean} */
export const isOf = (service) => (series) =>
  (service ? series.name === service.name && series.role === service.role : series.kind === 'machine');

/** @type {(mark: Mark, since: number, until: number) => boolean} */
export const overlaps = ({ begun, ended = begun }, since, until) => begun < until && (ended > since || begun >= since);

/** @type {(change: Change) => Mark} */
function changeMark({ wall_ms: begun, action, version, count: copies }) {
  /** @type {Record<string, string>} */
  const detail = { update: ` to version ${version}`, rollback: ` to version ${version}`, scale: ` to ${copies}` };
  return { kind: action === 'restart' ? 'restart' : 'deployment', begun, text: action + (detail[action] ?? '') };
}

/** @type {(subject: Subject) => Promise<Mark[]>} */
async function pointMarks({ service, machines }) {
  /** @type {{volumes?: {name: string}[]}} */
  const { volumes = [] } = service ? await read('volumes', { service: service.name }) : {};
  const names = [...new Set(volumes.map(({ name }) => name))].slice(0, VOLUMES_MAX);
  const queries = service ? names.map((name) => ({ name, role: service.role })) : [{ machine: machines[0]?.agent.id }];
  /** @type {{points?: Point[]}[]} */
  const lists = await Promise.all(queries.map((query) => read('restore-points', query)));
  const points = lists.flatMap((list) => list.points ?? []).filter(({ kind }) => ['snapshot', 'backup'].includes(kind));
  return points.map(({ kind, volume, created_wall_ms: begun, pause_us: pause = 0 }) => {
    const length = pause < 1e6 ? `${Math.floor(pause / 1000)} ms` : duration(pause / 1000);
    const paused = pause >= 1000 ? `, which paused its writers for ${length}` : '';
    return { kind, begun, text: `${kind} of volume ${volume}${paused}` };
  });
}

/**
 * A machine that does not answer cannot say whether it ran the service, so its failure is always shown.
 * @type {(subject: Subject) => Promise<Mark[]>}
 */
async function incidentMarks({ service, machines, range }) {
  /** @type {{incidents?: Incident[]}} */
  const { incidents = [] } = await read('incidents', { since_wall_ms: range.since, limit: 1000 });
  return incidents.flatMap(({ id, summary, begun_wall_ms: begun, duration_ms: length, timeline = [] }) => {
    const failed = machines.filter(({ agent }) =>
      timeline.some((entry) => entry.kind === 'machine' && entry.machine === agent.hostname));
    const isSilent = failed.some(({ history }) => !history);
    const concerns = failed.some(({ history }) => !service || history?.series.some(isOf(service))) ||
      timeline.some((entry) => ['service', 'job'].includes(entry.kind) && entry.name === service?.name);
    const mark = { kind: 'incident', begun, ended: begun + length, text: summary, incident: id };
    return concerns || isSilent ? [{ ...mark, hidesData: concerns && isSilent }] : [];
  });
}

/**
 * For a service, only a gap that interrupts its own data counts.
 * @type {(subject: Subject, machine: Machine) => Mark[]}
 */
function gapMarks({ service, range }, machine) {
  const { covered_ms: covered = [], first_wall_ms: first = Infinity } = machine.history ?? {};
  const own = sum([machine], range.steps, isOf(service)), newest = now.peek() - GAP_TOLERANCE_MS;
  const lacking = covered.map((ms, i) =>
    Math.min(stepStart(range, i + 1), newest) - Math.max(stepStart(range, i), first) - ms);
  /** @type {Mark[]} */
  const marks = [];
  for (let start = 0; start < range.steps; ) {
    let end = start, total = 0;
    for (; (lacking[end] ?? 0) >= INTERVAL_MS / 2; end++) total += lacking[end] ?? 0;
    const interrupts = !service || own.slice(Math.max(0, start - 1), end).some((one) => one.copies || one.requests);
    if (total > GAP_TOLERANCE_MS && interrupts) {
      const text = `${machine.agent.hostname} recorded nothing for ${duration(total)}`;
      marks.push({ kind: 'gap', begun: stepStart(range, start), ended: stepStart(range, end), text, hidesData: true });
    }
    start = end + 1;
  }
  return marks;
}

/** @type {(subject: Subject, changes: Change[]) => Mark[]} */
function restartMarks({ service, machines, range }, changes) {
  let starts = 0; // Steps that are shorter than a stored sample each get a fraction of it.
  return !service || service.job ? [] : sum(machines, range.steps, isOf(service)).flatMap((totals, i) => {
    starts += totals.starts ?? 0;
    if (starts < 0.9) return [];
    const begun = stepStart(range, i), text = `${count(Math.round(starts), 'copy was', 'copies were')} started`;
    starts = 0;
    const isPlanned = changes.some(({ wall_ms: at }) => at < begun + range.step && at + RESTART_SETTLES_MS > begun);
    return isPlanned ? [] : [{ kind: 'restart', begun, text }];
  });
}

/**
 * A copy that fails between two samples is only in the events, which a master does not keep over a restart.
 * @type {(service: Service) => Promise<Mark[]>}
 */
async function failureMarks({ name }) {
  /** @type {{id?: string, time_ms: number, task: string}[]} */
  const lines = await read('events', { service: name, type: 'task_failed', last: 1000, follow: 0 });
  return lines.filter(({ id }) => id).map(({ time_ms: begun, task }) =>
    ({ kind: 'failure', begun, text: `${task} failed` }));
}

/**
 * Returns the oldest first. A source that the user may not read is left out.
 * @type {(subject: Subject) => Promise<Mark[]>}
 */
export async function marksRead(subject) {
  const { service, machines, range } = subject;
  /** @type {{changes?: Change[]}} */
  const { changes = [] } = service ? await read(servicePath(service.name), { limit: 1 }).catch(() => ({})) : {};
  const sources = [pointMarks(subject), incidentMarks(subject), ...(service ? [failureMarks(service)] : [])];
  const stored = await Promise.all(sources.map((marks) => marks.catch(() => [])));
  const gaps = machines.flatMap((machine) => gapMarks(subject, machine));
  return [...changes.map(changeMark), ...stored.flat(), ...gaps, ...restartMarks(subject, changes)]
    .filter((mark) => overlaps(mark, range.since, stepStart(range, range.steps)))
    .sort((a, b) => a.begun - b.begun);
}
