package explain

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

func TestTheGroupOfATableIsStuckOnlyWithoutMembersOrBehindATransaction(t *testing.T) {
	table := reports.Job{Name: "t", State: reports.Running, Buffers: true}
	jobs := owners{"waits": table, "empty": table, "held": table, "other": {Name: "o", State: reports.Running}}

	var check groupCheck
	for name, members := range map[string]int{"waits": 1, "empty": 0, "held": 1, "other": 1} {
		check.Stuck.Add(stuck.Entry{Name: name, Members: members})
	}
	check.Held.Add(stuck.Entry{Name: "held", Members: 1})
	check.excuse(jobs)

	got := client.Map(check.Stuck.First, func(e stuck.Entry) string { return e.Name })
	if !slices.Equal(got, []string{"held", "other", "empty"}) {
		t.Errorf("stuck: %q", got)
	}
}
