// SPDX-License-Identifier: Apache-2.0
// Reads and changes, at whichever master the event stream is connected to (docs/reference/API.md).
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { withQuery } from './route.js';
import { credentials } from './session.js';
import { changes, origin, sleep } from './stream.js';

const TIMEOUT_MS = 30000;
const PAUSE_MS = 700;
const RESEND_MS = 15000;
const IDEMPOTENCY_LEVEL = 5;

export const url = (path, query) => `${origin.peek()}/conclave/v1/${withQuery(path, query)}`;
// A slash or dots would lead to another path. With a mark in their place, the master says what a name may contain.
const segment = (name) => encodeURIComponent(name.replace(/[/.]/g, '!'));
export const servicePath = (name) => `services/${segment(name)}`;
export const stackPath = (name) => `stacks/${segment(name)}`;

// The masters' clock, so that "5 s ago" is right on a laptop whose own clock is wrong.
export const now = signal(Date.now());
let skew = 0;
setInterval(() => (now.value = Date.now() + skew), 1000);

async function ask(address, options, unanswered) {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), TIMEOUT_MS);
  const unsubscribe = origin.subscribe((current) => address.startsWith(current) || abort.abort());
  let answer, text;
  try {
    const headers = { ...options.headers, ...credentials() };
    answer = await fetch(address, { ...options, headers, cache: 'no-store', signal: abort.signal });
    text = (await answer.text()).trim();
  } catch {
    throw new Error(unanswered);
  } finally {
    clearTimeout(timer);
    unsubscribe();
  }
  const code = answer.headers.get('Conclave-Error');
  if (!answer.ok) throw Object.assign(new Error(text || answer.statusText), { status: answer.status, code });
  const lines = answer.headers.get('Content-Type')?.includes('ndjson');
  return lines ? text.split('\n').map((line) => JSON.parse(line)) : JSON.parse(text);
}

export async function read(path, query) {
  const data = await ask(url(path, query), {}, 'The master is not responding.');
  if (data.now_wall_ms) skew = data.now_wall_ms - Date.now();
  return data;
}

// Below this level a master may be too old to allow the header in a cross-origin request, so no key is sent.
let level = 0;
async function newKey() {
  if (level < IDEMPOTENCY_LEVEL) level = await read('status').then((status) => status.level ?? 0, () => 0);
  return level < IDEMPOTENCY_LEVEL ? undefined : crypto.getRandomValues(new Uint32Array(4)).join('-');
}

// Resends a change until a leader responds. If none does, the first error stands: the outcome is unknown.
async function resend(send, begun, firstError) {
  for (const end = Date.now() + RESEND_MS; Date.now() < end; ) {
    await sleep(PAUSE_MS);
    try {
      return await send({ 'Conclave-Resend-Age': String(Math.max(0, Date.now() - begun)) });
    } catch (error) {
      if (error.status < 500) throw error;
    }
  }
  throw firstError;
}

// A change without a response may have been applied, so it is resent only with an idempotency key.
export async function change(method, path, body = {}, query = {}) {
  const key = await newKey(), begun = Date.now();
  const headers = { 'Content-Type': 'application/json', ...(key && { 'Idempotency-Key': key }) };
  const unknown = 'The master did not respond, so the outcome is unknown. Check the history before you try again.';
  const send = (more) =>
    ask(url(path, query), { method, headers: { ...headers, ...more }, body: JSON.stringify(body) }, unknown);
  const answer = await send().catch((error) => {
    if (key && (!error.status || error.code === 'OUTCOME_UNKNOWN')) return resend(send, begun, error);
    throw error;
  });
  changes.value++;
  return answer;
}

// Keeps one answer fresh: it is read again after events, unless `live` is false, and every `every` milliseconds.
// The old answer stays on the screen meanwhile, and while a master fails. Without a path nothing is read.
export function useRead(path, query, { every = 4000, live = true } = {}) {
  const key = path && withQuery(path, query);
  const [result, setResult] = useState({});
  useEffect(() => {
    let wanted = Boolean(key);
    (async () => {
      for (let data, failures = 0; wanted; ) {
        const seen = changes.peek(), asked = origin.peek(), begun = performance.now();
        let error;
        try {
          data = await read(key);
          failures = 0;
        } catch (failure) {
          const refused = failure.status < 500;
          if (refused) data = undefined;
          if (refused || ++failures > 2) error = failure;
        }
        if (wanted) setResult({ data, error });
        // Slow answers are asked for less often, so that open pages do not add to a master's trouble.
        // After a move to another master, the slowness was that of the last one.
        const took = asked === origin.peek() ? performance.now() - begun : 0;
        await sleep(Math.min(5000, PAUSE_MS + 2 * took));
        const due = () => failures || performance.now() - begun > every || (live && changes.peek() !== seen);
        while (wanted && (document.hidden || !due())) await sleep(200);
      }
    })();
    return () => (wanted = false);
  }, [key]);
  return key ? result : {};
}

// Calls `load` when `enabled` becomes true. The result is never refreshed, so a preview stays as the user has read it.
export function useOnce(load, enabled = true) {
  const [result, setResult] = useState({});
  useEffect(() => {
    if (enabled) load().then((data) => setResult({ data }), (error) => setResult({ error }));
  }, [enabled]);
  return result;
}

// The newest events that match, the newest first.
export function useEvents(filter, options) {
  const result = useRead(filter && 'events', { last: 50, ...filter, follow: 0 }, { every: 30000, ...options });
  return { ...result, data: result.data?.filter((line) => line.id).reverse() };
}
