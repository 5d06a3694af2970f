// SPDX-License-Identifier: Apache-2.0
// The part of a browser's XMLHttpRequest that the client uses. Those on npm do not show a response while it grows.
"use strict";

module.exports = class XMLHttpRequest extends EventTarget {
  status = 0;
  response = "";
  #request = { headers: {} };
  #stop = new AbortController();

  open(method, url) {
    Object.assign(this.#request, { method, url, signal: this.#stop.signal });
  }

  setRequestHeader(name, value) {
    this.#request.headers[name] = value;
  }

  getAllResponseHeaders() {
    return "";
  }

  abort() {
    this.#stop.abort();
  }

  send(body) {
    this.#read(body).then(() => "load", () => "error").then((type) => this.dispatchEvent(new Event(type)));
  }

  async #read(body) {
    const answer = await fetch(this.#request.url, { ...this.#request, body });
    this.status = answer.status;
    for await (const text of answer.body.pipeThrough(new TextDecoderStream())) {
      this.response += text;
      if (answer.ok) this.dispatchEvent(new Event("progress"));
    }
  }
};
