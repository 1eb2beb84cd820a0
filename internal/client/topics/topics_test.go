package topics

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
)

func TestHealthSaysWhatKeepsATopicFromBeingWritten(t *testing.T) {
	ok := kadm.PartitionDetail{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	thin := kadm.PartitionDetail{Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}}
	none := kadm.PartitionDetail{Leader: -1, Replicas: []int32{1}, ISR: []int32{1}}
	for _, c := range []struct {
		ps   []kadm.PartitionDetail
		min  int
		well bool
		want string
	}{
		{[]kadm.PartitionDetail{ok}, 1, true, "healthy: 1 partition,"},
		{[]kadm.PartitionDetail{ok, thin}, 1, false, "degraded: partition 0 has replicas out of sync"},
		{[]kadm.PartitionDetail{ok}, 2, true, "healthy: 1 partition,"}, // its only replica is in sync
		{[]kadm.PartitionDetail{ok, thin}, 2, false,
			"unhealthy: partition 0 has fewer replicas in sync than min.insync.replicas=2"},
		{[]kadm.PartitionDetail{none, thin}, 1, false, "unhealthy: partition 0 has no leader"},
	} {
		if well, got := health(c.ps, c.min); well != c.well || !strings.HasPrefix(got, c.want) {
			t.Errorf("%v %s, want %s", well, got, c.want)
		}
	}
}

func TestRatesAreOfWhatWasWrittenAndNotGuessed(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	for _, c := range []struct {
		first int64
		last  int64
		want  float64 // negative for none
	}{
		{40, now.UnixMilli(), 1},
		{-1, now.UnixMilli() - 90_000, 0},
		{40, now.UnixMilli() + 3_600_000, -1}, // timestamps in the future are ignored
	} {
		got := lastMinute(kadm.ListedOffset{Offset: c.first}, Partition{End: 100, last: c.last}, time.Minute, now)
		if (got == nil) != (c.want < 0) || got != nil && *got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
	p := kadm.Partition{Topic: "t"}
	first := measured{at: now, ends: map[kadm.Partition]kadm.ListedOffset{p: {Offset: 10}}, bytes: map[kadm.Partition]int64{p: 1000}}
	later := measured{at: now.Add(2 * time.Second), ends: map[kadm.Partition]kadm.ListedOffset{p: {Offset: 30}}, bytes: map[kadm.Partition]int64{p: 900}}
	if records, bytes := first.rates(later, p); records == nil || *records != 10 || bytes != nil {
		t.Errorf("records %v, bytes %v; a log that became shorter has no rate", records, bytes)
	}
}

func TestAProblemOfAFollowerIsShownWithTheLeadersFigures(t *testing.T) {
	p := kadm.PartitionDetail{Topic: "state", Partition: 0, Leader: 1, Replicas: []int32{2, 1, 3}}
	c := &Compaction{}
	c.add(p, 1, dirt{Dirty: 10, Compacted: 1000})
	c.add(p, 2, dirt{Dirty: 500, Compacted: 2000, Problem: "byte 7 is damaged"})
	want := "partition 0 cannot be compacted on broker 2: byte 7 is damaged"
	if c.Dirty != 10 || len(c.Problems) != 1 || c.Problems[0] != want {
		t.Errorf("%+v", c)
	}

}

func TestPartitionsAreNamedInSeveralWays(t *testing.T) {
	topics := kadm.TopicDetails{}
	for _, name := range []string{"orders", "orders-eu", "__internal"} {
		d := kadm.TopicDetail{Topic: name, IsInternal: name[0] == '_', Partitions: kadm.PartitionDetails{}}
		for i := range int32(4) {
			d.Partitions[i] = kadm.PartitionDetail{Topic: name, Partition: i, Replicas: []int32{1}}
		}
		topics[name] = d
	}
	for _, c := range []struct {
		arg   string
		count int
		fails int
	}{
		{"orders", 4, 0}, {"orders:1", 1, 0}, {"orders/1", 1, 0}, {"orders:0,2-3", 3, 0}, {"orders*", 8, 0}, {"orders*:3-9", 2, 0}, {"*", 8, 0},
		{"__internal:0", 1, 0}, {"orders:2-4", 2, 1}, {"none*", 0, 1},
	} {
		want, err := ParseSelections([]string{c.arg, c.arg}) // the same one twice counts once
		if err != nil {
			t.Errorf("%s: %v", c.arg, err)
			continue
		}
		found, fails := Select(t.Context(), nil, topics, want[:1])
		again, _ := Select(t.Context(), nil, topics, want)
		if len(found) != c.count || len(fails) != c.fails || len(again) != c.count {
			t.Errorf("%s selects %d partitions with %d failures, want %d and %d", c.arg, len(found), len(fails), c.count, c.fails)
		}
	}
	for _, bad := range []string{"orders:", "orders:x", "orders:3-1", "orders:-1", "", "a[:1"} {
		if _, err := ParseSelections([]string{bad}); err == nil || failure.From(err).Code != failure.CodeUsage {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
