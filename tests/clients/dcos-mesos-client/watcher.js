// SPDX-License-Identifier: Apache-2.0
// A watcher (../drivers.md) over @dcos/mesos-client, unmodified.
"use strict";

global.XMLHttpRequest = require("./xhr");
const { request, stream } = require(`${process.env.CLIENTS}/node/node_modules/@dcos/mesos-client`);

const masters = process.env.MASTERS.split(",");
const url = (host) => `http://${host}/api/v1`;
const say = console.log;

async function call(host, type, more) {
  return JSON.parse(await request({ type, ...more }, url(host)).toPromise())[type.toLowerCase()];
}

function tell(record) {
  const event = JSON.parse(record);
  const body = event[event.type.toLowerCase()];
  if (event.type === "SUBSCRIBED") say("subscribed", body.get_state.get_tasks.tasks.length);
  if (event.type === "TASK_ADDED") say("added", body.task.name);
  if (event.type === "TASK_UPDATED") say("updated", body.status.task_id.value, body.state);
  if (event.type === "FRAMEWORK_REMOVED") say("removed", body.framework_info.name);
}

function watch(attempt) {
  const again = () => setTimeout(watch, 100, attempt + 1);
  stream({ type: "SUBSCRIBE" }, url(masters[attempt % masters.length])).subscribe(tell, again, again);
}

async function main() {
  const follower = masters[1];
  say("version", (await call(follower, "GET_VERSION")).version_info.version);
  say("port", (await call(follower, "GET_FLAGS")).flags.find((flag) => flag.name === "http_port").value);
  const state = await call(follower, "GET_STATE");
  for (const agent of state.get_agents.agents) say("agent", agent.agent_info.hostname);
  for (const task of state.get_tasks.tasks) say("task", task.task_id.value, task.state);
  for (const one of (await call(process.env.AGENT, "GET_CONTAINERS")).containers) say("container", one.executor_id.value);
  say("file", atob((await call(process.env.AGENT, "READ_FILE", { read_file: { path: process.env.FILE, offset: 0 } })).data));
  watch(0);
}

main();
