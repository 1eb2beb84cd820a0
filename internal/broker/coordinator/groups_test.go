package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// summaries are the groups with their offsets, in order.
func summaries(t *testing.T, c *cluster) (list []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	all, _ := c.g.Summaries(ctx)
	for _, s := range all {
		slices.SortFunc(s.Offsets, func(a, b group.CommittedOffset) int { return strings.Compare(a.Topic, b.Topic) })
		offsets := []string{}
		for _, o := range s.Offsets {
			offsets = append(offsets, fmt.Sprintf("{%s %d %v %d %s}", o.Topic, o.Partition, o.TopicID, o.Offset, o.Metadata))
		}
		list = append(list, fmt.Sprintf("%s %s %d members %v", s.ID, s.State, s.Members, offsets))
	}
	slices.Sort(list)
	return list
}

func TestSummariesTellOfAllGroupsWithTheirOffsets(t *testing.T) {
	bubble(t, 5, func(t *testing.T, c *cluster) {
		c.call("a", commit("a", "t", 0, 5))
		c.call("a", commit("a", "u", 3, 7))
		c.call("b", commit("b", "t", 1, 1))
		c.call("m", join("m", ""))
		got := summaries(t, c)
		want := []string{
			"a Empty 0 members [{t 0 AAAAAAAAAAAAAAAAAAAAAA 5 } {u 3 AAAAAAAAAAAAAAAAAAAAAA 7 }]",
			"b Empty 0 members [{t 1 AAAAAAAAAAAAAAAAAAAAAA 1 }]",
			"m CompletingRebalance 1 members []",
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

func TestConsumerOffsetsCountsAllExceptThoseOfSchedulers(t *testing.T) {
	bubble(t, 5, func(t *testing.T, c *cluster) {
		scheduler := delay.Group("t")
		c.call("a", commit("a", "t", 0, 5))
		c.call("a", commit("a", "t", 0, 6))
		c.call("a", commit("a", "u", 3, 7))
		c.call("b", commit("b", "t", 1, 1))
		c.call(scheduler, commit(scheduler, "t", 0, 1))

		synctest.Wait()
		if n := c.g.ConsumerOffsets(); n != 3 {
			t.Errorf("%d offsets, want 3", n)
		}

		c.call("a", group.Delete("a"))
		c.call(scheduler, group.Delete(scheduler))

		synctest.Wait()
		if n := c.g.ConsumerOffsets(); n != 1 {
			t.Errorf("%d offsets after the deletions, want 1", n)
		}
	})
}

func TestSummariesWakeNoShardThatHoldsNothing(t *testing.T) {
	bubble(t, 50, func(t *testing.T, c *cluster) {
		c.call("a", commit("a", "t", 0, 5))
		if got := summaries(t, c); len(got) != 1 {
			t.Error(got)
		}
		synctest.Wait()
		machines := 0
		for _, s := range c.g.all() {
			if !s.empty() {
				machines++
			}
		}
		if machines != 1 {
			t.Errorf("%d shards hold something", machines)
		}
	})
}

func TestSummariesLeaveOutAShardThatIsBeingLoaded(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.call("a", commit("a", "t", 0, 5))
		p := c.parts[0]
		p.mu.Lock()
		p.reading = make(chan struct{})
		p.mu.Unlock()
		c.elect(self, 2)
		synctest.Wait()
		if got := summaries(t, c); len(got) > 0 {
			t.Error(got)
		}
		close(p.reading)
	})
}

func TestSummariesWaitNoLongerThanTheirContext(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.call("a", commit("a", "t", 0, 5))
		c.parts[0].hold()
		defer c.parts[0].release()
		w := NewPending()
		c.g.Do("a", commit("a", "t", 0, 6), w) // is not replicated, and the summary waits for it
		began := time.Now()
		if got := summaries(t, c); len(got) > 0 || time.Since(began) > 2*time.Second {
			t.Errorf("%v after %v", got, time.Since(began))
		}
	})
}
