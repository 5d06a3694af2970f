// SPDX-License-Identifier: Apache-2.0

package check

import (
	"math"
	"sort"
	"time"

	"conclave/jepsen/history"
)

// The longest times without progress (invariant progress_is_timely).
const (
	writeGapMax    = 2 * time.Second
	syncsPerGap    = 12 // that come on top of it
	farWriteGapMax = 5 * time.Second
	startGapMax    = 30 * time.Second
	noProgressOwed = time.Duration(math.MaxInt64)
)

// A stretch of the run has one bound on the time without progress. It lasts until the next one begins.
type stretch struct {
	from  int64
	op    *history.Op // that has begun it
	bound time.Duration
}

// writeBound returns the bound during the period that this operation starts. Under the other families there may be no
// majority.
func writeBound(start *history.Op) time.Duration {
	switch start.Text("family") {
	case "F-27":
		return writeGapMax + syncsPerGap*time.Duration(start.Number("sync-ms"))*time.Millisecond
	case "F-28":
		return farWriteGapMax
	case "F-29":
		return writeGapMax
	}
	return noProgressOwed
}

// startBound is the same for the starts of tasks, which also need an agent that some master hears.
func (r *Run) startBound(start *history.Op) time.Duration {
	if writeBound(start) == noProgressOwed || len(unheardAgents(start)) == r.agents {
		return noProgressOwed
	}
	return startGapMax
}

// stall is a time without progress that has passed its bound.
type stall struct {
	stretch
	since, length int64
}

// stalls judges the times of progress, in ascending order, from the event "faults" to the event "quiet-over".
//
// A wait counts anew when a period begins or ends, and when the leader is struck. The wait that a period leaves behind
// may take as long as its bound, or recoverMax if it had none, also if the next period begins meanwhile.
func (r *Run) stalls(progress []int64, usual time.Duration, during func(*history.Op) time.Duration) []stall {
	var out []stall
	var now stretch
	var excused int64 // no wait passes its bound before then
	for _, op := range r.Ops {
		next := stretch{op.Time, op, usual}
		switch nemesis := op.Actor == "nemesis"; {
		case nemesis && op.F == "start":
			next.bound = during(op)
		case nemesis && op.F == "leader-struck":
			next.bound = now.bound
		case nemesis && op.F == "stop", op.F == "faults", op.F == "quiet-over":
		default:
			continue
		}
		if now.op != nil && now.bound != noProgressOwed {
			out = append(out, now.stalls(progress, op.Time, excused)...)
		}
		switch {
		case op.F == "quiet-over":
			return out
		case op.F == "stop" && now.bound == noProgressOwed:
			excused = later(excused, op.Time+int64(recoverMax))
		case op.F == "stop":
			excused = later(excused, op.Time+int64(now.bound))
		}
		now = next
	}
	return out
}

func (s stretch) stalls(progress []int64, until, excused int64) []stall {
	var out []stall
	for since := s.from; since < until; {
		end := until
		if i := sort.Search(len(progress), func(i int) bool { return progress[i] > since }); i < len(progress) && progress[i] < until {
			end = progress[i]
		}
		if end-since > int64(s.bound) && end > excused {
			out = append(out, stall{s, since, end - since})
		}
		since = end
	}
	return out
}

// noStall is invariant progress_is_timely: under W-12, writes are confirmed and tasks start without a long gap, also
// while disks are slow, masters are far apart or links of agents are broken.
func noStall(r *Run, at *report) {
	if r.steady.begun == nil {
		return
	}
	var writes, starts []int64
	for _, op := range r.Ops {
		if op.F == "wrote" {
			writes = append(writes, op.Time)
		}
	}
	for _, e := range r.Entries {
		if e.Start {
			starts = append(starts, e.Wall-r.wall)
		}
	}
	sort.Slice(starts, func(i, j int) bool { return starts[i] < starts[j] })
	tell := func(what string, found []stall) {
		for _, s := range found {
			at.op(s.op, "%v after this, %s for %v, and %v are allowed", time.Duration(s.since-s.from).Round(time.Millisecond), what,
				time.Duration(s.length).Round(time.Millisecond), s.bound)
		}
	}
	tell("no write was confirmed", r.stalls(writes, writeGapMax, writeBound))
	tell("no task started", r.stalls(starts, startGapMax, r.startBound))
}
