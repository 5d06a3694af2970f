// SPDX-License-Identifier: Apache-2.0
package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"conclave/jepsen/edn"
	"conclave/jepsen/history"
	"conclave/jepsen/mesos"
)

const (
	batchesPage = "/conclave/v1/batches"
	batchTasks  = 4
	// A task's id in the ledger is KEY.INDEX. Each line of input is its own index, so a wrong line shows as a wrong task.
	batchScript = `me="$KEY.${CONCLAVE_LINE:-$CONCLAVE_INDEX} $CONCLAVE_ATTEMPT $MESOS_AGENT_ENDPOINT 0"
date "+start $me %s%N" >>"$LEDGER"
sleep 0.$((CONCLAVE_INDEX * 2))
date "+end $me %s%N done" >>"$LEDGER"`
)

// Batcher is W-11: it submits small batches of all kinds, and repeats each call until it is confirmed, as the CLI does.
type Batcher struct {
	Masters  func() []string
	Client   *mesos.Client
	Recorder *history.Recorder
	Seed     int64
	Ledger   string
	Closing  atomic.Bool // submit no more, wait for the ends, and make the last reading

	rng     *rand.Rand
	process int
	master  string
	due     []batchRow // those that must succeed
}

type batchRow struct {
	Number int64
	Name   string
	State  string
	Ended  bool
	Lost   []struct{ Index, Attempt int }
}

// Run returns after the last reading, or when ctx ends. It waits for the batches' ends for at most `patience`.
func (b *Batcher) Run(ctx context.Context, patience time.Duration) {
	b.rng = rand.New(rand.NewSource(b.Seed))
	b.process, b.master = b.Recorder.NewProcess(), b.Masters()[0]
	for n := 1; ctx.Err() == nil && !b.Closing.Load(); n++ {
		b.submit(ctx, fmt.Sprintf("b%d", n))
		pause(ctx, 300*time.Millisecond)
	}
	end := time.Now().Add(patience)
	for _, row := range b.due {
		for b.read(ctx, fmt.Sprintf("/%d", row.Number), &row) && !row.Ended && time.Now().Before(end) {
			pause(ctx, 100*time.Millisecond)
		}
	}
	b.readAll(ctx)
}

// submit makes one batch. One that is `gated` must not start before the call that is recorded as batch-open.
func (b *Batcher) submit(ctx context.Context, key string) {
	task := object{"command": batchScript, "user": "root", "environment": object{"KEY": key, "LEDGER": b.Ledger}}
	body := object{"task": task, "name": key, "key": key}
	kind := []string{"array", "lines", "held"}[b.rng.Intn(3)]
	note := edn.Map{"key": key, "count": batchTasks, "gated": kind != "array"}
	if kind == "lines" {
		body["lines"] = batchTasks
	} else {
		body["array"], body["held"] = fmt.Sprintf("1-%d", batchTasks), kind == "held"
	}
	if len(b.due) > 0 && b.rng.Intn(2) == 0 {
		earlier, condition := b.due[len(b.due)-1], []string{"succeeded", "ended", "same-index"}[b.rng.Intn(3)]
		body["after"] = []object{{"batch": earlier.Number, "condition": condition}}
		note["after"], note["condition"] = earlier.Name, condition
	}
	number := b.change(ctx, "batch-put", note, "", body)
	page, about, givenUp := fmt.Sprintf("/%d/", number), edn.Map{"key": key}, b.rng.Intn(4) == 0
	switch kind {
	case "lines":
		b.change(ctx, "batch-lines", about, page+"lines", object{"first": 0, "lines": []string{"1", "2"}})
		if pause(ctx, 200*time.Millisecond); givenUp {
			return
		}
		b.change(ctx, "batch-open", about, page+"lines", object{"first": 2, "lines": []string{"3", "4"}})
	case "held":
		if pause(ctx, 200*time.Millisecond); givenUp {
			b.change(ctx, "batch-cancel", about, page+"cancel", object{})
			return
		}
		b.change(ctx, "batch-open", about, page+"release", object{})
	}
	b.due = append(b.due, batchRow{Number: number, Name: key})
}

// ask makes one request, and turns to another master if it fails.
func (b *Batcher) ask(ctx context.Context, method, page string, body []byte, into any) (outcome, why string) {
	header := map[string]string{"Content-Type": "application/json", "Conclave-Read": "linearizable"}
	answer, err := b.Client.Request(ctx, method, b.master, batchesPage+page, header, body)
	if err == nil && answer.Code/100 == 2 && json.Unmarshal(answer.Body, into) == nil {
		return history.OK, ""
	}
	masters := b.Masters()
	b.master = masters[b.rng.Intn(len(masters))]
	pause(ctx, 50*time.Millisecond)
	if err != nil && mesos.NotSent(err) || err == nil && (answer.Code/100 == 3 || answer.Code/100 == 4) {
		return history.Fail, whatWentWrong(answer, err)
	}
	return history.Info, whatWentWrong(answer, err)
}

// change returns the batch's number. Some confirmed puts are repeated too, as if their answer had been lost.
func (b *Batcher) change(ctx context.Context, name string, note edn.Map, page string, body object) int64 {
	data, _ := json.Marshal(body)
	for ctx.Err() == nil {
		var row batchRow
		op := b.Recorder.Call(b.process, name, note)
		outcome, why := b.ask(ctx, http.MethodPost, page, data, &row)
		b.Recorder.End(op, outcome, edn.Map{"number": row.Number, "text": why})
		if outcome == history.Info {
			b.process = b.Recorder.NewProcess()
		}
		if outcome == history.OK && (name != "batch-put" || b.rng.Intn(4) > 0) {
			return row.Number
		}
	}
	return 0
}

func (b *Batcher) read(ctx context.Context, page string, into any) bool {
	for ctx.Err() == nil {
		outcome, why := b.ask(ctx, http.MethodGet, page, nil, into)
		if outcome == history.OK || strings.HasPrefix(why, "404 ") {
			return outcome == history.OK
		}
	}
	return false
}

func (b *Batcher) readAll(ctx context.Context) {
	for offset := 0; ; {
		var list struct{ Batches []batchRow }
		if !b.read(ctx, fmt.Sprintf("?state=all&limit=100&offset=%d", offset), &list) {
			return
		}
		if len(list.Batches) == 0 {
			b.Recorder.Event("batcher", "batches-read", edn.Map{})
			return
		}
		for _, row := range list.Batches {
			lost := []string{}
			b.read(ctx, fmt.Sprintf("/%d", row.Number), &row)
			for _, one := range row.Lost {
				lost = append(lost, fmt.Sprintf("%d.%d", one.Index, one.Attempt))
			}
			b.Recorder.Event("batcher", "batch-state", edn.Map{"key": row.Name, "number": row.Number, "state": row.State, "lost": lost})
		}
		offset += len(list.Batches)
	}
}
