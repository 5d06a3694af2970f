// SPDX-License-Identifier: Apache-2.0
// The template tag of the page. Strangers choose names and log lines, so every text passes through `visible`.
import htm from 'htm';
import { h } from 'preact';

const TEXT_MAX = 4000;
// Control characters, and the marks that hide or reorder the text around them.
const INVISIBLE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

function escaped(character) {
  const code = character.charCodeAt(0);
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

export function visible(child) {
  if (Array.isArray(child)) return child.map(visible);
  if (typeof child !== 'string') return child;
  const rest = child.length > TEXT_MAX ? `… (${child.length - TEXT_MAX} more characters)` : '';
  return child.slice(0, TEXT_MAX).replace(INVISIBLE, escaped) + rest;
}

export const html = htm.bind((type, props, ...children) =>
  h(type, props, ...(typeof type === 'string' ? visible(children) : children)));
