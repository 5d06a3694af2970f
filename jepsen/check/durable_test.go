// SPDX-License-Identifier: Apache-2.0
package check

import (
	"testing"

	"conclave/jepsen/edn"
	"conclave/jepsen/history"
	"conclave/jepsen/raftlog"
)

func TestOnlyTheKillOfAnEndedTaskNeedsNoEntry(t *testing.T) {
	toldAt := func(state string, time int64) *task {
		return &task{told: []told{{op: &history.Op{Time: time}, state: state}}}
	}
	for name, c := range map[string]struct {
		task       *task
		violations int
	}{
		"ended before": {&task{ends: []history.Entry{{Wall: 9}}}, 0},
		"ended after":  {&task{ends: []history.Entry{{Wall: 11}}}, 1},
		"told before":  {toldAt("TASK_FAILED", 9), 0},
		"told after":   {toldAt("TASK_FAILED", 11), 1},
		"only lost":    {toldAt("TASK_LOST", 9), 1},
		"running":      {toldAt("TASK_RUNNING", 9), 1},
	} {
		kill := &history.Op{F: "kill", Type: history.OK, Time: 10, Value: edn.Map{"task": "t"}}
		run := &Run{Ops: []*history.Op{kill}, Dumps: []*raftlog.Dump{{First: 1}}, tasks: map[string]*task{"t": c.task}}
		at := &report{}
		if durable(run, at); len(at.out) != c.violations {
			t.Errorf("%s: %v", name, at.out)
		}
	}
}
