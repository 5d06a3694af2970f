// SPDX-License-Identifier: Apache-2.0
package check

import (
	"fmt"
	"sort"
	"strings"

	"conclave/jepsen/history"
)

// keeping is what the stateful framework (W-10) has asked for and was told.
type keeping struct {
	asked    map[string]*history.Op // operations and writes, by id
	finished map[string]bool
	last     *history.Op // the last reading; nil: there is none
	quiet    int         // index of the healing
}

func (r *Run) keeping() *keeping {
	k := &keeping{asked: map[string]*history.Op{}, finished: map[string]bool{}}
	for _, op := range r.Ops {
		switch {
		case op.F == "quiet":
			k.quiet = op.Index
		case op.Actor != "keeper":
		case op.F == "operation" || op.F == "write":
			k.asked[op.Text("id")] = op
		case strings.HasSuffix(op.Text("state"), "_FINISHED"):
			k.finished[op.Text("id")] = true
		case op.Value["last"] == true:
			k.last = op
		}
	}
	return k
}

// reservationsAddUp is invariant stock_is_total: in the end each active agent has reserved just what was told to be done.
func reservationsAddUp(r *Run, at *report) {
	k := r.keeping()
	if k.last == nil {
		if len(k.asked) > 0 {
			r.undecided = "the stateful framework made no last reading"
		}
		return
	}
	sums := map[string]int64{}
	for id := range k.finished {
		op := k.asked[id]
		mb := k.last.Number("mark-mb")
		if op.Text("mark") == "home" {
			mb = k.last.Number("home-mb")
		}
		sums[op.Text("agent")+" "+op.Text("mark")] += mb * map[string]int64{"RESERVE": 1, "UNRESERVE": -1}[op.Text("type")]
	}
	var wanted []string
	for key, mb := range sums {
		if mb != 0 {
			wanted = append(wanted, fmt.Sprintf("%s %d", key, mb))
		}
	}
	sort.Strings(wanted)
	differ := func(these, those []string, format string) {
		for _, one := range these {
			if !contains(those, one) && contains(k.last.Texts("agents"), strings.Fields(one)[0]) {
				at.op(k.last, format, one)
			}
		}
	}
	differ(wanted, k.last.Texts("found"), "the reservation (agent, mark, MB) %s was told to be made, and is not there")
	differ(k.last.Texts("found"), wanted, "the reservation (agent, mark, MB) %s is there, and was not told to be made so")
}

// limitIsKept is invariant limit_is_never_passed: the role never has more reserved than its limit.
func limitIsKept(r *Run, at *report) {
	for _, op := range r.Ops {
		if op.Actor == "keeper" && op.F == "reserved" && op.Number("mem") > op.Number("limit") {
			at.op(op, "%d MB are reserved for a role whose limit is %d", op.Number("mem"), op.Number("limit"))
			return
		}
	}
}

// rowsAreKept is invariant data_stays: no task finds fewer rows in its volume than were written, and after healing one has looked
// at each volume whose agent is active.
func rowsAreKept(r *Run, at *report) {
	k := r.keeping()
	for _, op := range r.Ops {
		if op.Actor == "keeper" && op.F == "written" && strings.HasSuffix(op.Text("message"), "status 7") {
			at.op(op, "task %s finds that rows of its volume are lost", op.Text("id"))
		}
	}
	if k.last == nil {
		return
	}
	kept := 0
	for _, agent := range k.last.Texts("agents") {
		written, looked := false, false
		for id := range k.finished {
			if op := k.asked[id]; op.F == "write" && op.Text("agent") == agent {
				written, looked = true, looked || op.Index > k.quiet
			}
		}
		if written && !looked {
			at.op(k.last, "no task has read the volume of agent %s since healing", agent)
		}
		if written {
			kept++
		}
	}
	if kept == 0 {
		r.undecided = "the stateful framework has written no row on an agent that is still active"
	}
}
