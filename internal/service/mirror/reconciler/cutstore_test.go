package reconciler

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/cutsource"
)

func TestNoCutReplacesOneThatTheHomeHasClaimed(t *testing.T) {
	c := &cutTaker{
		pending: &cutsource.Cut{Topics: map[string]cutsource.Topic{"orders": {Ends: []int64{7}}}},
		rounds:  map[string]int{"orders": 1},
	}

	for _, claimed := range []bool{false, true} {
		err := c.mayReplace(&mirrors.Stored{
			Topics:    map[string]*mirrors.Topic{"orders": {Phase: mirrors.Copying, Round: 1}},
			CutTopics: map[string]*mirrors.CutTopic{"orders": {Round: 1, Ends: []int64{3}, Claimed: claimed}},
		})
		if errors.Is(err, errOutdated) != claimed {
			t.Errorf("claimed=%t: got %v", claimed, err)
		}
	}
}

func TestNoCutGoesToACounterpartThatIsBehindTheHome(t *testing.T) {
	copying := &mirrors.Topic{Phase: mirrors.Copying, Round: 1}
	promoted := &mirrors.Topic{Phase: mirrors.Promoted, Round: 1, Cut: &mirrors.Cut{}}
	fresh := &mirrors.Topic{Phase: mirrors.Copying}

	for what, test := range map[string]struct {
		topics   map[string]*mirrors.Topic
		outdated bool
	}{
		"it lacks the promotion": {map[string]*mirrors.Topic{"orders": copying, "refunds": fresh}, true},
		"it lacks the new topic": {map[string]*mirrors.Topic{"orders": promoted}, true},
		"it has both":            {map[string]*mirrors.Topic{"orders": promoted, "refunds": fresh}, false},
	} {
		c := &cutTaker{
			pending:  &cutsource.Cut{},
			rounds:   map[string]int{"refunds": 0},
			excluded: map[string]*mirrors.Topic{"orders": promoted},
		}

		if err := c.mayReplace(&mirrors.Stored{Topics: test.topics}); errors.Is(err, errOutdated) != test.outdated {
			t.Errorf("%s: got %v", what, err)
		}
	}
}

func TestNoCutDropsATopicThatHasBegunAnotherRound(t *testing.T) {
	for round, outdated := range map[int]bool{0: true, 1: false} {
		c := &cutTaker{
			pending:  &cutsource.Cut{},
			excluded: map[string]*mirrors.Topic{"orders": {Phase: mirrors.Resyncing, Round: round}},
		}

		err := c.mayReplace(&mirrors.Stored{
			Topics:    map[string]*mirrors.Topic{"orders": {Phase: mirrors.Copying, Round: 1}},
			CutTopics: map[string]*mirrors.CutTopic{"orders": {Round: 1, Ends: []int64{3}}},
		})
		if errors.Is(err, errOutdated) != outdated {
			t.Errorf("an instance that knows round %d gets %v", round, err)
		}
	}
}
