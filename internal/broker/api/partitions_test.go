package api

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ListOffsets v0 answers with starts of segments, newest first.
func TestOffsetsBefore(t *testing.T) {
	segments := []segmentStart{{5, 100}, {10, 200}, {20, 300}}
	for _, test := range []struct {
		name      string
		segments  []segmentStart
		timestamp int64
		limit     int64
		most      int
		want      []int64
	}{
		{"latest", segments, latestTimestamp, 25, 10, []int64{25, 20, 10, 5}},
		{"latest, one", segments, latestTimestamp, 25, 1, []int64{25}},
		{"latest, none", segments, latestTimestamp, 25, 0, []int64{}},
		{"latest of an empty last segment", segments, latestTimestamp, 20, 10, []int64{20, 10, 5}},
		{"latest below the last segment", segments, latestTimestamp, 12, 10, []int64{12, 10, 5}},
		{"earliest", segments, earliestTimestamp, 25, 10, []int64{5}},
		{"before all", segments, 99, 25, 10, []int64{}},
		{"at a segment's last record", segments, 200, 25, 10, []int64{10, 5}},
		{"after all", segments, 800, 25, 2, []int64{20, 10}},
		{"in the future", segments, 1000, 25, 2, []int64{25, 20}},
		{"a negative number", segments, 800, 25, -1, []int64{}},
		{"an empty log", []segmentStart{{0, -1}}, latestTimestamp, 0, 5, []int64{0}},
	} {
		if got := offsetsBefore(test.segments, test.timestamp, test.limit, test.most, 900); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

// A special timestamp is known from its version on; what is no special timestamp is a time.
func TestSpecialTimestampsHaveVersions(t *testing.T) {
	for timestamp, since := range map[int64]int16{latestTimestamp: 0, earliestTimestamp: 0, maxTimestamp: 7, earliestLocalTimestamp: 8, latestTieredTimestamp: 9, earliestPendingUploadTs: 11, -7: 99, 0: 0, 1 << 60: 0} {
		for v := range int16(12) {
			if got := tooNew(timestamp, v); got != (v < since) {
				t.Errorf("timestamp %d in version %d: too new is %v", timestamp, v, got)
			}
		}
	}
}

// Every partition of a commit is answered in its place: by what was refused before the group saw it, or by the group.
func TestMergeCommit(t *testing.T) {
	id, gone := wire.UUID{1}, wire.UUID{2}
	at := func(list ...int32) (p []wire.OffsetCommitRequestOffsetCommitRequestPartition) {
		for _, i := range list {
			p = append(p, wire.OffsetCommitRequestOffsetCommitRequestPartition{PartitionIndex: i})
		}
		return p
	}
	q := &wire.OffsetCommitRequest{Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{
		{Name: "x", TopicId: id, Partitions: at(0, 9, 1)}, {Name: "gone", TopicId: gone, Partitions: at(0)}, {Name: "none", Partitions: at()},
	}}
	refused := []code.Error{code.None, code.UnknownTopicOrPartition, code.None, code.UnknownTopicId}
	done := &wire.OffsetCommitResponse{Topics: []wire.OffsetCommitResponseOffsetCommitResponseTopic{{Name: "x", TopicId: id,
		Partitions: []wire.OffsetCommitResponseOffsetCommitResponsePartition{{PartitionIndex: 0}, {PartitionIndex: 1, ErrorCode: int16(code.OffsetMetadataTooLarge)}}}}}
	check := func(refused []code.Error, body any, want ...code.Error) {
		t.Helper()
		a := mergeCommit(commitShape(q), refused, body)
		var got []code.Error
		for _, x := range a.Topics {
			for _, p := range x.Partitions {
				got = append(got, code.Error(p.ErrorCode))
			}
		}
		if len(a.Topics) != 2 || !slices.Equal(got, want) {
			t.Errorf("%d topics, codes %v, want %v", len(a.Topics), got, want)
		}
	}
	check(refused, done, code.None, code.UnknownTopicOrPartition, code.OffsetMetadataTooLarge, code.UnknownTopicId)
	// A shard that fails fails all that was left to it.
	const loading = code.CoordinatorLoadInProgress
	check(refused, loading, loading, code.UnknownTopicOrPartition, loading, code.UnknownTopicId)
	check(nil, loading, loading, loading, loading, loading)
}
