package feed

import (
	"testing"
	"time"
)

func TestTheBudgetForNewTopicsFallsWithTheSizeOfTheCluster(t *testing.T) {
	now := time.Unix(1000, 0)
	for nodes, want := range map[int]int{3: 67, 10: 21, 100: 3, 1000: 3} {
		var b Burst
		free := 0
		for b.Created(1, nodes, now) == 0 {
			free++
		}
		if free != want {
			t.Errorf("%d nodes take %d topics at once, want %d", nodes, free, want)
		}
	}
}

func TestABurstEndsSoonAfterItsLastTopic(t *testing.T) {
	var b Burst
	now := time.Unix(1000, 0)
	if b.Created(10_000, 100, now) != time.Second {
		t.Fatal("many topics in one change are no burst")
	}

	now = now.Add(2 * time.Second)
	for i := range 100 {
		if b.Created(1, 100, now) != 0 {
			t.Fatalf("topic %d belongs to a burst, although they come once in a second", i)
		}
		now = now.Add(time.Second)
	}
}
