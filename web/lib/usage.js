// SPDX-License-Identifier: Apache-2.0
// Reads the usage history from the agents and adds it up, by the same rules as `conclave stats` (src/cli/stats).
import { read } from './api.js';

/**
 * The first three are defined in history.proto.
 * @typedef {{metric: string, values: number[]}} Column
 * @typedef {{kind: string, role?: string, name?: string, columns: Column[]}} Series
 * @typedef {{covered_ms: number[], series: Series[], first_wall_ms?: number}} History
 * @typedef {{id: string, hostname: string, status: string}} Agent
 * @typedef {{agent: Agent, history: History | null}} Machine
 * @typedef {{since: number, step: number, steps: number}} Range
 * @typedef {Record<string, number>} Totals of one step: each metric's mean times the seconds, and `measured`
 */

export const MACHINES_MAX = 200;
const STEPS_MAX = 400;
const PARALLEL = 3; // Machines that hang must not take all of the browser's connections.
const STEPS_S = [10, 30, 60, 120, 300, 600, 1800, 3600, 21600];
const BOUNDS_MS = [5, 25, 100, 250, 500, 1000, 2500, 10000];

/** @type {(since: number, until: number) => Range} */
export function rangeOf(since, until) {
  const step = 1000 * (STEPS_S.find((s) => until - since <= STEPS_MAX * s * 1000) ?? 86400);
  const start = Math.floor(since / step) * step;
  return { since: start, step, steps: Math.max(1, Math.ceil((until - start) / step)) };
}

/** @type {(range: Range, step: number) => number} */
export const stepStart = (range, step) => range.since + step * range.step;

/** @type {(agents: Agent[], range: Range, filter: {service?: string, limit?: number}) => Promise<Machine[]>} */
export async function machinesRead(agents, range, filter) {
  /** @type {Machine[]} */
  const machines = agents.map((agent) => ({ agent, history: null }));
  const waiting = machines.filter(({ agent }) => agent.status === 'active').slice(0, MACHINES_MAX);
  const query = { since_wall_ms: range.since, until_wall_ms: stepStart(range, range.steps), step_ms: range.step };
  await Promise.all(Array.from({ length: PARALLEL }, async () => {
    for (let machine = waiting.shift(); machine; machine = waiting.shift()) {
      machine.history = await read('usage/history', { agent: machine.agent.id, ...query, ...filter }).catch(() => null);
    }
  }));
  return machines;
}

/** @type {(machines: Machine[], steps: number, selects: (series: Series) => boolean) => Totals[]} */
export function sum(machines, steps, selects) {
  const histories = machines.flatMap(({ history }) => history ?? []);
  const columns = histories.flatMap(({ series, covered_ms: covered }) =>
    series.filter(selects).flatMap((one) => one.columns.map((column) => ({ ...column, covered }))));
  return Array.from({ length: steps }, (_, i) => {
    /** @type {Totals} */
    const totals = { measured: Math.max(0, ...histories.map((one) => one.covered_ms[i] ?? 0)) / 1000 };
    for (const { metric, values, covered } of columns) {
      totals[metric] = (totals[metric] ?? 0) + ((values[i] ?? 0) * (covered[i] ?? 0)) / 1000;
      totals[`measured ${metric}`] = Math.max(totals[`measured ${metric}`] ?? 0, (covered[i] ?? 0) / 1000);
    }
    return totals;
  });
}

/**
 * Returns NaN for a step without data. Only the machines that have a metric count toward its measured time.
 * @type {(metric: string, per?: string) => (totals: Totals) => number}
 */
export const ratio = (metric, per = 'measured') => (totals) =>
  (totals[metric] ?? 0) / ((totals[`${per} ${metric}`] ?? totals[per]) || NaN);

/**
 * Returns seconds. It interpolates within a bucket, as Prometheus does.
 * @type {(totals: Totals) => number}
 */
export function latencyP95(totals) {
  const requests = totals.requests || NaN, tail = requests * 0.05;
  let lower = 0, overLower = requests;
  for (const bound of BOUNDS_MS) {
    const over = totals[`requests_over_${bound}ms`] ?? 0;
    if (!(over > tail)) return (lower + ((bound - lower) * (overLower - tail)) / (overLower - over)) / 1000;
    [lower, overLower] = [bound, over];
  }
  return lower / 1000;
}
