// SPDX-License-Identifier: Apache-2.0
// Follows one output file of a task through the master. Memory stays bounded, however much or fast the task writes.
import { read } from './api.js';
import { bytes, number } from './format.js';

const PIECE_BYTES = 65536;
const BEHIND_BYTES_MAX = 4 * PIECE_BYTES;
const LINE_MAX = 2000;

export class Tail {
  constructor(source, path) {
    Object.assign(this, { source, path, offset: 0, behind: true, open: null, error: null });
  }

  // Returns the new lines, or null if the file has not grown. A line without its end yet grows in place later.
  async poll() {
    const file = { task: this.source.task, framework: this.source.framework, path: this.path };
    let from = this.offset;
    if (this.behind) {
      const size = (await read('files/read', { ...file, offset: -1 })).offset;
      if (size - from > (from ? BEHIND_BYTES_MAX : PIECE_BYTES)) from = size - PIECE_BYTES;
    }
    const piece = await read('files/read', { ...file, offset: from, length: PIECE_BYTES });
    const lines = [];
    if (piece.offset > this.offset) {
      const text = `… ${bytes(piece.offset - this.offset)} of ${this.path} are left out. Download it to see more.`;
      lines.push({ tail: this, text, remark: true });
      this.open = null;
    }
    this.behind = piece.next - piece.offset > PIECE_BYTES / 2;
    this.offset = piece.next;
    for (const [part] of piece.data.matchAll(/[^\n]*\n|[^\n]+/g)) {
      if (!this.open) lines.push((this.open = { tail: this, text: '', length: 0 }));
      const line = this.open, text = part.replace(/\r?\n$/, '');
      line.length += text.length;
      line.text = (line.text + text).slice(0, LINE_MAX);
      if (line.length > LINE_MAX) line.text += `… (${number(line.length - LINE_MAX)} more characters)`;
      if (part.endsWith('\n')) this.open = null;
    }
    return piece.data || lines.length ? lines : null;
  }
}
