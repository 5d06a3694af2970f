// SPDX-License-Identifier: Apache-2.0
// All named volumes with their machines, sizes and users, and their backups and restore points.
import { useRead } from '../lib/api.js';
import { html } from '../lib/html.js';
import { BackupCard } from '../parts/backups.js';
import { Card, Empty, Loaded, pageQuery, Pager, Search, Title } from '../parts/basics.js';
import { PointCard } from '../parts/points.js';
import { VolumeTable } from '../parts/volumes.js';

/** @type {(props: {search?: string, kept: boolean}) => unknown} */
function NoVolumes({ search, kept }) {
  if (!kept) return html`<${Empty} text="Volume tracking needs feature level 2." type="conclave upgrade check" />`;
  if (search) return html`<${Empty} text="No matching volumes." />`;
  return html`<${Empty} text="No service has a named volume yet. To create an example, run:"
    type="conclave run --name notes -v notes:/mnt 'date >>/mnt/log; sleep infinity'" />`;
}

/** @typedef {{volumes: import('../parts/volumes.js').Volume[], left_out: number, kept: boolean}} Answer */

/** @type {(props: {search?: string}) => unknown} */
export const Volumes = ({ search }) => html`
  <${Title} text="Volumes"><${Search} label="Filter volumes" /><//>
  <${Card}>
    <${Loaded} from=${useRead('volumes', { search, ...pageQuery() }, { every: 1000 })}>
      ${(/** @type {Answer} */ { volumes, left_out: more, kept }) => html`
        <${VolumeTable} volumes=${volumes} empty=${html`<${NoVolumes} search=${search} kept=${kept} />`} />
        <${Pager} shown=${volumes.length} more=${more} />`}
    <//>
  <//>
  <${BackupCard} search=${search} />
  <${PointCard} query=${{ search }} />`;
