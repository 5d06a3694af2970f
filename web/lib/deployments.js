// SPDX-License-Identifier: Apache-2.0
// Submits a change of a stack for the leader to carry out (docs/reference/SERVICES-API.md). Requires feature level 6.
import { change, read } from './api.js';
import { changes, sleep } from './stream.js';

/**
 * A Deployment of deployments.proto, as far as the page needs it.
 * @typedef {{finished: boolean, failure?: string, report?: {errors?: string[], warnings?: string[]}}} Deployment
 */

const POLL_MS = 250;
const UNREACHABLE_MS = 30000;

/**
 * The deployment outlasts a leader change, so a read that fails without a rejection is repeated.
 * @type {(number: number) => Promise<Deployment>}
 */
async function finished(number) {
  for (let answeredAt = Date.now(); ; await sleep(POLL_MS)) {
    try {
      /** @type {Deployment} */
      const deployment = await read(`deployments/${number}`);
      if (deployment.finished) return deployment;
      answeredAt = Date.now();
    } catch (error) {
      const { status = 503, message } = /** @type {{status?: number, message: string}} */ (error);
      if (status < 500 || Date.now() - answeredAt > UNREACHABLE_MS)
        throw new Error(`The change was accepted, but its result is unknown. ${message}`, { cause: error });
    }
  }
}

/**
 * Waits until the leader has taken the last step, and throws if the deployment has failed.
 * @type {(intent: object) => Promise<{warnings: string[]}>}
 */
export async function deploy(intent) {
  const { number } = await change('POST', 'deployments/submit', intent);
  const { failure, report: { errors = [], warnings = [] } = {} } = await finished(number);
  changes.value++;
  if (failure) throw new Error([failure, ...errors, ...warnings].join('; '));
  return { warnings };
}
