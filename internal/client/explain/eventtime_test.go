package explain

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

func TestAnApplicationSaysWhyItsWindowsStayOpen(t *testing.T) {
	offset := func(topic string, partition int32, lag int64, p taskmeta.Progress) groups.Offset {
		var m taskmeta.Metadata
		m.SetProgress(p)
		return groups.Offset{Topic: topic, Partition: partition, Lag: lag, Metadata: m.Encode()}
	}
	held := offset("app-x-repartition", 0, 0, taskmeta.Progress{Time: 1000, Seen: 60_000, Pending: true})
	fast := offset("in", 0, 5, taskmeta.Progress{Time: 60_000})

	behind := offset("in", 1, 7, taskmeta.Progress{Time: 1000})
	empty := offset("in", 1, 0, taskmeta.Progress{Time: -1, Seen: -1, Active: true})
	done := offset("in", 1, 0, taskmeta.Progress{Time: 1000})
	for want, slow := range map[string]groups.Offset{
		"waits for in:1, which is 1970-01-01T00:00:01Z with 7 records to go": behind,
		"the watermark of in:1, which is not known yet":                      empty,
		"waits for the tasks that write this topic":                          done,
	} {
		found := eventTimeCauses(groups.Description{Offsets: []groups.Offset{held, fast, slow}})
		if len(found) != 1 || !strings.Contains(found[0].Why, want) {
			t.Errorf("got %v, want %s", found, want)
		}
	}

	if found := eventTimeCauses(groups.Description{Offsets: []groups.Offset{fast, {Topic: "plain", Lag: 3}}}); found != nil {
		t.Errorf("got %v for a group whose time is not held", found)
	}
}
