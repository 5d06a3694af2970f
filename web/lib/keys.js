// SPDX-License-Identifier: Apache-2.0
// What an xterm sends for keys that are no text.
const CURSOR = { ArrowUp: 'A', ArrowDown: 'B', ArrowRight: 'C', ArrowLeft: 'D', Home: 'H', End: 'F' };
const NUMBERED = { Insert: 2, Delete: 3, PageUp: 5, PageDown: 6, F5: 15, F6: 17, F7: 18, F8: 19, F9: 20, F10: 21 };
const OTHER = {
  Enter: '\r', Backspace: '\x7f', Tab: '\t', Escape: '\x1b', F1: '\x1bOP', F2: '\x1bOQ', F3: '\x1bOR', F4: '\x1bOS',
};

// Returns nothing for text, and for what the browser keeps: Shift-Tab leaves the terminal, and Ctrl-V pastes.
export function sequenceOf({ key, ctrlKey, altKey, shiftKey, metaKey, isComposing }, modes) {
  if (metaKey || isComposing || (ctrlKey && altKey) || (shiftKey && ['Tab', 'Insert'].includes(key))) return '';
  if (CURSOR[key]) return `\x1b${ctrlKey ? '[1;5' : modes.applicationCursorKeysMode ? 'O' : '['}${CURSOR[key]}`;
  if (NUMBERED[key]) return `\x1b[${NUMBERED[key]}~`;
  if (ctrlKey && /^[a-uw-z@[\\\]^_ ]$/i.test(key)) return String.fromCharCode(key.charCodeAt(0) & 31);
  return altKey && /^[a-z.]$/.test(key) ? `\x1b${key}` : OTHER[key];
}

export function pasted(text, modes) {
  const plain = text.replace(/\r?\n/g, '\r').replaceAll('\x1b', '');
  return modes.bracketedPasteMode ? `\x1b[200~${plain}\x1b[201~` : plain;
}
