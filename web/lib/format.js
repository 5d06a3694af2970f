// SPDX-License-Identifier: Apache-2.0
// Numbers, sizes and times in the words of the page. Times are in the zone of the browser.
const NUMBER = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const two = (n) => String(n).padStart(2, '0');

export const number = (n) => NUMBER.format(n ?? 0);
export const count = (n, one, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;
export const percent = (part, whole) => (whole ? Math.round((100 * part) / whole) : 0);
export const megabytes = (n) => bytes((n ?? 0) * 2 ** 20);
export const taskState = (state) => state.replace('TASK_', '').replaceAll('_', ' ').toLowerCase();
// A line must not break between a number and its unit of time.
export const glued = (text) => text.replace(/(\d) (s|min|h)\b/g, '$1\u00a0$2');
export const sentence = (text) =>
  glued(text.charAt(0).toUpperCase() + text.slice(1) + (/[.?!]$/.test(text) ? '' : '.'));

export function bytes(n) {
  const step = Math.min(4, Math.floor(Math.log2(n || 1) / 10));
  return `${number(n / 1024 ** step)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][step]}`;
}

// From the form of the flag --resources: "cpus:0.5;mem:512" is "0.5 CPUs · 512 MiB".
export const resources = (text = '') => text.split(';').map((part) => {
  const [kind, amount] = part.split(':');
  if (kind === 'cpus') return `${amount} ${amount === '1' ? 'CPU' : 'CPUs'}`;
  return kind === 'mem' ? megabytes(amount) : part.replace(/^ports:\[(\d+)-\1\]$/, 'port $1');
}).join(' · ');

export function duration(ms) {
  const s = Math.max(0, Math.floor(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 172800) return `${number(s / 3600)} h`;
  return `${number(Math.floor(s / 86400))} days`;
}

export function day(ms) {
  const date = new Date(ms);
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`;
}

export function timeOfDay(ms) {
  const date = new Date(ms);
  return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`;
}

export const moment = (ms) => (day(ms) === day(Date.now()) ? timeOfDay(ms) : `${day(ms)} ${timeOfDay(ms)}`);
