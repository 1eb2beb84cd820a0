package mirrors

import (
	"testing"
	"time"
)

func TestACounterpartShowsACutThatIsNewerThanItsStatus(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	m := newStored("move")
	m.Mirror = &Mirror{Counterpart: true, Created: now}
	m.Topics["orders"] = &Topic{Phase: Copying, Round: 1}
	m.CutTopics["orders"] = &CutTopic{Round: 1, Ends: []int64{3}}

	m.CommonCut = &CommonCut{}
	if d := Describe(m, now); d.Standby {
		t.Error("a counterpart whose cut was removed is still a standby")
	}

	m.CommonCut.At = now.Add(-7 * time.Second)
	if v := Describe(m, now).Failover; v == nil || v.CutSeconds == nil || *v.CutSeconds != 7 {
		t.Errorf("the verdict is %+v", v)
	}
}
