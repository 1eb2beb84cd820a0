package group

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/task"
)

func TestAPoolMovesOnlyToAMemberThatHasItsState(t *testing.T) {
	pool := []task.ID{{}}
	preparing, ready := new(materialize.Preparing), new(materialize.Ready)

	// Each result has the active tasks and the standbys of the two members.
	for name, c := range map[string]struct {
		a, b subscription
		want string
	}{
		"nobody asks":          {subscription{}, subscription{Claimed: pool}, "00 10 "},
		"a first owner":        {subscription{}, subscription{Placement: preparing}, "00 10 "},
		"another prepares":     {subscription{Claimed: pool}, subscription{Placement: preparing}, "10 01 "},
		"the owner lets go":    {subscription{Claimed: pool}, subscription{Placement: ready, Standby: pool}, "00 01 "},
		"the other takes over": {subscription{}, subscription{Placement: ready, Standby: pool}, "00 10 "},
		"both ask":             {subscription{Placement: ready}, subscription{Placement: ready, Claimed: pool}, "00 10 "},
		"a standby steps in":   {subscription{Standby: pool}, subscription{Placement: preparing}, "10 01 "},
	} {
		c.a.Process, c.b.Process = "a", "b"

		got := ""
		for _, a := range assign([]subscription{c.a, c.b}, pool, func(task.ID) bool { return true }, 0) {
			got += fmt.Sprintf("%d%d ", len(a.Active), len(a.Standby))
		}

		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
