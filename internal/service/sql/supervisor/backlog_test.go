package supervisor

import (
	"testing"
	"time"
)

func TestABacklogIsAsOldAsItsOldestUnreadRecord(t *testing.T) {
	var b backlog
	for second, step := range []struct {
		read, end int64
		want      time.Duration
	}{
		{0, 0, 0},
		{0, 10, 0},
		{5, 20, time.Second},
		{9, 20, 2 * time.Second},
		{10, 30, 2 * time.Second},
		{30, 40, 0}, // a busy view that keeps up never has a lag of 0
		{40, 50, 0},
		{40, 50, time.Second},
		{0, 3, 0}, // the topic was created again
		{3, 3, 0},
	} {
		now := time.Unix(int64(second), 0)
		b.observe(step.read, step.end, now)
		if got := b.age(now); got != step.want {
			t.Errorf("at second %d, it is %s old, not %s", second, got, step.want)
		}
	}
}

func TestTheBacklogOfAStalledViewStaysSmall(t *testing.T) {
	var b backlog
	for i := range int64(3 * maxMarks) {
		b.observe(0, i+1, time.Unix(i, 0))
	}

	if age := b.age(time.Unix(5000, 0)); len(b.marks) > maxMarks || age != 5000*time.Second {
		t.Errorf("it has %d marks, and is %s old", len(b.marks), age)
	}
}
