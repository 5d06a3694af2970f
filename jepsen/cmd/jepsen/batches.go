// SPDX-License-Identifier: Apache-2.0
package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"conclave/jepsen/check"
	"conclave/jepsen/mesos"
	"conclave/jepsen/workload"
)

// startBatches is W-11. stopBatches waits for its last reading.
func (t *test) startBatches(ctx context.Context) error {
	t.stopBatches = func() {}
	if !t.wants("W-11") {
		return nil
	}
	dir := filepath.Join(t.path, check.BatchDir, "ledger")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b := &workload.Batcher{Masters: t.cluster.served, Recorder: t.recorder, Seed: t.seed, Ledger: filepath.Join(dir, "all"),
		Client: mesos.NewClient(t.cluster.site.Dialer(clientHost, time.Second), 2*time.Second)}
	ctx, end := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.Run(ctx, 2*drainLimit)
	}()
	t.stopBatches = func() {
		b.Closing.Store(true)
		defer time.AfterFunc(2*drainLimit+killLimit, end).Stop()
		<-done
	}
	return nil
}
