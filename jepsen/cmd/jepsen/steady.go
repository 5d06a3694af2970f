// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"conclave/jepsen/check"
	"conclave/jepsen/edn"
	"conclave/jepsen/history"
	"conclave/jepsen/mesos"
	"conclave/jepsen/workload"
)

const writeLimit = 20 * time.Second // beyond the bound of the slowest disk

// startSteady is W-12. It returns when all its copies run. stopSteady ends them.
func (t *test) startSteady(ctx context.Context) error {
	t.stopSteady = func() error { return nil }
	if !t.wants("W-12") {
		return nil
	}
	dir := filepath.Join(t.path, check.SteadyDir)
	if err := os.MkdirAll(filepath.Join(dir, "ledger"), 0o755); err != nil {
		return err
	}
	s := &workload.Steady{Masters: t.cluster.http[:t.masters], Recorder: t.recorder, Base: t.path, Agents: t.agents,
		Ledger: filepath.Join(dir, "ledger", "all"), Client: mesos.NewClient(t.cluster.site.Dialer(clientHost, time.Second), writeLimit)}
	settingUp, cancel := context.WithTimeout(ctx, setUpLimit)
	defer cancel()
	end, err := s.Begin(settingUp)
	for entries := []history.Entry(nil); err == nil && len(entries) < s.Copies(); {
		if !sleep(settingUp, setUpPoll) {
			return fmt.Errorf("%d of the %d copies of W-12 have started", len(entries), s.Copies())
		}
		entries, err = history.ReadLedgers(dir)
	}
	if err != nil {
		return err
	}
	t.recorder.Event("steady", "steady", edn.Map{})
	writing, stopWriting := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Write(writing)
	}()
	t.stopSteady = func() error {
		t.recorder.Event("steady", "steady-over", edn.Map{})
		stopWriting()
		<-done
		ending, cancel := context.WithTimeout(ctx, killLimit)
		defer cancel()
		return end(ending)
	}
	return nil
}
