package integration_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAMirrorTopicIsTiered(t *testing.T) {
	const far = 5_000_000_000
	w := start(t, 3)
	w.create(1, 3, mirroring.KeyName+"=west", "retention.ms=1")
	mirror := func(end, start int64, batches ...[]byte) {
		t.Helper()
		w.must(w.AppendMirrored(t, w.client, topic, mirroring.Append{Mirror: "west", End: end, Start: start}, batches...))
	}

	// The open transaction follows a gap.
	mirror(0, far+1, testcluster.Batch(-1, far, far+1, far+5), testcluster.Batch(4, far+20))
	w.awaitOffset(0, latestTiered, far+19)
	mirror(far+21, far+1, testcluster.Marker(4, far+21, record.ControlAbort), testcluster.Batch(-1, 2*far))
	w.evict(0)
	w.awaitOffset(0, earliest, far+1)

	for tier := range w.image().Tiers() {
		manifest, err := w.store.Get(w.ctx, tier.Manifest, 1<<20)
		w.must(err)
		if !strings.Contains(string(manifest), `"max_producer_id":-1`) {
			t.Errorf("a mirrored producer id counts in %s", manifest)
		}
	}

	w.Kill(w.Leader(t, topic, 0))
	var got []int64
	reader := w.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(got, 2*far) {
		fetches := reader.PollFetches(w.ctx)
		w.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, r.Offset) })
	}
	if want := []int64{far + 1, far + 5, 2 * far}; !slices.Equal(got, want) {
		t.Errorf("got the offsets %v, want %v", got, want)
	}

	mirror(2*far+1, far+6)
	w.awaitOffset(0, earliest, far+6)

	for _, event := range []string{"tier_gap", "tier_upload_failed"} {
		if strings.Contains(w.logs(), event) {
			t.Errorf("a node has logged %s", event)
		}
	}
}

func TestAStandbyUploadsOnlyWhatNoFailoverCanChange(t *testing.T) {
	w := start(t, 3)
	w.create(1, 3, mirroring.KeyName+"=west", mirroring.KeyStandby+"=true")
	mirror := func(end, floor int64, batches ...[]byte) {
		t.Helper()
		a := mirroring.Append{Mirror: "west", End: end, Floor: floor, HasFloor: true}
		w.must(w.AppendMirrored(t, w.client, topic, a, batches...))
	}
	truncate := func(id string, end int64) error {
		target := standby.Target{Topic: topic, End: end}
		refused, err := standby.Truncate(w.ctx, &client.Client{Client: w.client}, "west", id, []standby.Target{target})
		w.must(err)
		return refused[target]
	}

	// The transaction is open at the floor.
	mirror(0, 0, testcluster.Batch(-1, 0, 1), testcluster.Batch(4, 2), testcluster.Marker(4, 3, record.ControlAbort))
	mirror(4, 3, testcluster.Batch(-1, 4))
	w.awaitOffset(0, latestTiered, 1)
	if err := truncate("low", 0); !errors.Is(err, standby.ErrPassed) {
		t.Errorf("got %v for uploaded records", err)
	}

	w.must(truncate("cut", 3))
	mirror(3, 5, testcluster.Marker(4, 3, record.ControlCommit), testcluster.Batch(-1, 4))
	w.evict(0)

	var got []int64
	reader := w.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(got, 4) {
		fetches := reader.PollFetches(w.ctx)
		w.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, r.Offset) })
	}
	if want := []int64{0, 1, 2, 4}; !slices.Equal(got, want) {
		t.Errorf("got the offsets %v, want %v", got, want)
	}
}
