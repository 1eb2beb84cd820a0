package reconciler

import (
	"testing"

	"github.com/klamm/klamm/internal/client/mirrors"
)

func TestALateTopicJoinsAStandbyOnlyUntilTheWayBackBegins(t *testing.T) {
	r := &Reconciler{Options: Options{Definition: &mirrors.Definition{Standby: true}}}

	for _, reversed := range []bool{false, true} {
		for _, c := range []struct {
			other mirrors.Topic
			joins bool
		}{
			{mirrors.Topic{Phase: mirrors.Copying, Reversed: reversed}, true},
			{mirrors.Topic{Phase: mirrors.FailingOver, Reversed: reversed}, true},
			{mirrors.Topic{Phase: mirrors.Promoted, Reversed: reversed}, true},
			{mirrors.Topic{Phase: mirrors.Reversing, Reversed: reversed}, false},
			{mirrors.Topic{Phase: mirrors.Copying, Reversed: !reversed}, false},
			{mirrors.Topic{Phase: mirrors.Promoted, Reversed: !reversed}, false},
		} {
			m := &mirrors.Stored{Topics: map[string]*mirrors.Topic{"orders": &c.other}}
			if joins := r.mayJoin(m, &mirrors.Topic{Phase: mirrors.Copying, Reversed: reversed}); joins != c.joins {
				t.Errorf("reversed=%t beside %s with reversed=%t: joins=%t", reversed, c.other.Phase, c.other.Reversed, joins)
			}
		}
	}
}
