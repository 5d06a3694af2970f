// SPDX-License-Identifier: Apache-2.0

package health

import (
	"slices"
	"testing"
)

func TestIncidentsMustNameExactlyTheFaults(t *testing.T) {
	plan := Plan{Masters: 3, Agents: 4, Faults: []Fault{{Kind: Frozen, Node: "a1"}}}
	b := &blackout{window{0, 25000}, []string{"m1", "m2", "a2"}, []string{"single2"}, true}
	complete := []Entry{{Kind: "quorum"}, {Kind: "master", Master: 1}, {Kind: "master", Master: 2},
		{Kind: "machine", Machine: "a2"}, {Kind: "service", Name: "single2", Machine: "a2"}}
	incident := func(entries ...Entry) []Incident {
		for i := range entries {
			entries[i].Duration = 25000
		}
		return []Incident{{entries}}
	}
	if err := plan.judgeBlackout(incident(complete...), b); err != nil {
		t.Error(err)
	}
	for i := range complete {
		if plan.judgeBlackout(incident(slices.Delete(slices.Clone(complete), i, i+1)...), b) == nil {
			t.Errorf("an incident without %v has passed", complete[i])
		}
	}
	frozen, healthy := Entry{Kind: "machine", Machine: "a1"}, Entry{Kind: "machine", Machine: "a3"}
	if plan.judgeBlackout(incident(append(complete, healthy)...), b) == nil {
		t.Error("a healthy machine may be blamed for a quorum loss")
	}
	if err := plan.judgeFaults(incident(frozen), b.window, nil); err != nil {
		t.Error(err)
	}
	if plan.judgeFaults(nil, b.window, nil) == nil || plan.judgeFaults(incident(frozen, healthy), b.window, nil) == nil ||
		plan.judgeFaults(incident(frozen), b.window, []string{"single1"}) == nil {
		t.Error("a missing fault, a healthy machine or a missing service has passed")
	}
}
