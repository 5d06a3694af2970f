// SPDX-License-Identifier: Apache-2.0

// A watcher (../../drivers.md) over the operator calls of mesos-go, unmodified. It speaks protobuf, and its generated
// code refuses an answer that lacks a required field.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/agent"
	agentcalls "github.com/mesos/mesos-go/api/v1/lib/agent/calls"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli/httpagent"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli/httpmaster"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/master/calls"
)

var (
	ctx     = context.Background()
	masters = strings.Split(os.Getenv("MASTERS"), ",")
)

func client(host string) *httpcli.Client {
	return httpcli.New(httpcli.Endpoint("http://" + host + "/api/v1"))
}

func must(what fmt.Stringer, err error) {
	if err != nil {
		log.Fatalln(what, err)
	}
}

func send(host string, call *master.Call) (mesos.Response, error) {
	return httpmaster.NewSender(client(host).Send).Send(ctx, calls.NonStreaming(call))
}

func ask(call *master.Call) (answer master.Response) {
	response, err := send(masters[0], call)
	must(call, err)
	defer response.Close()
	must(call, response.Decode(&answer))
	return
}

func askAgent(call *agent.Call) (answer agent.Response) {
	response, err := httpagent.NewSender(client(os.Getenv("AGENT")).Send).Send(ctx, agentcalls.NonStreaming(call))
	must(call, err)
	defer response.Close()
	must(call, response.Decode(&answer))
	return
}

// otherCalls makes the calls whose answers are only decoded, and those that have no answer.
func otherCalls(id mesos.AgentID) {
	for _, call := range []*master.Call{calls.GetHealth(), calls.GetMetrics(nil), calls.GetLoggingLevel(), calls.GetState(),
		calls.GetFrameworks(), calls.GetExecutors(), calls.GetRoles(), calls.GetMaster(), calls.ListFiles("/master")} {
		ask(call)
	}
	for _, call := range []*agent.Call{agentcalls.GetHealth(), agentcalls.GetFlags(), agentcalls.GetMetrics(nil),
		agentcalls.GetState(), agentcalls.GetAgent(), agentcalls.ListFiles(path.Dir(os.Getenv("FILE")))} {
		askAgent(call)
	}
	for _, call := range []*master.Call{calls.SetLoggingLevel(0, time.Second), calls.DeactivateAgent(id), calls.ReactivateAgent(id)} {
		must(call, calls.SendNoData(ctx, httpmaster.NewSender(client(masters[0]).Send), calls.NonStreaming(call)))
	}
}

func watch(host string) {
	response, err := send(host, calls.Subscribe())
	if err != nil {
		return
	}
	defer response.Close()
	for e := (master.Event{}); response.Decode(&e) == nil; e.Reset() {
		switch e.Type {
		case master.Event_SUBSCRIBED:
			fmt.Println("subscribed", len(e.Subscribed.GetState.GetTasks.Tasks))
		case master.Event_TASK_ADDED:
			fmt.Println("added", e.TaskAdded.Task.Name)
		case master.Event_TASK_UPDATED:
			fmt.Println("updated", e.TaskUpdated.Status.TaskID.Value, e.TaskUpdated.GetState())
		case master.Event_FRAMEWORK_REMOVED:
			fmt.Println("removed", e.FrameworkRemoved.FrameworkInfo.Name)
		}
	}
}

func main() {
	fmt.Println("version", ask(calls.GetVersion()).GetVersion.VersionInfo.Version)
	for _, flag := range ask(calls.GetFlags()).GetFlags.Flags {
		if flag.Name == "http_port" {
			fmt.Println("port", flag.GetValue())
		}
	}
	for _, one := range ask(calls.GetAgents()).GetAgents.Agents {
		otherCalls(*one.AgentInfo.ID)
		fmt.Println("agent", one.AgentInfo.Hostname)
	}
	for _, task := range ask(calls.GetTasks()).GetTasks.Tasks {
		fmt.Println("task", task.TaskID.Value, task.GetState())
	}
	for _, one := range askAgent(agentcalls.GetContainers()).GetContainers.Containers {
		fmt.Println("container", one.ExecutorID.Value)
	}
	fmt.Println("file", string(askAgent(agentcalls.ReadFile(os.Getenv("FILE"), 0)).ReadFile.Data))
	for attempt := 0; ; attempt++ {
		watch(masters[attempt%len(masters)])
		time.Sleep(100 * time.Millisecond)
	}
}
