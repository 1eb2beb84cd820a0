package health

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestHealthSaysSinceWhenUploadsFailAndHowLongTheDisksLast(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	failure := tiering.Failure{Since: now.Add(-10 * time.Minute), Error: "connection refused"}
	outage := &tiers.Outage{Failure: failure, Topic: "orders", Partition: 2, Partitions: 3}
	disks := []tiering.DiskStatus{{Path: "/a", FullInMs: -1}, {Path: "/b", FullInMs: 9 * 3600_000},
		{Path: "/c", FullInMs: 7290_000}}

	for _, c := range []struct {
		usage  tiers.Usage
		broker tiers.Broker
		status string
		want   []string
	}{
		{tiers.Usage{RemoteBytes: 5e9}, tiers.Broker{Store: "s3"}, statusOK,
			[]string{"in the store", "nothing to upload"}},
		{tiers.Usage{Upload: outage}, tiers.Broker{ID: 1, Store: "s3", Disks: disks}, statusBad, []string{
			"uploads have failed in orders:2 and 2 other partitions since 2026-01-31T11:50:00",
			"connection refused", "/c on broker 1 is full in about 2 h",
		}},
		{tiers.Usage{Upload: outage}, tiers.Broker{Disks: []tiering.DiskStatus{{FullInMs: -1, Measuring: true}}},
			statusBad, []string{"too early to say"}},
		{tiers.Usage{Read: outage}, tiers.Broker{Store: "s3"}, statusBad, []string{"reads from the store have failed"}},
		{tiers.Usage{}, tiers.Broker{Store: "s3", Snapshots: &failure}, StatusWarning,
			[]string{"upload snapshots since"}},
		{tiers.Usage{}, tiers.Broker{ID: 4}, StatusWarning, []string{"broker 4 has no store"}},
		{tiers.Usage{Storeless: 2}, tiers.Broker{ID: 4, Storeless: 2}, statusBad,
			[]string{"broker 4 has replicas of tiered topics, but no store", "2 replicas cannot lead"}},
		{tiers.Usage{Offline: 1}, tiers.Broker{Store: "s3"}, statusBad, []string{"1 tiered partition without a leader"}},
		{tiers.Usage{Restoring: 2}, tiers.Broker{Store: "s3"}, StatusWarning,
			[]string{"2 partitions still being restored"}},
	} {
		got := JudgeTiers(&tiers.Status{Brokers: []tiers.Broker{c.broker}, Topics: []tiers.Topic{{Usage: c.usage}}},
			now)
		if strings.Contains(got.Headline(), failure.Error) || len(got.Headline()) > 120 {
			t.Errorf("too much for a table: %s", got.Headline())
		}
		for _, want := range c.want {
			if got.Status != c.status || !strings.Contains(got.Detail, want) {
				t.Errorf("got %+v, want %s with %q", got, c.status, want)
			}
		}
	}
}

func TestHealthFailsWhileRecordsDependOnAnOperator(t *testing.T) {
	with := func(kind tiering.ProblemKind) *tiers.Status {
		problem := tiers.Problem{Problem: tiering.Problem{Kind: kind, Topic: "orders"}}
		return &tiers.Status{Topics: []tiers.Topic{{Replicas: []tiers.Problem{problem}}}}
	}

	for want, status := range map[string]*tiers.Status{
		"broker 1 does not find the objects of broker 2": {Brokers: []tiers.Broker{{ID: 1, Unseen: []int32{2}}}},

		"orders:0 has another owner": with(tiering.OtherOwner),
		"keeps the records":          with(tiering.NotInStore),
		"refuses to take over":       with(tiering.TakeOverRefused),
		"cannot be turned off":       with(tiering.DisablingStalled),
	} {
		if got := JudgeTiers(status, time.Now()); got.Status != statusBad || !strings.Contains(got.Detail, want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
