package explain

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/groups"
)

// A client that may not read the history of commits has only the watch.
func TestAWatchClearsAMemberOnlyWhileItsOffsetRises(t *testing.T) {
	var w Watch
	for _, step := range []struct {
		second, offset int64
		member         string
		cleared, young bool
	}{
		{0, 1, "a", false, true},
		{5, 2, "a", true, true},
		{15, 2, "a", true, false},
		{20, 2, "a", false, false},
		{25, 3, "b", false, true},
		{500, 4, "b", false, true}, // it may have risen long ago
	} {
		s := &suspect{[]groups.Offset{{Topic: "t", MemberID: step.member, Committed: step.offset}}, advancing{}}
		w.compare(map[string]*suspect{"g": s}, time.Unix(step.second, 0))

		if cleared, young := len(s.old) == 0, w.isUndecided("g"); cleared != step.cleared || young != step.young {
			t.Errorf("%+v: cleared %t, undecided %t", step, cleared, young)
		}
	}
}
