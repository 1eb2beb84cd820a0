package api

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/changes"
)

// routineAPIs move records, or belong to the daily work of clients and nodes.
var routineAPIs = strings.Fields(`Produce Fetch Metadata ApiVersions FindCoordinator OffsetFetch OffsetForLeaderEpoch
	SaslHandshake SaslAuthenticate GetTelemetrySubscriptions PushTelemetry JoinGroup SyncGroup
	InitProducerId AddPartitionsToTxn AddOffsetsToTxn TxnOffsetCommit EndTxn ShareFetch ShareAcknowledge
	InitializeShareGroupState ReadShareGroupState WriteShareGroupState DeleteShareGroupState ReadShareGroupStateSummary
	StreamsGroupTopologyDescriptionUpdate`)

func TestEveryAPIIsAuditedOrKnownToChangeNothing(t *testing.T) {
	for _, s := range Services() {
		reads := strings.Contains(s.Name, "Describe") || strings.HasPrefix(s.Name, "List")
		exempt := reads || strings.HasSuffix(s.Name, "Heartbeat") || slices.Contains(routineAPIs, s.Name)
		if changes.Covers(s.Key) == exempt {
			t.Errorf("%s: audited is %t", s.Name, exempt)
		}
	}
}

func TestOnlyTheFirstCommitsOfASeriesCountAsResets(t *testing.T) {
	var commits outsideCommits
	now := time.Unix(0, 0)
	isReset := func(group string, pause time.Duration) bool {
		now = now.Add(pause)
		commits.note(group, now)
		return commits.takeReset()
	}

	for i := range 500 {
		if isReset("flink", time.Minute) != (i < maxResets) {
			t.Fatalf("commit %d is judged wrongly", i)
		}
	}
	if !isReset("other", 0) || !isReset("flink", 2*seriesPause) || commits.takeReset() {
		t.Error("another group and a pause must each begin a series, and a member's commit is no reset")
	}
}
