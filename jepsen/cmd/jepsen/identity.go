// SPDX-License-Identifier: Apache-2.0
package main

import (
	"fmt"
	"net"
)

const (
	agentPortFirst = 5100
	identitiesMax  = 1000
)

// An identity tells a cluster from the others that run on this machine. They have the same addresses, and their agents see
// all processes. An agent takes each shim with its address and port for its own, and drops its leader whenever their
// number changes.
type identity struct {
	clusterID string
	agentPort int
	claim     net.Listener // an abstract socket, which nobody else can have until it is closed
}

// claimIdentity takes the first identity that no other cluster has.
func claimIdentity() (*identity, error) {
	var err error
	for n := 0; n < identitiesMax; n++ {
		var claim net.Listener
		if claim, err = net.Listen("unix", fmt.Sprintf("@conclave-jepsen-%d", n)); err == nil {
			return &identity{fmt.Sprintf("6a65%04x656e00000000000000000001", n), agentPortFirst + n, claim}, nil
		}
	}
	return nil, fmt.Errorf("no identity for a cluster is free: %w", err)
}

func (i *identity) release() { _ = i.claim.Close() }
