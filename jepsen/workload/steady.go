// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"conclave/jepsen/edn"
	"conclave/jepsen/history"
	"conclave/jepsen/mesos"
)

const (
	writePause = 100 * time.Millisecond
	// A copy's id in the ledger is NAME.SLOT, and that of a task of the batch is NAME.INDEX.
	steadyScript = `me="$NAME.${CONCLAVE_SLOT:-$CONCLAVE_INDEX} 0 $(pwd -P | sed "s|^$BASE/||; s|/.*||") $$"
trap 'date "+end $me %s%N TERM" >>"$LEDGER"; exit 143' TERM
date "+start $me %s%N" >>"$LEDGER"
sleep 86400 &
wait`
)

// Steady is W-12: services and a batch that never end by themselves, and a writer at each master.
type Steady struct {
	Masters  []string
	Client   *mesos.Client // its limit must be longer than any bound on a write
	Recorder *history.Recorder
	Base     string // of the agents' work directories
	Ledger   string
	Agents   int
}

// Copies is how many starts the ledger has when all is up.
func (s *Steady) Copies() int { return 1 + 2*s.Agents }

func (s *Steady) task(name string) object {
	return object{"command": steadyScript, "user": "root", "environment": object{"NAME": name, "BASE": s.Base, "LEDGER": s.Ledger}}
}

func (s *Steady) send(ctx context.Context, master, method, page string, body object) (*mesos.Answer, error) {
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body)
	}
	answer, err := s.Client.Request(ctx, method, master, "/conclave/v1/"+page, map[string]string{"Content-Type": "application/json"}, data)
	if err == nil && answer.Code/100 != 2 {
		err = fmt.Errorf("%s %s: %s", method, page, whatWentWrong(answer, nil))
	}
	return answer, err
}

// insist repeats a change at all masters in turn, until it is confirmed or ctx ends.
func (s *Steady) insist(ctx context.Context, method, page string, body object) (*mesos.Answer, error) {
	for i := 0; ; i++ {
		answer, err := s.send(ctx, s.Masters[i%len(s.Masters)], method, page, body)
		if err == nil || ctx.Err() != nil {
			return answer, err
		}
		pause(ctx, writePause)
	}
}

// Begin makes a service with one copy, one with a copy for each agent, and a batch with a task for each. It returns
// what ends them.
func (s *Steady) Begin(ctx context.Context) (end func(context.Context) error, err error) {
	for name, count := range map[string]int{"single": 1, "spread": s.Agents} {
		body := s.task(name)
		body["deploy"] = object{"replicas": count}
		if _, err := s.insist(ctx, http.MethodPut, "services/"+name, body); err != nil {
			return nil, err
		}
	}
	answer, err := s.insist(ctx, http.MethodPost, "batches",
		object{"task": s.task("long"), "key": "long", "array": fmt.Sprintf("1-%d", s.Agents)})
	var batch batchRow
	if err == nil {
		err = json.Unmarshal(answer.Body, &batch)
	}
	return func(ctx context.Context) error {
		for _, page := range []string{"services/single/stop", "services/spread/stop", fmt.Sprintf("batches/%d/cancel", batch.Number)} {
			if _, err := s.insist(ctx, http.MethodPost, page, object{}); err != nil {
				return err
			}
		}
		return nil
	}, err
}

// Write changes a service without copies through each master, until ctx ends. Only confirmed writes are recorded. A
// frozen master holds up its own writer alone.
func (s *Steady) Write(ctx context.Context) {
	var all sync.WaitGroup
	for i, master := range s.Masters {
		all.Add(1)
		go func(node int, master string) {
			defer all.Done()
			for n := 0; ctx.Err() == nil; n++ {
				body := object{"command": fmt.Sprint("true ", n), "deploy": object{"replicas": 0}}
				if _, err := s.send(ctx, master, http.MethodPut, fmt.Sprint("services/pen", node), body); err == nil {
					s.Recorder.Event("steady", "wrote", edn.Map{"node": node})
				}
				pause(ctx, writePause)
			}
		}(i+1, master)
	}
	all.Wait()
}
