// SPDX-License-Identifier: Apache-2.0
// The one modal dialog, and the short message that follows a change.
import { signal } from '@preact/signals';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { sentence } from '../lib/format.js';
import { html } from '../lib/html.js';
import { lostAt } from '../lib/stream.js';
import { leaderlessAt } from './leaderless.js';

export const dialog = signal(null);
export const toast = signal('');
let toastTimer, opened = 0;

export const open = (component, props) => (dialog.value = html`<${component} key=${opened++} ...${props} />`);

export function tell(text) {
  toast.value = text;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => (toast.value = ''), 5000);
}

// The browser returns the focus to where it was only if the element is closed before it is removed.
export function close() {
  document.querySelector('dialog')?.close();
  dialog.value = null;
}

addEventListener('hashchange', close);

export function Modal({ label, children }) {
  const element = useRef();
  useLayoutEffect(() => element.current.showModal(), []);
  return html`<dialog ref=${element} aria-label=${label} onCancel=${close}>${children}</dialog>`;
}

export const Field = ({ label, hint, ...input }) => html`
  <label class="field">
    <span>${label}</span>
    <input autocomplete="off" autocapitalize="off" spellcheck=${false} ...${input} />
    ${hint && html`<small>${hint}</small>`}
  </label>`;

// `act` gets the values of the fields. If it fails, the form stays open and shows why.
export function Form({ title, text, verb, danger, disabled, act, done, children }) {
  const [{ busy, error }, setState] = useState({});
  const blocked = Boolean(leaderlessAt.value || lostAt.value);
  const submit = async (event) => {
    const mine = dialog.peek();
    event.preventDefault();
    setState({ busy: true });
    try {
      const answer = await act(Object.fromEntries(new FormData(event.target)));
      if (dialog.peek() === mine) close();
      const result = typeof done === 'function' ? done(answer) : done;
      tell(answer?.changed === false ? 'No changes were needed.' : result);
    } catch (failure) {
      if (dialog.peek() === mine) setState({ error: sentence(failure.message) });
      else tell(sentence(failure.message));
    }
  };
  return html`
    <${Modal} label=${title}>
      <form onSubmit=${submit}>
        <h2>${title}</h2>
        ${text && html`<p class="dim">${text}</p>`}
        ${children}
        ${error && html`<p class="notice bad" role="alert">${error}</p>`}
        ${blocked && html`<p class="notice warn">Changes are disabled until a leader is reachable.</p>`}
        <div class="row end">
          <button type="button" onClick=${close}>Cancel</button>
          <button class="solid ${danger ? 'bad' : 'busy'}" disabled=${busy || blocked || disabled}>${verb}</button>
        </div>
      </form>
    <//>`;
}
