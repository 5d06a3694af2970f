// SPDX-License-Identifier: Apache-2.0
package nemesis

import (
	"fmt"
	"math/rand"
	"time"

	"conclave/jepsen/edn"
)

// Logs damages the logs of stopped masters. Each method describes the damage, or returns "" if the log is too short.
type Logs interface {
	// ZeroTail erases the end of the log, including at least one group that the proof of its length covers.
	ZeroTail(id int, rng *rand.Rand) (string, error)
	// Misdirect overwrites a group in each log with another block, so that no entry is damaged twice.
	Misdirect(ids []int, rng *rand.Rand) (string, error)
}

// LostWrites are the kinds of F-30.
var LostWrites = []string{"one-copy-left", "scattered", "majority", "misdirected", "zeroed-tail"}

// proofLag is longer than an entry stays without a proof.
const proofLag = 800 * time.Millisecond

// writeTime is longer than a write to the log takes.
const writeTime = 100 * time.Millisecond

// loseWrites is F-30: disks lose or misplace synced writes, and the masters must repair that from each other.
func (n *Nemesis) loseWrites(p Period) error {
	logs, ok := n.cluster.(Logs)
	if !ok {
		return fmt.Errorf("the logs of this cluster cannot be damaged")
	}
	all := n.targets(len(n.ids()), true)
	leader, quorum := all[0], len(all)/2+1
	stopped, damaged := all, all[1:]
	n.note("start", p, all, nil)
	switch p.Kind {
	case "one-copy-left": // The masters outside the quorum miss the last entries.
		if err := n.killAll(all[quorum:]); err != nil {
			return err
		}
		n.sleep(proofLag)
		stopped, damaged = all[:quorum], all[1:quorum]
	case "scattered":
		damaged = all
	case "misdirected", "zeroed-tail":
		stopped = n.choose("minority")
		damaged = stopped
	}
	if err := n.killAll(stopped); err != nil {
		return err
	}
	what, err := n.damageLogs(logs, p.Kind, damaged)
	if err != nil {
		return err
	}
	n.note("lost-writes", p, damaged, edn.Map{"what": what})
	// The old leader starts last, so the others have time to elect a leader that lacks entries.
	if err := n.startAll(all[1:]); err != nil {
		return err
	}
	n.sleep(p.Delay)
	if err := n.cluster.Start(leader); err != nil {
		return err
	}
	n.note("stop", p, all, nil)
	return nil
}

// killAll kills the first master last. If that is the leader, it has time to store what it has sent to the others, so
// it keeps a copy of every entry that they lose.
func (n *Nemesis) killAll(ids []int) error {
	for i := len(ids) - 1; i >= 0; i-- {
		if i == 0 {
			n.sleep(writeTime)
		}
		if err := n.cluster.Kill(ids[i]); err != nil {
			return err
		}
	}
	return nil
}

func (n *Nemesis) damageLogs(logs Logs, kind string, ids []int) (string, error) {
	if kind == "scattered" || kind == "misdirected" {
		return logs.Misdirect(ids, n.rng)
	}
	all := ""
	for _, id := range ids {
		what, err := logs.ZeroTail(id, n.rng)
		if err != nil {
			return "", err
		}
		all += what
	}
	return all, nil
}
