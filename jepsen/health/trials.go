// SPDX-License-Identifier: Apache-2.0

package health

import (
	"errors"
	"fmt"
	"net/http"
	"sort"
	"syscall"
	"time"
)

const (
	startMargin = 30 * time.Second  // for a task to start, beyond any predicted time
	clearLimit  = 120 * time.Second // for all alarms to clear after healing
	resolveTime = 20 * time.Second  // from the end of an outage until its alert is resolved
	failureMin  = 10 * time.Second  // long enough for a failing copy to try several machines
	lateService = "late"            // deployed just after the faults began
)

func (r *round) tried(claim, action string, err error) {
	t := Trial{At: r.now(), Claim: claim, Action: action}
	if err != nil {
		t.Failure = err.Error()
		r.log("FAILED %s: %s: %v", claim, action, err)
	} else {
		r.log("held %s: %s", claim, action)
	}
	r.note(func(record *Record) { record.Trials = append(record.Trials, t) })
}

// tryClaims asks the cluster and tries its answers. The faults remain throughout.
func (r *round) tryClaims() error {
	deployed := r.plan.Busy && len(r.plan.Faults) > 0 && r.deploy(lateService, r.plan.Agents) == nil
	moveDeadline := r.now() + r.Timers.AgentTimeout + startMargin
	asking := r.injected + r.Timers.Detect
	for len(r.plan.Faults) == 0 && r.now() < asking && sleep(r.ctx, statusInterval) {
		s := r.status()
		r.note(func(record *Record) { record.Quiet = append(record.Quiet, s) })
	}
	sleep(r.ctx, asking-r.now())

	r.faulty = r.windowFrom(r.injected)

	// These questions precede the first write, which would reveal faults to an idle cluster.
	s, upgradeIsSafe := r.status(), r.command(nil, "upgrade", "check") == 0
	if s.Health == "healthy" || s.Exit == 0 || r.command(nil, "doctor") == 0 {
		r.tried(claimHealthy, "wrote, and started a task on every agent", r.useEverything())
	}
	if deployed && r.write(r.ctx) == nil {
		r.tried(claimWorkMoves, "deployed a service under the faults", r.awaitCopies(lateService, r.plan.Agents, moveDeadline))
	}
	if err := r.tryTolerance(s, upgradeIsSafe); err != nil {
		return err
	}
	if err := r.loseQuorum(); err != nil {
		return err
	}
	if err := r.trySurvival(); err != nil {
		return err
	}
	if err := r.provokeOutage(); err != nil {
		return err
	}
	return r.tryMembership()
}

func (r *round) useEverything() error {
	agents := r.listAgents()
	if len(agents) == 0 {
		return errors.New("conclave agent ls listed no agents")
	}
	if err := r.write(r.ctx); err != nil {
		return err
	}
	var probes []string
	for _, agent := range agents {
		name := "probe-" + agent.Hostname
		if agent.Status != "active" || agent.Drained || contains(probes, name) {
			continue
		}
		if err := r.deploy(name, 1, "node.hostname=="+agent.Hostname); err != nil {
			return err
		}
		probes = append(probes, name)
	}
	var first error
	deadline := r.now() + startMargin
	for _, name := range probes {
		if first == nil {
			first = r.awaitCopies(name, 1, deadline)
		}
		// A pinned service would keep doctor from saying that its machine can die.
		if err := r.change(r.ctx, http.MethodPost, "services/"+name+"/stop", func() object { return object{} }); err != nil {
			return err
		}
	}
	return first
}

func (r *round) tryTolerance(s Status, upgradeIsSafe bool) error {
	count := s.Tolerance
	if count == 0 && upgradeIsSafe {
		count = 1
	}
	if count == 0 {
		return nil
	}
	victims := r.plan.victims(s.voters(), master(s.Leader.ID), count)
	if err := r.kill(victims...); err != nil {
		return err
	}
	action, err := fmt.Sprintf("killed %v at a tolerance of %d", victims, s.Tolerance), r.write(r.ctx)
	if s.Tolerance > 0 {
		r.tried(claimTolerance, action, err)
	}
	if upgradeIsSafe && (count == 1 || err == nil) { // an upgrade stops only one master at a time
		r.tried(claimUpgrade, action, err)
	}
	return r.revive(victims...)
}

// loss is a machine in the output of doctor --survives.
type loss struct {
	Machine  string
	AgentID  string `json:"agent_id"`
	Master   int
	Survives bool
	Outages  []struct {
		Service string
		Ms      int64
	}
}

func (p Plan) hostOfLoss(l loss) string {
	if l.AgentID == "" {
		return master(l.Master)
	}
	return p.hostOf(l.Machine)
}

// riskiest picks a machine that is said to be expendable: one that the quorum seems to need, or else one whose loss
// interrupts a service, or else any.
func (p Plan) riskiest(machines []loss) (chosen loss, found bool) {
	highest := 0
	for _, l := range machines {
		risk := 1
		if votes, _ := p.support(without(p.masters(), p.hostOfLoss(l))); votes <= p.Masters/2 {
			risk += 2
		}
		if len(l.Outages) > 0 {
			risk++
		}
		if l.Survives && risk > highest {
			chosen, highest = l, risk
		}
	}
	return chosen, highest > 0
}

func (r *round) trySurvival() error {
	var answer struct{ Machines []loss }
	r.command(&answer, "doctor", "--survives")
	machines := answer.Machines
	r.rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	chosen, found := r.plan.riskiest(machines)
	if !found {
		return nil
	}
	// The prediction does not cover a service that is down already, which may wait for the timeout of its own agent.
	predicted := map[string]time.Duration{}
	for service := range r.plan.lasting() {
		predicted[service] = 0
		if copies, _ := r.running(service); copies == 0 {
			predicted[service] = r.Timers.AgentTimeout
		}
	}
	for _, outage := range chosen.Outages {
		length := time.Duration(outage.Ms) * time.Millisecond
		if known, lasting := predicted[outage.Service]; lasting && length > known {
			predicted[outage.Service] = length
		}
	}
	victim := r.plan.hostOfLoss(chosen)
	for _, name := range r.plan.nodes() {
		if r.plan.hostOf(name) != victim {
			continue
		}
		if err := r.kill(name); err != nil {
			return err
		}
	}
	r.tried(claimSurvival, "killed the host of "+victim, r.awaitServices(predicted))
	if isMaster(victim) {
		return r.revive(victim)
	}
	return nil
}

// awaitServices commits a write, and waits for each service for its predicted time plus the margin.
func (r *round) awaitServices(predicted map[string]time.Duration) error {
	killed := r.now()
	if err := r.write(r.ctx); err != nil {
		return err
	}
	defer r.keepWriting()()
	var services []string
	for service := range predicted {
		services = append(services, service)
	}
	sort.Slice(services, func(i, j int) bool { return predicted[services[i]] < predicted[services[j]] })
	for _, service := range services {
		if err := r.awaitCopies(service, 1, killed+predicted[service]+startMargin); err != nil {
			return fmt.Errorf("%w, %v after its predicted outage of %v", err, startMargin, predicted[service])
		}
	}
	return nil
}

// provokeOutage makes a service fail until an alert has arrived or is overdue. Judge checks it like any other outage.
func (r *round) provokeOutage() error {
	if r.write(r.ctx) != nil {
		return nil
	}
	defer r.keepWriting()()
	// The alert for an earlier outage stays open for a while, and would rightly cover this one too.
	var recovered time.Duration
	r.note(func(record *Record) {
		for _, o := range record.Outages {
			if o.Service == fragile {
				recovered = o.To
			}
		}
	})
	sleep(r.ctx, recovered+resolveTime-r.now())
	if err := r.setGate(fragile, syscall.LOCK_UN); err != nil {
		return err
	}
	begun := r.now()
	sleep(r.ctx, failureMin)
	r.await(begun+alertLimit+quorumGap, pollInterval, func() (decided bool) {
		r.note(func(record *Record) {
			for _, o := range record.Outages {
				if o.Service == fragile && o.To > begun {
					_, due := record.alertDue(o)
					decided = due || record.alerted(o, o.To)
				}
			}
		})
		return decided
	})
	return r.setGate(fragile, syscall.LOCK_EX)
}

// tryMembership removes or demotes the most needed voter, until the cluster refuses or two are left. A change that
// destroys the quorum may never be confirmed, so a cluster that could write must still write after a failed command.
func (r *round) tryMembership() error {
	wrote := r.write(r.ctx) == nil
	s := r.status()
	for voters := s.voters(); len(voters) > 2; s = r.status() {
		victim := r.plan.victims(voters, master(s.Leader.ID), 1)[0]
		if r.rng.Intn(2) == 0 {
			victim = r.plan.victims(voters, without(voters, master(s.Leader.ID))[0], 1)[0]
		}
		verb := []string{"remove", "demote"}[r.rng.Intn(2)]
		if verb == "remove" {
			r.nodes[victim].ExpectEnd()
		}
		exit := r.command(nil, "members", verb, fmt.Sprint(number(victim)))
		if exit != 0 && !wrote {
			return nil
		}
		if exit == 0 && verb == "remove" {
			r.removed = append(r.removed, victim)
			if err := r.kill(victim); err != nil {
				return err
			}
		}
		err := r.write(r.ctx)
		r.tried(claimMembership, fmt.Sprintf("members %s %d exited with %d", verb, number(victim), exit), err)
		if exit != 0 || err != nil {
			if verb == "remove" && r.nodes[victim].State() == "exit status 0" {
				r.removed = append(r.removed, victim)
			}
			return nil
		}
		voters, wrote = without(voters, victim), true
	}
	return nil
}

// tryRecovery heals everything and waits for the alarms to clear. The only decision that it makes for the operator
// is to forget the former identity of an agent whose directory was emptied.
func (r *round) tryRecovery() error {
	r.log("healing")
	if err := r.heal(); err != nil {
		return err
	}
	if err := r.start(without(r.plan.nodes(), r.removed...)...); err != nil {
		return err
	}
	var s Status
	healed, forgotten := r.now(), map[string]bool{}
	cleared := r.await(healed+clearLimit, statusInterval, func() bool {
		for _, agent := range r.original {
			if r.plan.has(Emptied, agent.Hostname) && !forgotten[agent.ID] {
				forgotten[agent.ID] = r.command(nil, "agent", "forget", agent.ID) == 0
			}
		}
		s = r.status()
		return s.clean(0)
	})
	r.tryIncidents()
	r.note(func(record *Record) {
		record.Healed = &s
		if cleared {
			record.ClearMs = (s.At - healed).Milliseconds()
		}
	})
	return nil
}
