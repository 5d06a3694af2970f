// SPDX-License-Identifier: Apache-2.0

package check

import (
	"math"
	"path/filepath"
	"sort"
	"strings"
	"time"

	"conclave/jepsen/history"
)

// SteadyDir has the ledger of W-12, in which a copy's id is NAME.SLOT or NAME.INDEX.
const SteadyDir = "steady"

// brakePercent is the share of the agents beyond which their silence is taken for a fault of the masters.
const brakePercent = 55

// A loss is a time in which the masters had reason to give an agent up.
type loss struct {
	agent       string
	from, until int64 // from the end of its timeout to its return
}

type steadiness struct {
	begun, over *history.Op // nil: the run has no W-12, or did not get there
	entries     []history.Entry
	losses      []loss
}

// unheardAgents returns those that a period of F-29 kills, or cuts from all masters.
func unheardAgents(start *history.Op) []string {
	out, cuts := append([]string{}, start.Texts("killed")...), map[string]int64{}
	for _, link := range start.Texts("cut") {
		agent, _, _ := strings.Cut(link, " ")
		if cuts[agent]++; cuts[agent] == start.Number("masters") {
			out = append(out, agent)
		}
	}
	return out
}

// readSteady needs the options of the run.
func (r *Run) readSteady() (err error) {
	s := &r.steady
	var start *history.Op
	note := func(until int64) {
		unheard, from := unheardAgents(start), start.Time+int64(r.agentTimeout)
		for _, agent := range unheard {
			if from < until && 100*len(unheard) <= brakePercent*r.agents {
				s.losses = append(s.losses, loss{agent, from, until})
			}
		}
	}
	for _, op := range r.Ops {
		switch {
		case op.F == "steady":
			s.begun = op
		case op.F == "steady-over":
			s.over = op
		case op.Actor == "nemesis" && op.F == "start":
			start = op
		case op.Actor == "nemesis" && op.F == "stop" && start != nil:
			note(op.Time)
			start = nil
		}
	}
	if start != nil {
		note(math.MaxInt64 / 2)
	}
	s.entries, err = history.ReadLedgers(filepath.Join(r.Dir, SteadyDir))
	sort.SliceStable(s.entries, func(i, j int) bool { return s.entries[i].Wall < s.entries[j].Wall })
	return err
}

// lostAt tells whether the agent was lost at that time, or had returned less than recoverMax before.
func (s *steadiness) lostAt(agent string, at int64) bool {
	for _, l := range s.losses {
		if l.agent == agent && at >= l.from && at <= l.until+int64(recoverMax) {
			return true
		}
	}
	return false
}

// lostWithAgent tells whether a framework's task was still open when its agent was lost. The frameworks are not
// partition-aware, so such a task is reported lost and then killed.
func (r *Run) lostWithAgent(t *task) bool {
	end := t.terminal()
	return t.launch != nil && end != nil && r.steady.lostAt(t.launch.Text("agent"), end.op.Time)
}

// noRestartWithoutCause is invariant restart_has_a_cause: a copy of W-12 is started again or ended only if its agent was
// killed, or cut from all masters, for longer than its timeout. Even that is no cause if most agents were.
func noRestartWithoutCause(r *Run, at *report) {
	s := &r.steady
	last := map[string]string{} // the agent of its latest start
	for _, e := range s.entries {
		when := e.Wall - r.wall
		if s.over != nil && when > s.over.Time {
			break
		}
		e.File = filepath.Join(SteadyDir, e.File)
		switch before, known := last[e.Task]; {
		case e.Start && known && !s.lostAt(before, when):
			at.entry(e, "%s starts again on %s at %v, although %s was not lost", e.Task, e.Agent, time.Duration(when).Round(time.Millisecond), before)
		case !e.Start && !s.lostAt(e.Agent, when):
			at.entry(e, "%s is ended at %v, although %s was not lost", e.Task, time.Duration(when).Round(time.Millisecond), e.Agent)
		}
		if e.Start {
			last[e.Task] = e.Agent
		}
	}
}
