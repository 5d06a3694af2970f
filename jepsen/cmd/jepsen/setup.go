// SPDX-License-Identifier: Apache-2.0
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"conclave/jepsen/host"
)

// A setUpError ended a life before its first fault. The next life would fail in the same way, so a campaign ends with it.
type setUpError struct{ cause error }

// Error begins with the words by which jepsen/run and ./dev test know a failed set-up.
func (e setUpError) Error() string { return "set-up failed: " + e.cause.Error() }

func (e setUpError) Unwrap() error { return e.cause }

// duringSetUp marks an error as one of the set-up, unless the run was interrupted.
func duringSetUp(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return setUpError{err}
}

// comesUp waits until a new cluster is ready. It gives up as soon as a master or an agent has ended, and tells its last words.
func (c *cluster) comesUp(ctx context.Context) error {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	ended := make(chan error, 1)
	go func() {
		for sleep(ctx, setUpPoll) {
			if err := firstEnded(append(append([]*host.Process{}, c.masters...), c.agents...)); err != nil {
				ended <- err
				giveUp()
				return
			}
		}
	}()
	err := c.ready(ctx, setUpLimit)
	select {
	case cause := <-ended:
		return cause
	default:
		return err
	}
}

func firstEnded(processes []*host.Process) error {
	for _, p := range processes {
		if state := p.State(); state != "" {
			text, _ := os.ReadFile(p.Log)
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			return fmt.Errorf("%s ended with %s: %s", p.Name, state, lines[len(lines)-1])
		}
	}
	return nil
}
