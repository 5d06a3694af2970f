// SPDX-License-Identifier: Apache-2.0
// The page's one lasting connection: the event stream of a master.
// Events have the same ids at every master. When one fails, the stream resumes at the next without a gap or a repeat.
import { batch, signal } from '@preact/signals';
import { withQuery } from './route.js';
import { credentials, loginNeeded, secret } from './session.js';

export const EVENTS_KEPT = 300;
const SILENCE_MS = 6000;
const LEADERLESS_SECONDS = 5;
const PAINT_MS = 250;

export const origin = signal(location.origin); // of the master that gets all requests
export const master = signal(0); // its id
export const lostAt = signal(0); // not 0: no master has answered since then
export const status = signal(null); // the leader's, or this master's own while it reaches no leader
export const events = signal([]); // the newest first
export const changes = signal(0); // rises whenever what was read may be out of date

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

let position, incarnation;
let heardAt = Date.now();
let arrived = [];

// A busy cluster has thousands of events a second, so they are painted in batches.
function show(event) {
  if (arrived.push(event) > 1) return;
  setTimeout(() => batch(() => {
    events.value = arrived.reverse().concat(events.value).slice(0, EVENTS_KEPT);
    arrived = [];
    changes.value++;
  }), PAINT_MS);
}

function take(line, from) {
  position = line.id ?? line.position ?? position;
  incarnation = line.incarnation ?? incarnation;
  if (line.id) show(line);
  else if (line.type === 'reset') show({ type: 'reset', level: 'warning', time_ms: Date.now(), text: line.text });
  else if (line.type === 'now') status.value = { ...line.status, led: line.from_leader };
  else if (line.type === 'start') {
    batch(() => {
      origin.value = from;
      master.value = line.master;
      lostAt.value = 0;
      changes.value++;
    });
  }
}

// Returns when the master has died, is silent or is cut off from the leader, and when the tab is hidden.
async function listen(from) {
  const abort = new AbortController();
  const watch = () => setTimeout(() => abort.abort(), SILENCE_MS);
  let watchdog = watch(), rest = '', leaderless = 0;
  try {
    const start = position ? { after: position, incarnation } : { last: EVENTS_KEPT };
    const url = withQuery(`${from}/conclave/v1/events`, { ...start, now: 1 });
    const answer = await fetch(url, { signal: abort.signal, cache: 'no-store', headers: credentials() });
    if (answer.status === 401 || (answer.status === 403 && secret)) loginNeeded.value = true;
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    while (answer.ok && leaderless < LEADERLESS_SECONDS && !document.hidden) {
      const { value, done } = await reader.read();
      if (done) break;
      clearTimeout(watchdog);
      watchdog = watch();
      heardAt = Date.now();
      const lines = (rest + value).split('\n');
      rest = lines.pop();
      for (const line of lines.map((text) => JSON.parse(text))) {
        take(line, from);
        if (line.type === 'now') leaderless = line.from_leader ? 0 : leaderless + 1;
      }
    }
  } catch {
    // Every failure has the same remedy: the next master.
  }
  clearTimeout(watchdog);
  abort.abort();
}

export function origins() {
  const members = (status.value?.members ?? []).filter((member) => member.http);
  const scheme = secret ? 'https:' : location.protocol;
  return [...new Set([location.origin, ...members.map((member) => `${scheme}//${member.http}`)])];
}

export async function follow() {
  for (let from = location.origin, failures = 0; !loginNeeded.peek(); ) {
    // A browser opens six connections to a host for all its tabs. A hidden tab frees its own and catches up later.
    while (document.hidden) await sleep(PAINT_MS);
    const before = heardAt;
    await listen(from);
    if (document.hidden) continue;
    const all = origins();
    failures = heardAt === before ? failures + 1 : 0;
    if (failures >= all.length) lostAt.value = heardAt;
    from = all[(all.indexOf(from) + 1) % all.length];
    await sleep(lostAt.value ? 700 : 50);
  }
}
