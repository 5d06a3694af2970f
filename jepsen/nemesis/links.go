// SPDX-License-Identifier: Apache-2.0

package nemesis

import (
	"errors"
	"fmt"
	"time"

	"conclave/jepsen/edn"
)

// Link joins an agent and a master. Both are numbered from 1.
type Link struct{ Agent, Master int }

// Links is what the nemesis may do between agents and masters.
type Links interface {
	AgentCount() int
	CutLinks(links []Link) error // both directions; replaces all cuts of agents
	KillAgent(id int) error
	StartAgent(id int) error
}

// A link is given up after 5 s of silence, and its agent 5 s later (AgentTimeout). The rest is for a restart to show.
const (
	AgentTimeout = 5 * time.Second
	linksLength  = 5*time.Second + AgentTimeout + 4*time.Second
	// A leader that is cut from all agents may take 30 s until tasks start again.
	leaderCutLength = 35 * time.Second
)

func linksPlan(p *Period, _ int) {
	if p.lastAtLeast(linksLength); p.Kind == "all-from-leader" {
		p.lastAtLeast(leaderCutLength)
	}
}

// brokenLinks returns the links that a kind breaks, if `one` is the agent and `follower` the master that it may need.
func brokenLinks(kind string, agents int, masters []int, one, leader, follower int) []Link {
	var out []Link
	for agent := 1; agent <= agents; agent++ {
		for _, master := range masters {
			if map[string]bool{
				"one-from-leader":   agent == one && master == leader,
				"one-from-follower": agent == one && master == follower,
				"one-from-most":     agent == one && master != follower,
				"one-from-all":      agent == one,
				"all-from-leader":   master == leader,
				"all-from-all":      true,
				"each-from-one":     master == masters[(agent+one)%len(masters)],
			}[kind] {
				out = append(out, Link{agent, master})
			}
		}
	}
	return out
}

// links is F-29: links between agents and masters are broken, while the masters reach each other. The kind one-killed
// breaks none, and kills the agent instead.
func (n *Nemesis) links(p Period) error {
	cluster, ok := n.cluster.(Links)
	if !ok {
		return errors.New("links of agents cannot be cut here")
	}
	pair, one := n.targets(2, true), 1+n.rng.Intn(cluster.AgentCount())
	broken := brokenLinks(p.Kind, cluster.AgentCount(), n.ids(), one, pair[0], pair[1])
	cut, killed := []string{}, []string{}
	for _, link := range broken {
		cut = append(cut, fmt.Sprintf("a%d m%d", link.Agent, link.Master))
	}
	if p.Kind == "one-killed" {
		killed = append(killed, fmt.Sprintf("a%d", one))
	}
	n.note("start", p, pair[:1], edn.Map{"cut": cut, "killed": killed, "masters": len(n.ids())})
	err := cluster.CutLinks(broken)
	if err == nil && len(killed) > 0 {
		err = cluster.KillAgent(one)
	}
	if err != nil {
		return err
	}
	n.sleep(p.Length)
	if err := cluster.CutLinks(nil); err != nil {
		return err
	}
	if err := cluster.StartAgent(one); err != nil {
		return err
	}
	n.note("stop", p, pair[:1], nil)
	return nil
}
