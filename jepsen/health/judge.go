// SPDX-License-Identifier: Apache-2.0

package health

import (
	"fmt"
	"strings"
	"time"

	"conclave/jepsen/check"
)

// The claims that a round tests. A violation has the name of its claim.
const (
	claimHealthy    = "healthy_works"
	claimTolerance  = "tolerance_holds"
	claimUpgrade    = "upgrade_is_safe"
	claimSurvival   = "machine_can_die"
	claimMembership = "change_keeps_quorum"
	claimAlert      = "outage_is_alerted"
	claimIncidents  = "incidents_name_faults"
	claimQuorumLoss = "incidents_name_quorum_loss"
	claimWorkMoves  = "work_moves"
	claimQuiet      = "no_false_alarm"
	claimClears     = "alarms_clear"
	claimRuns       = "nothing_ends_by_itself"
)

const (
	alertLimit   = 60 * time.Second       // an outage of this length needs a webhook message
	quorumGap    = 15 * time.Second       // a quorum exists while commits are at most this far apart
	diskSlowFrom = 500 * time.Millisecond // the documented threshold of DISK_SLOW
)

// Record is what a round observed. Times count from the start of the round.
type Record struct {
	Plan     Plan
	Trials   []Trial
	Quiet    []Status // taken while nothing was faulty or killed
	Healed   *Status  // the last one after healing
	ClearMs  int64    // from healing until the cluster was healthy, or -1
	Commits  []time.Duration
	Outages  []Outage
	Messages []Message
}

// Trial is one attempt to rely on a claim.
type Trial struct {
	At      time.Duration
	Claim   string
	Action  string
	Failure string // empty if the claim held
}

// Status is the output of conclave status. Health is empty if no master answered.
type Status struct {
	At        time.Duration
	Exit      int
	Health    string
	Tolerance int
	Leader    struct{ ID int }
	Members   []Member
	Alarms    []Alarm
}

// Member is a master in a Status.
type Member struct {
	ID   int
	Role string
}

// Alarm is an alarm in a Status.
type Alarm struct{ Code, Text string }

// Outage is a period in which no process of a service existed.
type Outage struct {
	Service  string
	Agents   []string // where it ran last
	From, To time.Duration
}

// Message is a request that the webhook received.
type Message struct {
	At                        time.Duration
	Event, Kind, Name, Reason string
}

func (s Status) String() string {
	parts := []string{fmt.Sprintf("%q, exit %d, tolerance %d, leader %d", s.Health, s.Exit, s.Tolerance, s.Leader.ID)}
	for _, alarm := range s.Alarms {
		parts = append(parts, alarm.Code+": "+alarm.Text)
	}
	return strings.Join(parts, "; ")
}

func (s Status) voters() []string {
	var voters []string
	for _, member := range s.Members {
		if member.Role == "voter" {
			voters = append(voters, master(member.ID))
		}
	}
	return voters
}

// clean reports whether this is the status of a cluster without faults whose syncs take the given time.
func (s Status) clean(sync time.Duration) bool {
	for _, alarm := range s.Alarms {
		if alarm.Code != "DISK_SLOW" || sync < diskSlowFrom {
			return false
		}
	}
	if len(s.Alarms) == 0 && (s.Health != "healthy" || s.Exit != 0) {
		return false
	}
	return s.Tolerance == (len(s.voters())-1)/2
}

// alertDue returns when the outage had lasted for alertLimit with a quorum. It returns false if it never did.
func (r *Record) alertDue(o Outage) (time.Duration, bool) {
	since, last := o.From, o.From
	for _, at := range r.Commits {
		if at < o.From || at > o.To {
			continue
		}
		if at-last > quorumGap {
			since = at
		}
		if at-since >= alertLimit {
			return at, true
		}
		last = at
	}
	return 0, false
}

// alerted reports whether an alert for the outage was open at the given time. That is an alert about the service that
// was sent during the outage, or one about a machine on which the service ran.
func (r *Record) alerted(o Outage, at time.Duration) bool {
	open := map[string]bool{}
	for _, m := range r.Messages {
		ofService := m.Kind == "service" && m.Name == o.Service && m.At >= o.From
		ofMachine := m.Kind == "machine" && contains(o.Agents, m.Name)
		switch {
		case m.At > at || !ofService && !ofMachine:
		case m.Event == "ended":
			delete(open, m.Name)
		case m.Event == "began":
			open[m.Name] = true
		}
	}
	return len(open) > 0
}

// Judge returns the violations in a record, and how often each claim was tested.
func Judge(r *Record) (violations []check.Violation, tried map[string]int) {
	tried = map[string]int{}
	expect := func(held bool, claim string, at time.Duration, format string, args ...any) bool {
		tried[claim]++
		if !held {
			text := fmt.Sprintf("at %.0f s: ", at.Seconds()) + fmt.Sprintf(format, args...)
			violations = append(violations, check.Violation{ID: claim, File: journalName, Text: text, Time: int64(at)})
		}
		return held
	}
	for _, t := range r.Trials {
		expect(t.Failure == "", t.Claim, t.At, "%s: %s", t.Action, t.Failure)
	}
	for _, s := range r.Quiet {
		if !expect(s.clean(r.Plan.Sync), claimQuiet, s.At, "without a fault, the status is %v", s) {
			break
		}
	}
	for _, o := range r.Outages {
		if due, ok := r.alertDue(o); ok {
			expect(r.alerted(o, due), claimAlert, due, "service %s has been down since %.0f s without an alert",
				o.Service, o.From.Seconds())
		} else if r.alerted(o, o.To) {
			tried[claimAlert]++
		}
	}
	if s := r.Healed; s != nil {
		expect(s.clean(0), claimClears, s.At, "after healing, the status is still %v", *s)
	}
	return violations, tried
}
