// SPDX-License-Identifier: Apache-2.0
// The URLs of a site. They come from a user's labels, so only http and https become links.
import { html } from '../lib/html.js';

/** @type {(url: string) => boolean} */
const isWeb = (url) => /^https?:\/\//i.test(url) && URL.canParse(url);

/** @type {(props: {urls: string[]}) => unknown} */
export const Urls = ({ urls }) => urls.map((url) => html`
  <div>${isWeb(url) ? html`<a href=${url} target="_blank" rel="noopener noreferrer">${url}</a>` : url}</div>`);
