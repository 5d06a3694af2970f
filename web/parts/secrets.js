// SPDX-License-Identifier: Apache-2.0
// A table of secrets and configs, for their own screen and that of a stack. The page never asks for a value.
import { useRead } from '../lib/api.js';
import { bytes } from '../lib/format.js';
import { html } from '../lib/html.js';
import { serviceLink } from '../lib/route.js';
import { Ago, Card, Table } from './basics.js';

/**
 * A Secret of secrets.proto.
 * @typedef {{name: string, role: string, kind: string, version: number, bytes: number, created_wall_ms: number,
 *   state: string, services?: string[], outdated?: {service: string, version: number}[]}} Secret
 */

/** @type {(secret: Secret) => (name: string, index: number) => unknown} */
const userOf = (secret) => (name, index) => {
  const old = secret.outdated?.find((one) => one.service === name);
  return html`${index > 0 && ', '}<a href=${serviceLink(name)}>${name}</a>${old && ` (version ${old.version})`}`;
};

/** @type {Record<string, (secret: Secret) => unknown>} */
const COLUMNS = {
  Name: (one) => html`<span class="name">${one.name}</span>${one.role !== '*' && ` (${one.role})`}`,
  Kind: (one) => one.kind,
  Version: (one) => one.version,
  Size: (one) => bytes(one.bytes),
  Changed: (one) => html`<${Ago} ms=${one.created_wall_ms} />`,
  'Used by': (one) => (one.services?.length ? one.services.map(userOf(one)) : '–'),
};

/** @type {(secret: Secret) => unknown} */
const note = (one) => one.state === 'lost' && html`
  <p class="reason bad">
    The encryption key is missing, so copies that mount this secret cannot start. Restore secrets.key, or set the
    secret again.
  </p>`;

/** @type {(props: {secrets: Secret[], empty?: unknown}) => unknown} */
export const SecretTable = ({ secrets, empty }) => html`
  <${Table} rows=${secrets} id=${(/** @type {Secret} */ one) => `${one.name} ${one.role}`} columns=${COLUMNS}
    note=${note} empty=${empty} />`;

/**
 * What these services mount or pull with. It shows nothing if there is none.
 * @param {{services: string[]}} props
 */
export function SecretCard({ services }) {
  /** @type {{data?: {secrets?: Secret[]}}} */
  const { data } = useRead('secrets');
  const used = (data?.secrets ?? []).filter((one) => one.services?.some((name) => services.includes(name)));
  return used.length > 0 && html`<${Card} title="Secrets and configs"><${SecretTable} secrets=${used} /><//>`;
}
