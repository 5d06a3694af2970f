// SPDX-License-Identifier: Apache-2.0
// What single tasks really use, as their agents measure it (GET stats in docs/reference/API.md).
import { useEffect, useRef, useState } from 'preact/hooks';
import { read } from './api.js';
import { bytes } from './format.js';
import { sleep } from './stream.js';

const PAUSE_MS = 1500;

const seconds = (sample) => sample.cpus_user_time_secs + sample.cpus_system_time_secs;

// An agent counts processor time, so a rate needs two samples.
function text(before, sample) {
  const cpus = Math.max(0, seconds(sample) - seconds(before)) / (sample.timestamp - before.timestamp);
  return Number.isFinite(cpus) ? `${cpus.toFixed(2)} CPUs · ${bytes(sample.mem_rss_bytes ?? 0)}` : '–';
}

// Returns a function that gives the use of each of these tasks in words.
// It asks for one task at a time, so a machine that hangs holds only one of the browser's connections.
export function useMeasured(tasks) {
  const latest = useRef(), [texts, setTexts] = useState({});
  latest.current = tasks.filter((task) => task.state === 'TASK_RUNNING');
  useEffect(() => {
    let wanted = true;
    (async () => {
      for (let before = {}; wanted; ) {
        const samples = {}, found = {}, begun = performance.now();
        for (const { id, framework, launch } of latest.current) {
          if (!wanted || document.hidden) break;
          samples[launch] = await read('stats', { task: id, framework }).catch(() => ({}));
          if (before[launch]) found[launch] = text(before[launch], samples[launch]);
        }
        before = samples;
        if (wanted) setTexts(found);
        await sleep(PAUSE_MS + 2 * (performance.now() - begun));
      }
    })();
    return () => (wanted = false);
  }, []);
  return (task) => texts[task.launch] ?? '–';
}
