// SPDX-License-Identifier: Apache-2.0
// The secret of whoever is logged in. It stays in this tab, and goes only into the header of the page's own requests.
// There is no cookie, so a page of another origin cannot make the browser act for the user.
import { signal } from '@preact/signals';

export const loginNeeded = signal(false);

function stored() {
  try {
    return sessionStorage.getItem('secret') ?? '';
  } catch {
    return '';
  }
}

export const secret = stored();
export const credentials = (value = secret) => (value ? { Authorization: `Bearer ${value}` } : {});

// The page loads again, so that nothing stays of what the user before could see.
export function switchTo(value) {
  sessionStorage.setItem('secret', value);
  location.reload();
}
