// SPDX-License-Identifier: Apache-2.0

package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	blackoutLength = 25 * time.Second // longer than a working agent can be silent without a leader
	precision      = 7 * time.Second  // of a recorded time; a leader needs 5 s to notice that it has lost its quorum
	visibleOutage  = 4 * time.Second  // a shorter one may fall between two pings
)

// Entry is an entry in the output of conclave incidents.
type Entry struct {
	Kind, Name, Cause, Text, Machine string
	Master                           int
	Begun                            int64 `json:"begun_wall_ms"`
	Duration                         int64 `json:"duration_ms"`
}

// Incident is a row in the output of conclave incidents.
type Incident struct{ Timeline []Entry }

// window is a period in Unix milliseconds.
type window struct{ from, to int64 }

func (r *round) windowFrom(start time.Duration) window {
	return window{r.begun.Add(start).UnixMilli(), time.Now().UnixMilli()}
}

func (w window) has(e Entry) bool { return e.Begun < w.to && e.Begun+e.Duration > w.from }

// blackout is a loss of quorum on top of the plan's faults. Its victims are back before any leader can miss them.
type blackout struct {
	window
	victims  []string
	services []string // whose only copy ran on a victim
	observed bool     // a master without a fault has survived; a killed agent leaves no other trace
}

// loseQuorum kills a majority of the masters and a healthy agent, and restarts them together.
func (r *round) loseQuorum() error {
	if r.write(r.ctx) != nil {
		return nil
	}
	b := &blackout{}
	masters, agents := r.plan.masters(), r.plan.agents()
	for _, f := range r.plan.Faults {
		agents = slices.DeleteFunc(agents, func(a string) bool { return r.plan.hostOf(a) == r.plan.hostOf(f.Node) })
		if f.Kind == Frozen || f.Kind == Emptied {
			masters = without(masters, f.Node) // A restart would change the fault.
		}
	}
	r.rng.Shuffle(len(masters), func(i, j int) { masters[i], masters[j] = masters[j], masters[i] })
	// The alert for this outage would still be open when provokeOutage expects a new one.
	_, ofFragile := r.running(fragile)
	agents = without(agents, ofFragile...)
	agent := agents[r.rng.Intn(len(agents))]
	b.victims = append(masters[:len(masters)-(r.plan.Masters-1)/2], agent)
	b.observed = slices.ContainsFunc(without(r.plan.masters(), b.victims...), func(m string) bool { return !r.plan.isSuspect(m) })
	for service := range r.plan.lasting() {
		if _, on := r.running(service); len(on) == 1 && on[0] == agent {
			b.services = append(b.services, service)
		}
	}
	begun := r.now()
	if err := r.kill(b.victims...); err != nil {
		return err
	}
	sleep(r.ctx, blackoutLength)
	b.window, r.blackout = r.windowFrom(begun), b
	return r.revive(b.victims...)
}

// tryIncidents compares the history with the faults. Releases before 0.5.0 have none.
func (r *round) tryIncidents() {
	var incidents []Incident
	if r.command(&incidents, "incidents", "--limit", "1000") != 0 {
		return
	}
	var lost []string
	r.note(func(record *Record) {
		lost = r.plan.servicesLost(record.Outages, r.injected, r.injected+r.Timers.Detect)
	})
	r.tried(claimIncidents, "listed the incidents of the faults", r.plan.judgeFaults(incidents, r.faulty, lost))
	if b := r.blackout; b != nil {
		r.tried(claimQuorumLoss, fmt.Sprintf("killed %v for %v", b.victims, blackoutLength), r.plan.judgeBlackout(incidents, b))
	}
}

// servicesLost returns the services that had no process for long in that period, after running on a faulty agent.
func (p Plan) servicesLost(outages []Outage, from, to time.Duration) (services []string) {
	for _, o := range outages {
		onFaulty := slices.ContainsFunc(p.Faults, func(f Fault) bool { return contains(o.Agents, f.Node) })
		if onFaulty && o.From >= from && o.From < to && o.To-o.From >= 2*precision {
			services = append(services, o.Service)
		}
	}
	return services
}

// names reports whether the entry records a failure of the node, or an alarm about it.
func (e Entry) names(node string) bool {
	switch {
	case !isMaster(node):
		return e.Machine == node && (e.Kind == "machine" || e.Kind == "alarm" && e.Master == 0)
	case e.Cause == "MASTER_LINK_BROKEN":
		return strings.Contains(e.Text, fmt.Sprintf("master %d ", number(node)))
	}
	return e.Master == number(node) && (e.Kind == "master" || e.Kind == "alarm")
}

// suspects returns the nodes that may be named for a fault. A network fault affects a whole host, and nobody can tell
// which end of a broken link is at fault.
func (p Plan) suspects(f Fault) []string {
	if !f.In && !f.Out {
		return []string{f.Node}
	}
	return slices.DeleteFunc(p.nodes(), func(node string) bool {
		return p.hostOf(node) != p.hostOf(f.Node) && p.hostOf(node) != f.Peer
	})
}

func (p Plan) isSuspect(node string) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return contains(p.suspects(f), node) })
}

// mayHaveNoEffect reports whether the cluster may work as if the fault were not there. An agent needs only its link to
// the leader, which is no longer m1 if a master's host has a fault too.
func (p Plan) mayHaveNoEffect(f Fault) bool {
	if f.Kind == Periodic {
		return f.Down < visibleOutage
	}
	onMaster := func(other Fault) bool { return other != f && isMaster(p.hostOf(other.Node)) }
	return !isMaster(f.Node) && f.Peer != "" && slices.ContainsFunc(p.Faults, onMaster)
}

// falseBlame returns an error if the entry records the failure of a healthy node, or blames a service's on one.
func (p Plan) falseBlame(e Entry, victims []string) error {
	if e.Kind != "machine" && e.Kind != "master" && (e.Kind != "service" || e.Machine == "") {
		return nil
	}
	for _, f := range p.Faults {
		victims = slices.Concat(victims, p.suspects(f))
		// Without a quorum, a master with a faulty network cannot be told from those that it does not reach.
		observer := fmt.Sprintf("as seen from master %d", number(p.hostOf(f.Node)))
		if (f.In || f.Out) && isMaster(p.hostOf(f.Node)) && e.Kind == "master" && strings.HasSuffix(e.Text, observer) {
			return nil
		}
	}
	if slices.ContainsFunc(victims, func(node string) bool { return e.names(node) || e.Kind == "service" && e.Machine == node }) {
		return nil
	}
	return fmt.Errorf("%s %s is blamed without a fault: %s", e.Kind, e.Name, e.Text)
}

func unnamed(entries []Entry, nodes ...string) error {
	for _, node := range nodes {
		if slices.ContainsFunc(entries, func(e Entry) bool { return e.names(node) }) {
			return nil
		}
	}
	return fmt.Errorf("no entry names %s", strings.Join(nodes, " or "))
}

func unlisted(entries []Entry, services []string) (errs []error) {
	for _, service := range services {
		if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Kind == "service" && e.Name == service }) {
			errs = append(errs, fmt.Errorf("no entry names service %s", service))
		}
	}
	return errs
}

// judgeFaults checks the entries of the time in which only the plan's faults were present.
func (p Plan) judgeFaults(incidents []Incident, w window, lostServices []string) error {
	var entries []Entry
	var errs []error
	for _, incident := range incidents {
		for _, e := range incident.Timeline {
			if w.has(e) {
				entries = append(entries, e)
			}
			if (window{w.from, w.to - precision.Milliseconds()}).has(e) {
				errs = append(errs, p.falseBlame(e, nil))
			}
		}
	}
	for _, f := range p.Faults {
		if !p.mayHaveNoEffect(f) {
			errs = append(errs, unnamed(entries, p.suspects(f)...))
		}
	}
	return errors.Join(append(errs, unlisted(entries, lostServices)...)...)
}

// judgeBlackout checks the incident of the quorum loss. A master with a fault may have an older incident of its own.
func (p Plan) judgeBlackout(incidents []Incident, b *blackout) error {
	inner := window{b.from + precision.Milliseconds(), b.to - precision.Milliseconds()}
	var own, all []Entry
	var errs []error
	for _, incident := range incidents {
		entries := slices.DeleteFunc(slices.Clone(incident.Timeline), func(e Entry) bool { return !inner.has(e) })
		if slices.ContainsFunc(entries, func(e Entry) bool { return e.Kind == "quorum" }) {
			own = append(own, entries...)
		}
		all = append(all, entries...)
	}
	if len(own) == 0 {
		return errors.New("no entry records the loss of quorum")
	}
	for _, e := range all {
		errs = append(errs, p.falseBlame(e, b.victims))
	}
	for _, victim := range b.victims {
		if p.isSuspect(victim) {
			errs = append(errs, unnamed(all, victim))
		} else if isMaster(victim) || b.observed {
			errs = append(errs, unnamed(own, victim))
		}
	}
	if b.observed {
		errs = append(errs, unlisted(own, b.services)...)
	}
	return errors.Join(errs...)
}
