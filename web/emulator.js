// SPDX-License-Identifier: Apache-2.0
// The terminal emulator is larger than the page, so it is a bundle of its own that is loaded on first use.
// It is xterm.js without its renderer, which needs inline styles that the page's policy forbids.
export { Terminal } from '@xterm/headless/lib-headless/xterm-headless.mjs';
