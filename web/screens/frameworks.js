// SPDX-License-Identifier: Apache-2.0
// The schedulers that use the Mesos API, and the shares of roles. The frameworks that Conclave keeps for its own
// services are left out.
import { useRead } from '../lib/api.js';
import { number, resources } from '../lib/format.js';
import { html } from '../lib/html.js';
import { link } from '../lib/route.js';
import { origin } from '../lib/stream.js';
import {
  Ago, Badge, Bar, Card, Empty, Loaded, PAGE_ROWS, pageQuery, Pager, Setting, Table, Title,
} from '../parts/basics.js';

const COLUMNS = {
  Framework: (one) => html`<a class="name" href=${link('tasks', { framework: one.id })}>${one.name || one.id}</a>`,
  State: (one) => html`<${Badge} word=${one.status} />`,
  Since: (one) => html`<${Ago} ms=${one.changed_wall_ms} />`,
  Tasks: (one) => number(one.tasks),
  Allocated: (one) => resources(one.used) || '–',
  Roles: (one) => one.roles?.join(', '),
  User: (one) => one.user,
  Actions: (one) => html`<a href=${link('history', { framework: one.id })}>History</a>`,
};

const ROLE_COLUMNS = {
  Role: (one) => html`<span class="name">${one.name}</span>`,
  Share: (one) => html`<${Bar} share=${one.share * 100} /> ${(one.share * 100).toFixed(1)}%`,
  Frameworks: (one) => number(one.frameworks),
  Services: (one) => number(one.services),
  Allocated: (one) => resources(one.used) || '–',
  Offered: (one) => resources(one.offered) || '–',
};

// Who has how much of the cluster, the largest share first. Events do not hurry it, because it sums up all machines.
function Roles() {
  const roles = useRead('roles', {}, { live: false }).data?.roles ?? [];
  const largest = [...roles].sort((a, b) => b.share - a.share).slice(0, PAGE_ROWS);
  const more = roles.length - largest.length;
  return roles.length > 0 && html`
    <${Card} title="Roles" aside=${more > 0 && `and ${number(more)} smaller: conclave role ls`}>
      <${Table} rows=${largest} columns=${ROLE_COLUMNS} id=${(one) => one.name} />
    <//>`;
}

export function Frameworks({ all }) {
  const empty = html`
    <${Empty} text="No framework is subscribed. Services need none. Point a Mesos scheduler at:"
      type="${origin.value}/api/v1/scheduler" />`;
  return html`
    <${Title} text="Frameworks">
      <${Setting} label="Which frameworks" name="all" options=${{ '': 'Live', yes: 'Live and removed' }} />
    <//>
    <${Card}>
      <${Loaded} from=${useRead('frameworks', { live: !all && 1, ...pageQuery() })}>
        ${({ frameworks = [], left_out: more }) => html`
          <${Table} rows=${frameworks.filter((one) => one.status !== 'inner')} columns=${COLUMNS} empty=${empty} />
          <${Pager} shown=${frameworks.length} more=${more} />`}
      <//>
    <//>
    <${Roles} />`;
}
