// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"time"

	"conclave/jepsen/mesos"
)

// releaseBrake does what an operator does who knows that the silent agents are lost. Each lost work directory leaves
// such an agent, and if they are the majority, the masters keep their tasks for ten minutes.
func (t *test) releaseBrake(ctx context.Context) error {
	if !t.hosts {
		return nil
	}
	client := mesos.NewClient(t.cluster.site.Dialer(clientHost, time.Second), writeLimit)
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	for i := 0; ; i++ {
		master := t.cluster.http[i%t.masters]
		answer, err := client.Request(ctx, "POST", master, "/conclave/v1/agents/release-brake", nil, nil)
		if err == nil && answer.Code/100 == 2 {
			return nil
		}
		if !sleep(ctx, setUpPoll) {
			return fmt.Errorf("no master has released the brake within %v", settleLimit)
		}
	}
}
