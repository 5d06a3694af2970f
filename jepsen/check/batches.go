// SPDX-License-Identifier: Apache-2.0
package check

import (
	"fmt"
	"path/filepath"

	"conclave/jepsen/history"
)

// BatchDir has the ledger of W-11, in which a task's id is KEY.INDEX and its launch is its attempt.
const BatchDir = "batches"

const batchesMin = 10 // that must have succeeded in a run with W-11

// batch is what W-11 has asked and was told about one key.
type batch struct {
	key       string
	put       *history.Op   // as first invoked
	confirmed []*history.Op // all answers ok to a put
	opened    *history.Op   // the first call that may have let it start
	due       bool          // such a call was confirmed
	cancelled bool
	found     []*history.Op // in the last reading
}

type batching struct {
	all          []*batch
	starts, ends map[string][]history.Entry // by task
	read         bool                       // the last reading is whole
}

func (b *batch) count() int { return int(b.put.Number("count")) }

func batchTask(key string, index int) string { return fmt.Sprintf("%s.%d", key, index) }

func (r *Run) readBatches() error {
	r.batches = batching{starts: map[string][]history.Entry{}, ends: map[string][]history.Entry{}}
	byKey := map[string]*batch{}
	for _, op := range r.Ops {
		key := op.Text("key")
		if op.F == "batch-put" && byKey[key] == nil {
			byKey[key] = &batch{key: key, put: op}
			r.batches.all = append(r.batches.all, byKey[key])
		}
		if b := byKey[key]; b != nil {
			b.take(op)
		}
		r.batches.read = r.batches.read || op.F == "batches-read"
	}
	entries, err := history.ReadLedgers(filepath.Join(r.Dir, BatchDir))
	for _, e := range entries {
		e.File = filepath.Join(BatchDir, e.File)
		if e.Start {
			r.batches.starts[e.Task] = append(r.batches.starts[e.Task], e)
		} else {
			r.batches.ends[e.Task] = append(r.batches.ends[e.Task], e)
		}
	}
	return err
}

func (b *batch) take(op *history.Op) {
	if op.F == "batch-open" || op.F == "batch-put" && op.Value["gated"] != true {
		if b.opened == nil {
			b.opened = op
		}
		b.due = b.due || op.Type == history.OK
	}
	switch {
	case op.F == "batch-put" && op.Type == history.OK:
		b.confirmed = append(b.confirmed, op)
	case op.F == "batch-cancel" && op.Type == history.OK:
		b.cancelled = true
	case op.F == "batch-state":
		b.found = append(b.found, op)
	}
}

// batchesAreKept is invariant acknowledged_is_kept: a key makes one batch however often it is put, and that stays. Only a
// batch whose lines never came may go.
func batchesAreKept(r *Run, at *report) {
	for _, b := range r.batches.all {
		told := append(append([]*history.Op{}, b.confirmed...), b.found...)
		for _, op := range told {
			if op.Number("number") != told[0].Number("number") {
				at.op(op, "the key %s has made the batches %d and %d", b.key, told[0].Number("number"), op.Number("number"))
			}
		}
		if r.batches.read && len(b.found) == 0 && (b.due || b.cancelled) {
			at.op(b.put, "batch %s was confirmed, and is not there", b.key)
		}
		if b.cancelled && len(b.found) > 0 && b.found[0].Text("state") != "cancelled" {
			at.op(b.found[0], "batch %s was cancelled, and is %s", b.key, b.found[0].Text("state"))
		}
	}
}

// everyIndexRuns is invariant no_task_lost: after healing each batch succeeds, and its tasks say the same.
func everyIndexRuns(r *Run, at *report) {
	succeeded := 0
	for _, b := range r.batches.all {
		if !b.due || len(b.found) == 0 {
			continue
		}
		if state := b.found[0].Text("state"); state != "succeeded" {
			at.op(b.found[0], "batch %s is %s in the end", b.key, state)
			continue
		}
		succeeded++
		for index := 1; index <= b.count(); index++ {
			if len(r.batches.ends[batchTask(b.key, index)]) == 0 {
				at.op(b.found[0], "batch %s has succeeded, and its index %d has not run to its end", b.key, index)
			}
		}
	}
	if len(r.batches.all) > 0 && (!r.batches.read || succeeded < batchesMin) {
		r.undecided = fmt.Sprintf("no whole reading has found %d batches that succeeded", batchesMin)
	}
}

// noIndexTwice is invariant one_attempt_per_index: no attempt starts twice, and all attempts of an index but one are named as lost.
func noIndexTwice(r *Run, at *report) {
	for _, b := range r.batches.all {
		for index := 1; index <= b.count() && len(b.found) > 0; index++ {
			seen, counted := map[int64]bool{}, false
			for _, e := range r.batches.starts[batchTask(b.key, index)] {
				lost := contains(b.found[0].Texts("lost"), fmt.Sprintf("%d.%d", index, e.Launch))
				if seen[e.Launch] || counted && !lost {
					at.entry(e, "index %d of batch %s starts again, and no loss explains it", index, b.key)
				}
				seen[e.Launch], counted = true, counted || !lost
			}
		}
	}
}

// batchesWait is invariant batch_waits: no task starts while its batch is held or lacks lines, or before what it depends on.
func batchesWait(r *Run, at *report) {
	for _, b := range r.batches.all {
		for index := 1; index <= b.count(); index++ {
			for _, e := range r.batches.starts[batchTask(b.key, index)] {
				if b.opened == nil || e.Wall-r.wall < b.opened.Time {
					at.entry(e, "batch %s starts while it is held, or lacks lines", b.key)
				} else if task := r.batches.awaited(b, index, e.Wall); task != "" {
					at.entry(e, "task %s starts before %s has ended", e.Task, task)
				}
			}
		}
	}
}

// awaited returns a task for which this index must still wait at that time, or "". All batches have the same indices.
func (all *batching) awaited(b *batch, index int, wall int64) string {
	for other := 1; other <= b.count() && b.put.Text("after") != ""; other++ {
		task := batchTask(b.put.Text("after"), other)
		matters := other == index || b.put.Text("condition") != "same-index"
		if ends := all.ends[task]; matters && (len(ends) == 0 || ends[0].Wall > wall) {
			return task
		}
	}
	return ""
}
