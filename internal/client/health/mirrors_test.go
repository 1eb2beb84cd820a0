package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/mirrors"
)

func TestAMirrorIsUnhealthyWithAProblemAndWarnsOfLag(t *testing.T) {
	stopped := mirrors.Note{Kind: "partition", Name: "orders/0", What: "the source has lost records", Problem: true}
	for want, c := range map[string]struct {
		mirror mirrors.Description
		copies map[string]string
	}{
		"ok 1 mirror": {
			mirrors.Description{Lag: mirrors.Lag{Seconds: 60}, Notes: []mirrors.Note{{What: "passwords are not copied"}}},
			map[string]string{"orders": "old", "imported": "_import-1"},
		},
		"bad mirror old has 1 problem: partition orders/0": {mirror: mirrors.Description{Notes: []mirrors.Note{stopped}}},
		"warning mirror old is copying, and 10 min": {
			mirror: mirrors.Description{State: "copying", Lag: mirrors.Lag{Seconds: 600}},
		},
		"ok 1 mirror without problems; it loses nothing": {
			mirror: mirrors.Description{Failover: &mirrors.Verdict{Summary: "it loses nothing"}},
		},
		"warning mirror old is not ready to take over; it lacks a login": {
			mirror: mirrors.Description{Failover: &mirrors.Verdict{AtRisk: true, Summary: "it lacks a login"}},
		},
		"warning topic orders is read-only": {copies: map[string]string{"orders": "deleted"}},
	} {
		c.mirror.Name = "old"
		if got := fmt.Sprint(judgeMirrors([]*mirrors.Description{&c.mirror}, c.copies)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	if got := judgeMirrors(nil, nil); got != nil {
		t.Errorf("without mirrors, the check says %v", got)
	}
}
