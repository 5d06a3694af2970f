// SPDX-License-Identifier: Apache-2.0

package nemesis

import (
	"errors"
	"fmt"
	"time"

	"conclave/jepsen/edn"
)

// Conditions is what the nemesis may do to the speed of the masters. A duration of 0 ends the condition.
type Conditions interface {
	SlowSyncs(ids []int, each time.Duration) error
	Separate(roundTrip time.Duration, loss float64) error
	Applied(id int) int64 // 0: that master does not answer
}

const (
	distanceLoss = 0.01
	settling     = 2 * time.Second // of a condition, before the leader is struck
	beyondBound  = 2 * time.Second // for which the leader stays away after a successor was due
	catchUpLimit = 30 * time.Second
)

// syncsPlan and distancePlan make a period long enough for a missing successor to show. The bounds themselves are the
// checker's.
func syncsPlan(p *Period, turn int) {
	p.Slowness = []time.Duration{100, 250, 30, 1000}[turn%4] * time.Millisecond
	if p.Kind == "two" {
		p.Slowness = 500 * time.Millisecond
	}
	conditionPlan(p, 2*time.Second+12*p.Slowness)
}

func distancePlan(p *Period, turn int) {
	p.Slowness = []time.Duration{300, 160}[turn%2] * time.Millisecond
	conditionPlan(p, 5*time.Second)
}

func conditionPlan(p *Period, failover time.Duration) {
	p.Delay = settling
	p.lastAtLeast(settling + failover + beyondBound)
}

// slowDisks is F-27: each sync of all masters is slow, or of the leader and one follower.
func (n *Nemesis) slowDisks(p Period) error {
	targets := n.ids()
	if p.Kind == "two" {
		targets = n.targets(2, true)
	}
	return n.under(p, targets, edn.Map{"sync-ms": p.Slowness.Milliseconds()}, func(c Conditions, each time.Duration) error {
		return c.SlowSyncs(targets, each)
	})
}

// distance is F-28: the masters are far from each other, and lose some packets.
func (n *Nemesis) distance(p Period) error {
	return n.under(p, n.ids(), edn.Map{"round-trip-ms": p.Slowness.Milliseconds()}, func(c Conditions, roundTrip time.Duration) error {
		return c.Separate(roundTrip, distanceLoss)
	})
}

// awaitCatchUp waits until every master has what the leader has now. The bounds are those of one fault, so the master
// that the last period has struck must be back first.
func (n *Nemesis) awaitCatchUp(cluster Conditions) error {
	wanted, deadline := cluster.Applied(n.leader()), time.Now().Add(catchUpLimit)
	for _, id := range n.ids() {
		for cluster.Applied(id) < wanted && n.sleep(20*time.Millisecond) {
			if time.Now().After(deadline) {
				return fmt.Errorf("m%d has not caught up within %v", id, catchUpLimit)
			}
		}
	}
	return nil
}

// under holds a condition for the whole period. Depending on the kind, the leader is killed or frozen in it, and returns
// only after the condition has ended.
func (n *Nemesis) under(p Period, targets []int, about edn.Map, set func(Conditions, time.Duration) error) error {
	cluster, ok := n.cluster.(Conditions)
	if !ok {
		return errors.New("masters cannot be slowed down here")
	}
	strike, undo := n.cluster.Kill, n.cluster.Start
	if p.Kind == "freeze" {
		strike, undo = n.cluster.Pause, n.cluster.Resume
	}
	if err := n.awaitCatchUp(cluster); err != nil {
		return err
	}
	n.note("start", p, targets, about)
	if err := set(cluster, p.Slowness); err != nil {
		return err
	}
	n.sleep(p.Delay)
	leader := 0
	if p.Kind == "kill" || p.Kind == "freeze" {
		leader = n.leader()
		n.note("leader-struck", p, []int{leader}, nil)
		if err := strike(leader); err != nil {
			return err
		}
	}
	n.sleep(p.Length - p.Delay)
	if err := set(cluster, 0); err != nil {
		return err
	}
	if leader != 0 {
		if err := undo(leader); err != nil {
			return err
		}
	}
	n.note("stop", p, targets, nil)
	return nil
}
