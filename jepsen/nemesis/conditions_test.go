// SPDX-License-Identifier: Apache-2.0

package nemesis

import (
	"context"
	"fmt"
	"math/rand"
	"strings"
	"testing"
	"time"

	"conclave/jepsen/history"
)

// diary is a cluster that writes down what is done to it. Master 2 leads.
type diary struct {
	fake
	lines []string
	lag   int64 // of master 3; it shrinks with each question
}

func (d *diary) add(words ...any) error {
	d.lines = append(d.lines, strings.TrimSpace(fmt.Sprintln(words...)))
	return nil
}

func (d *diary) SlowSyncs(ids []int, each time.Duration) error { return d.add("syncs", len(ids), each) }
func (d *diary) Separate(trip time.Duration, _ float64) error  { return d.add("apart", trip) }
func (d *diary) Kill(id int) error                             { return d.add("kill", id) }
func (d *diary) Start(id int) error                            { return d.add("start", id) }
func (d *diary) Pause(id int) error                            { return d.add("pause", id) }
func (d *diary) Resume(id int) error                           { return d.add("resume", id) }
func (d *diary) AgentCount() int                               { return 3 }
func (d *diary) CutLinks(links []Link) error                   { return d.add("cut", len(links)) }
func (d *diary) KillAgent(int) error                           { return d.add("kill agent") }
func (d *diary) StartAgent(int) error                          { return d.add("start agent") }

func (d *diary) Applied(id int) int64 {
	if id != 3 || d.lag == 0 {
		return 100
	}
	d.lag--
	_ = d.add("behind")
	return 99
}

func TestAConditionBeginsWhenAllMastersHaveCaughtUp(t *testing.T) {
	recorder, err := history.NewRecorder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer recorder.Close()
	d := &diary{lag: 2}
	plan := []Period{{Family: "F-28", Kind: "alive", Slowness: time.Second}}
	if err := New(d, recorder, rand.New(rand.NewSource(1))).Run(context.Background(), plan); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(d.lines, ", "); got != "behind, behind, apart 1s, apart 0s" {
		t.Error(got)
	}
}

func TestTheLeaderIsStruckUnderTheConditionAndAllIsUndone(t *testing.T) {
	recorder, err := history.NewRecorder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer recorder.Close()
	for fault, want := range map[string]string{
		"F-27/kill":              "syncs 3 1s, kill 2, syncs 3 0s, start 2",
		"F-27/freeze":            "syncs 3 1s, pause 2, syncs 3 0s, resume 2",
		"F-27/two":               "syncs 2 1s, syncs 2 0s",
		"F-28/kill":              "apart 1s, kill 2, apart 0s, start 2",
		"F-28/alive":             "apart 1s, apart 0s",
		"F-29/one-from-leader":   "cut 1, cut 0, start agent",
		"F-29/one-from-follower": "cut 1, cut 0, start agent",
		"F-29/one-from-most":     "cut 2, cut 0, start agent",
		"F-29/each-from-one":     "cut 3, cut 0, start agent",
		"F-29/all-from-all":      "cut 9, cut 0, start agent",
		"F-29/one-killed":        "cut 0, kill agent, cut 0, start agent",
	} {
		d := &diary{}
		family, kind := splitName(fault)
		plan := []Period{{Family: family, Kind: kind, Slowness: time.Second}}
		if err := New(d, recorder, rand.New(rand.NewSource(1))).Run(context.Background(), plan); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(d.lines, ", "); got != want || !Known(fault) {
			t.Errorf("%s: %s", fault, got)
		}
	}
}

func TestTheKindsOfLinksBreakThoseThatTheyName(t *testing.T) {
	for kind, want := range map[string]string{
		"one-from-leader": "[{3 2}]",
		"one-from-most":   "[{3 2} {3 3}]",
		"one-from-all":    "[{3 1} {3 2} {3 3}]",
		"all-from-leader": "[{1 2} {2 2} {3 2}]",
		"each-from-one":   "[{1 2} {2 3} {3 1}]",
	} {
		if got := fmt.Sprint(brokenLinks(kind, 3, []int{1, 2, 3}, 3, 2, 1)); got != want {
			t.Errorf("%s: %s", kind, got)
		}
	}
}

func TestEvenAShortRunHasPeriodsThatOutlastTheBounds(t *testing.T) {
	for seed := int64(0); seed < 50; seed++ {
		plan := Plan(rand.New(rand.NewSource(seed)), []string{"F-27", "F-28", "F-29"}, 40*time.Second)
		if len(plan) < 3 || plan[0].Length-plan[0].Delay <= 3200*time.Millisecond ||
			plan[1].Length-plan[1].Delay <= 5*time.Second || plan[2].Length <= 5*time.Second+AgentTimeout {
			t.Fatalf("seed %d: %+v", seed, plan)
		}
	}
}
