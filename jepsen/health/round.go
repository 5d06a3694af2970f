// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"conclave/jepsen/host"
	"conclave/jepsen/mesos"
)

const (
	journalName    = "journal.log"
	pollInterval   = 500 * time.Millisecond
	statusInterval = 2 * time.Second
	setUpLimit     = 60 * time.Second
)

// Timers are the times that differ between short rounds and rounds with the default settings.
type Timers struct {
	AgentTimeout time.Duration // agent_timeout_ms
	Detect       time.Duration // from the fault to the first question
	Settle       time.Duration // from the restart of a killed master to the next question
}

// The two sets of timers. With DefaultTimers, the masters get no flag that changes a timer.
var (
	DefaultTimers = Timers{AgentTimeout: 75 * time.Second, Detect: 60 * time.Second, Settle: 60 * time.Second}
	ShortTimers   = Timers{AgentTimeout: 15 * time.Second, Detect: 40 * time.Second, Settle: 25 * time.Second}
)

// Config is what a round needs besides its plan. Paths are absolute.
type Config struct {
	Bin, Dir  string
	Timers    Timers
	ClusterID string
	AgentPort int
	MasterTLS func(id int) (flags []string, err error)
	AgentTLS  func(name string) (flags []string, err error)
}

type round struct {
	Config
	plan       Plan
	rng        *rand.Rand
	ctx        context.Context
	cancel     func()
	failure    chan error // the first error of the checker itself
	background sync.WaitGroup
	begun      time.Time
	journal    *os.File

	site   *host.Site
	slow   *host.SlowDisks
	client *mesos.Client
	nodes  map[string]*node
	gates  map[string]*os.File // by service

	original []agentRow // the agents before the faults
	removed  []string   // masters that are no longer members
	injected time.Duration
	repairs  []func() error
	faulty   window    // in which only the plan's faults were present
	blackout *blackout // nil if the round has not lost its quorum on purpose

	locksMu  sync.Mutex
	cutsMu   sync.Mutex
	cuts     map[Fault]bool
	recordMu sync.Mutex
	record   Record
}

// Play runs one round on a new cluster. After an error, the record has what was observed until then.
func Play(ctx context.Context, config Config, plan Plan) (*Record, error) {
	r := &round{Config: config, plan: plan, rng: rand.New(rand.NewSource(plan.Seed)), failure: make(chan error, 1),
		begun: time.Now(), nodes: map[string]*node{}, gates: map[string]*os.File{}, cuts: map[Fault]bool{},
		record: Record{Plan: plan, ClearMs: -1}}
	r.ctx, r.cancel = context.WithCancel(ctx)
	defer r.cancel()
	r.abort(r.play())
	return &r.record, <-r.failure
}

func (r *round) play() (err error) {
	for _, dir := range []string{"alive", "gates"} {
		if err := os.MkdirAll(filepath.Join(r.Dir, dir), 0o755); err != nil {
			return err
		}
	}
	if r.journal, err = os.Create(filepath.Join(r.Dir, journalName)); err != nil {
		return err
	}
	defer r.journal.Close()
	if r.site, err = openSite(r.plan, r.Dir); err != nil {
		return err
	}
	defer r.tearDown()
	listener, err := r.site.Listen(clientHost, webhookAddr)
	if err != nil {
		return err
	}
	webhook := &http.Server{Handler: http.HandlerFunc(r.receiveWebhook)}
	go func() { _ = webhook.Serve(listener) }()
	defer webhook.Close()
	r.client = mesos.NewClient(r.site.Dialer(clientHost, time.Second), r.writeLimit())
	for _, step := range []func() error{r.separate, r.startCluster, r.configure, r.startServices, r.awaitHealthy,
		r.inject, r.tryClaims, r.tryRecovery} {
		if err := step(); err != nil {
			return err
		}
		if err := r.ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) tearDown() {
	r.cancel()
	r.background.Wait()
	for _, err := range []error{r.heal(), r.site.Close()} {
		if err != nil {
			r.abort(err)
		}
	}
	for _, gate := range r.gates {
		_ = gate.Close()
	}
}

func (r *round) configure() error {
	if !r.await(r.now()+setUpLimit, statusInterval, func() bool {
		r.original = r.listAgents()
		// The judge expects an alert for each service. Older releases send those anyway, and reject the key.
		r.command(nil, "config", "set", "webhook_grouping", "0")
		return len(r.original) == r.plan.Agents && r.command(nil, "config", "set", "webhook_url", "http://"+webhookAddr) == 0
	}) {
		return errors.New("the cluster did not start")
	}
	return nil
}

func (r *round) startServices() error {
	services := r.plan.lasting()
	for _, name := range append(numbered("single", r.plan.Agents), "pair", fragile) {
		if err := r.deploy(name, services[name]); err != nil {
			return err
		}
	}
	for name, copies := range services {
		if err := r.awaitCopies(name, copies, r.now()+setUpLimit); err != nil {
			return err
		}
	}
	if r.plan.RolledBack && r.command(nil, "update", fragile, "exit 1") != 1 {
		return errors.New("a failing update was not rolled back")
	}
	r.watchOutages()
	if r.plan.Busy {
		return r.startLoad()
	}
	return nil
}

// awaitHealthy waits for the state in which every plan begins: the cluster is healthy, and m1 leads.
func (r *round) awaitHealthy() error {
	var s Status
	ready := r.await(r.now()+setUpLimit, statusInterval, func() bool {
		if s = r.status(); s.Leader.ID != 1 {
			r.command(nil, "members", "transfer", "1")
		}
		return s.Leader.ID == 1 && s.clean(0)
	})
	r.note(func(record *Record) { record.Quiet = append(record.Quiet, s) })
	if !ready {
		return errors.New("the new cluster did not become healthy with m1 as its leader")
	}
	return nil
}

// abort ends the round. Play returns the error of the first call.
func (r *round) abort(err error) {
	select {
	case r.failure <- err:
	default:
	}
	r.cancel()
}

func (r *round) now() time.Duration { return time.Since(r.begun) }

func (r *round) log(format string, args ...any) {
	fmt.Fprintf(r.journal, "%s %5.1f %s\n", time.Now().UTC().Format("15:04:05.000"), r.now().Seconds(),
		fmt.Sprintf(format, args...))
}

// note gives access to the record. What fails after the round was aborted says nothing about the cluster.
func (r *round) note(use func(*Record)) {
	r.recordMu.Lock()
	defer r.recordMu.Unlock()
	if r.ctx.Err() == nil {
		use(&r.record)
	}
}

// await polls a condition, at least once, until it holds or the deadline has passed.
func (r *round) await(deadline, interval time.Duration, holds func() bool) bool {
	for !holds() {
		if r.now() >= deadline || !sleep(r.ctx, interval) {
			return false
		}
	}
	return true
}

// repeat calls step in the background, with a pause after each call, until stop is called or the round ends.
func (r *round) repeat(pause time.Duration, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	done := make(chan struct{})
	r.background.Add(1)
	go func() {
		defer r.background.Done()
		defer close(done)
		for ctx.Err() == nil {
			step(ctx)
			sleep(ctx, pause)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
