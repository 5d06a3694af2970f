// SPDX-License-Identifier: Apache-2.0
// The masters: what `conclave status` and `conclave hash` print, and the changes of leader.
import { useEvents, useRead } from '../lib/api.js';
import { count, duration, glued, moment, number, sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link, machineLink } from '../lib/route.js';
import { Badge, Card, Facts, Loaded, Notice, Table, Title, toneOf } from '../parts/basics.js';
import { Charts } from '../parts/charts.js';
import { EventCard } from '../parts/events.js';

const NAMED_MAX = 3;
const VERDICTS = {
  AGREE: ['good', 'All masters agree'],
  PARTIAL: ['warn', 'Some masters are not responding'],
  DIVERGED: ['bad', 'The masters disagree'],
};

export const useMasters = () => useRead('masters', {}, { every: 1000, live: false });
export const isDown = (member) => toneOf(member.state) === 'bad';

export function lag(member) {
  const silence = member.contact_ms;
  if (isDown(member)) return silence > 0 ? glued(`unreachable for ${duration(silence)}`) : 'not responding';
  if (member.health && member.health !== 'working') return member.health.replace('-', ' ');
  if (member.lag_entries > 0) return `${count(member.lag_entries, 'entry', 'entries')} behind`;
  return member.lag_entries === 0 || member.state === 'leader' ? 'up to date' : 'lag unknown';
}

// The text of this alarm is meant for a terminal. The page can name the machines and link to them.
function Unreachable() {
  const machines = useRead('machines', { limit: NAMED_MAX + 1 }).data?.machines ?? [];
  const events = useEvents({ type: 'agent_unreachable' }).data ?? [];
  return machines.filter((one) => one.status === 'unreachable').map(({ id, hostname }, i) => {
    const event = events.find((one) => one.agent === id);
    return i === NAMED_MAX ? html`<p><a href=${link('machines')}>More machines are unreachable.</a></p>` : html`
      <p>
        <b>Machine <a href=${machineLink(id)}>${hostname}</a>
          ${event ? ` has been unreachable since ${moment(event.time_ms)}. ` : ' is unreachable. '}</b>
        Next: restart the agent or check its log. Forget the machine only if it is permanently gone
      </p>`;
  });
}

export function Alarms({ of }) {
  const alarms = [...of.alarms ?? [], ...of.warnings ?? []];
  const grave = (alarm) => alarm.code === 'NO_QUORUM';
  const line = (alarm) => (alarm.code === 'AGENTS_UNREACHABLE' ? html`<${Unreachable} key="unreachable" />`
    : html`<p><b>${sentence(alarm.text)}</b> Next: ${alarm.next}</p>`);
  return (alarms.length > 0 || of.operation) && html`
    <${Notice} tone=${alarms.some(grave) ? 'bad' : 'warn'}>
      ${of.operation && html`<p><b>${sentence(of.operation)}</b></p>`}
      ${alarms.toSorted((a, b) => grave(b) - grave(a)).map(line)}
    <//>`;
}

function certificate({ certificate_ends_s: seconds }) {
  if (seconds === undefined) return 'no TLS';
  return seconds > 0 ? `expires in ${duration(seconds * 1000)}` : 'expired';
}

function Members({ status, hash }) {
  const [tone, verdict] = VERDICTS[hash?.verdict] ?? VERDICTS.PARTIAL;
  const ifUp = (cell) => (one) => (isDown(one) ? '–' : cell(one));
  const columns = {
    Master: (one) => html`<b>Master ${one.id}</b>`,
    State: (one) => html`<${Badge} word=${one.state} /> ${one.role === 'learner' && html`<${Badge} word="learner" />`}`,
    Address: (one) => one.http,
    Log: lag,
    'Disk sync (p99)': ifUp((one) => `${number((one.fsync_p99_us ?? 0) / 1000)} ms`),
    Snapshot: ifUp((one) => (one.snapshot_index ? `at ${number(one.snapshot_index)}` : 'none yet')),
    Certificate: ifUp(certificate),
    Hash: (one) => html`<code>${hash?.members.find(({ id }) => id === one.id)?.hash?.slice(0, 8) ?? '–'}</code>`,
    Version: (one) => one.version || '–',
  };
  return html`
    <${Alarms} of=${status} />
    ${status.slow_failover && html`
      <p class="dim">${sentence(status.slow_failover.text)} Next: ${status.slow_failover.next}</p>`}
    <${Card}>
      <${Facts} of=${{
        Leader: status.leader?.id ? `Master ${status.leader.id}, for ${duration(status.leader.since_ms ?? 0)}` : 'None',
        'Master failures tolerated': number(status.tolerance),
        Term: number(status.term),
        'Committed entries': number(status.commit),
        'State hashes': html`<${Badge} word=${verdict} tone=${tone} />`,
        Cluster: html`<code>${status.cluster_id}</code>`,
      }} />
    <//>
    <${Card}>
      <${Table} rows=${status.members} columns=${columns}
        note=${(one) => one.fault && html`<p class="reason bad">${sentence(one.fault)}</p>`} />
    <//>`;
}

export const Masters = () => html`
  <${Title} text="Masters" />
  <${Loaded} from=${useMasters()}>${(data) => html`<${Members} ...${data} />`}<//>
  <${Charts} titles=${['Commits', 'Disk sync']} />
  <${EventCard} title="Leader changes" filter=${{ type: 'leader' }} />`;
