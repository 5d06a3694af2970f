// SPDX-License-Identifier: Apache-2.0

package check

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"testing"
)

// story is a run of 100 s with three masters and three agents, whose timeout is 5 s. Times are seconds. Outside the
// gaps, a write is confirmed and a task starts every half second.
type story struct {
	events           []event
	noWrites, noTask [2]float64
	copies           []string // further lines of W-12's ledger, after "start web.1" on a1
}

type event struct {
	at          float64
	actor, rest string
}

func period(from, until float64, about string) []event {
	return []event{{from, "nemesis", ":start, :value {" + about + "}"}, {until, "nemesis", ":stop, :value {}"}}
}

func failover(about string) []event {
	return append(period(10, 30, about), event{12, "nemesis", ":leader-struck, :value {}"})
}

func links(until float64, cut, killed string) []event {
	return period(10, until, fmt.Sprintf(`:family "F-29", :masters 3, :cut [%s], :killed [%s]`, cut, killed))
}

func nanos(seconds float64) int64 { return int64(seconds * 1e9) }

func startOn(agent string, at float64) string {
	return fmt.Sprintf("start web.1 0 %s 1 %d", agent, nanos(at))
}
func endOn(agent string, at float64) string {
	return fmt.Sprintf("end web.1 0 %s 1 %d TERM", agent, nanos(at))
}

// verdicts returns how often the story breaks the invariant.
func (s story) verdicts(t *testing.T, id string) int {
	events := append([]event{{0, "run", ":options, :value {:agents 3, :agent-timeout-ms 5000}"}, {0, "steady", ":steady, :value {}"},
		{0, "run", ":faults, :value {}"}, {100, "run", ":quiet-over, :value {}"}, {100, "steady", ":steady-over, :value {}"}}, s.events...)
	var ops, tasks []string
	for at := 0.5; at < 100; at += 0.5 {
		if at <= s.noWrites[0] || at >= s.noWrites[1] {
			events = append(events, event{at, "steady", ":wrote, :value {}"})
		}
		if at <= s.noTask[0] || at >= s.noTask[1] {
			tasks = append(tasks, fmt.Sprintf("start t%v 1 a1 1 %d", at, nanos(at)))
		}
	}
	sort.SliceStable(events, func(i, j int) bool { return events[i].at < events[j].at })
	for i, e := range events {
		ops = append(ops, fmt.Sprintf("{:index %d, :time %d, :process :%s, :type :info, :f %s}", i, nanos(e.at), e.actor, e.rest))
	}
	dir := t.TempDir()
	for name, lines := range map[string][]string{"history.edn": ops, "ledger/a1": tasks,
		SteadyDir + "/ledger/all": append([]string{startOn("a1", 0)}, s.copies...)} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for _, v := range run.Check() {
		if v.ID == id {
			t.Log(v.Text)
			count++
		}
	}
	return count
}

const (
	slow       = `:family "F-27", :sync-ms 250`
	far        = `:family "F-28", :round-trip-ms 300`
	crash      = `:family "F-01"`
	fromLeader = `"a1 m1" "a2 m1" "a3 m1"`
	a1Alone    = `"a1 m1" "a1 m2" "a1 m3"`
	twoAlone   = a1Alone + ` "a2 m1" "a2 m2" "a2 m3"`
	allAlone   = twoAlone + ` "a3 m1" "a3 m2" "a3 m3"`
)

type verdict struct {
	name   string
	story  story
	broken int
}

func judgeStories(t *testing.T, id string, all []verdict) {
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			if got := c.story.verdicts(t, id); got != c.broken {
				t.Errorf("%d violations, and not %d", got, c.broken)
			}
		})
	}
}

func TestTimeWithoutProgressIsJudgedByItsCondition(t *testing.T) {
	gap := func(from, until float64) [2]float64 { return [2]float64{from, until} }
	judgeStories(t, "progress_is_timely", []verdict{
		{"a failover within twelve syncs", story{events: failover(slow), noWrites: gap(11, 17)}, 0},
		{"a failover beyond twelve syncs", story{events: failover(slow), noWrites: gap(12, 17.5)}, 1},
		{"no successor until the disks are fast", story{events: failover(slow), noWrites: gap(12, 31)}, 1},
		{"a late stall on slow disks", story{events: failover(slow), noWrites: gap(20, 26)}, 1},
		{"a far failover within 5 s", story{events: failover(far), noWrites: gap(12, 17)}, 0},
		{"a far failover beyond 5 s", story{events: failover(far), noWrites: gap(12, 17.5)}, 1},
		{"a stall without any fault", story{noWrites: gap(50, 52.5)}, 1},
		{"a stall that lasts to the end", story{noWrites: gap(90, 200)}, 1},
		{"a stall long after a condition", story{events: failover(slow), noWrites: gap(40, 43)}, 1},
		{"no majority, and a timely return", story{events: period(10, 30, crash), noWrites: gap(10, 39)}, 0},
		{"no majority, and a late return", story{events: period(10, 30, crash), noWrites: gap(10, 41)}, 1},
		{"broken links stop writes", story{events: links(50, fromLeader, ""), noWrites: gap(20, 23)}, 1},
		{"tasks start again within 30 s", story{events: links(50, fromLeader, ""), noTask: gap(10, 39)}, 0},
		{"the leader places nothing", story{events: links(50, fromLeader, ""), noTask: gap(10, 50)}, 1},
		{"no agent can be reached", story{events: links(50, allAlone, ""), noTask: gap(10, 55)}, 0},
	})
}

func TestARestartNeedsAnAgentThatNobodyHeard(t *testing.T) {
	moved := []string{startOn("a2", 20), endOn("a1", 31)}
	judgeStories(t, "restart_has_a_cause", []verdict{
		{"cut from all masters", story{events: links(30, a1Alone, ""), copies: moved}, 0},
		{"killed", story{events: links(30, "", `"a1"`), copies: moved}, 0},
		{"cut from the leader", story{events: links(30, fromLeader, ""), copies: moved}, 2},
		{"heard by one master", story{events: links(30, `"a1 m1" "a1 m2"`, ""), copies: moved}, 2},
		{"another agent was lost", story{events: links(30, "", `"a3"`), copies: moved}, 2},
		{"most agents were silent", story{events: links(30, twoAlone, ""), copies: moved}, 2},
		{"shorter than the timeout", story{events: links(14, a1Alone, ""), copies: []string{startOn("a2", 16)}}, 1},
		{"before the timeout", story{events: links(30, a1Alone, ""), copies: []string{startOn("a2", 14)}}, 1},
		{"long after the return", story{events: links(30, a1Alone, ""), copies: []string{startOn("a2", 41)}}, 1},
		{"the replacement is replaced", story{events: links(30, a1Alone, ""), copies: append(moved, startOn("a3", 25))}, 1},
		{"slow masters", story{events: failover(slow), copies: moved}, 2},
		{"the end of the run", story{copies: []string{endOn("a1", 101)}}, 0},
	})
}
