package supervisor

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/sql/engine"
)

func TestOnlyOneTransactionThatStaysOpenIsOverdue(t *testing.T) {
	var h holds
	now := time.Unix(0, 0)
	observe := func(after time.Duration, offset int64) time.Duration {
		now = now.Add(after)
		h.observe(map[engine.Hold]int64{{Offset: offset}: 1}, now)

		_, age := h.overdue(now)
		return age
	}

	for offset := range int64(5) {
		if age := observe(stuck.OldRecord, offset); age != 0 {
			t.Errorf("a busy producer's transaction is overdue by %s", age)
		}
	}

	if age := observe(2*stuck.OldRecord, 4); age != 2*stuck.OldRecord {
		t.Errorf("the open transaction is %s old", age)
	}

	h.observe(nil, now)
	if _, age := h.overdue(now); age != 0 {
		t.Errorf("the ended transaction is overdue by %s", age)
	}
}
