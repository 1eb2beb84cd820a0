package supervisor

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
)

func TestOnlyTasksThatWaitAreNamed(t *testing.T) {
	tasks := []streams.TaskStatus{
		{ID: "0_0", State: "running", Lag: 5},
		{ID: "0_1", State: "standby", Restoring: 3},
		{ID: "0_2", State: "restoring", Restoring: 7},
		{ID: "1_0", State: "running", HeldBy: "task 0_2"},
		{ID: "1_2", State: "running", HeldBy: "task 0_2"},
		{ID: "1_1", State: "running", HeldBy: "task 0_0", Bound: time.UnixMilli(60_000)},
	}
	want := []string{
		"task 0_2 restores its state, with 7 offsets to go",
		"task 1_0 is held back by task 0_2",
		"task 1_1 is held at 1970-01-01T00:01:00Z by task 0_0",
	}

	if got := waitsOf(tasks); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := waitsOf(slices.Repeat(tasks, 7)); len(got) != maxWaits+1 || got[maxWaits] != "4 more tasks wait too" {
		t.Errorf("got %q", got)
	}
}
