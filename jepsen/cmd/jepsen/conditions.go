// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"time"

	"conclave/jepsen/host"
	"conclave/jepsen/nemesis"
)

// Slow disks, distance and broken links (nemesis.Conditions and nemesis.Links).

// has tells whether the run has faults of this family.
func (o *options) has(family string) bool {
	for _, f := range o.faults {
		if nemesis.FamilyOf(f) == family {
			return true
		}
	}
	return false
}

// hasConditions tells whether the run has faults that only W-12 can judge.
func (o *options) hasConditions() bool { return o.has("F-27") || o.has("F-28") || o.has("F-29") }

// steadyConflict says why W-12 or its faults do not go with the rest of the options; "" if they do.
func (o *options) steadyConflict() string {
	steady := false
	for _, w := range o.workloads {
		steady = steady || w == "W-12"
	}
	switch {
	case o.hasConditions() && !steady:
		return "F-27, F-28 and F-29 are judged by W-12: add it to --workload"
	case steady && (o.has("F-18") || o.has("F-26")):
		return "W-12 does not go with F-18 or F-26, which replace its masters and end its copies"
	case o.has("F-29") && o.agents < 3:
		return "F-29 wants at least 3 agents, so that one of them is a minority"
	}
	return ""
}

func (c *cluster) SlowSyncs(ids []int, each time.Duration) error {
	for _, id := range ids {
		if err := c.slow.Set(c.masters[id-1].Name, each); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) Separate(roundTrip time.Duration, loss float64) (err error) {
	if c.distance != nil {
		c.distance.Close()
		c.distance = nil
	}
	if roundTrip == 0 {
		return nil
	}
	var names []string
	for _, id := range c.Members() {
		names = append(names, c.masters[id-1].Host)
	}
	c.distance, err = c.site.Separate(names, roundTrip, loss, c.recorder.Now())
	return err
}

func (c *cluster) Applied(id int) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.seen[id]; time.Since(s.at) < time.Second {
		return s.Applied
	}
	return 0
}

func (c *cluster) AgentCount() int { return len(c.agents) }

func (c *cluster) CutLinks(links []nemesis.Link) error {
	c.cutAgents = nil
	for _, link := range links {
		agent, master := c.agents[link.Agent-1].Host, fmt.Sprintf("m%d", link.Master)
		c.cutAgents = append(c.cutAgents, host.Pair{From: agent, To: master}, host.Pair{From: master, To: agent})
	}
	return c.site.Cut(append(append([]host.Pair{}, c.cutMasters...), c.cutAgents...))
}
