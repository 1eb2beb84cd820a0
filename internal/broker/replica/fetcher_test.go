package replica

import (
	"testing"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// fetchVersion is the version of the responses in these tests.
const fetchVersion = 17

// uncommitted returns a follower with one record above its high watermark, whose first request is under way.
func uncommitted(t *testing.T) (*fetcher, *copied) {
	b := startBroker(t)
	b.topic("t", 1, 1, []int32{self, 2})
	p := b.get("t", 0)
	mustAppend(t, p, "not replicated")
	p.become(isr.Partition{Replicas: []int32{self, 2}, ISR: []int32{2}, Leader: 2, LeaderEpoch: 1}, now)

	at, err := p.position(1)
	must(t, err)
	c := &copied{partition: p, key: partKey{id(1), 0}, epoch: 1, at: at, listed: true}
	f := &fetcher{r: b.set.replicator, parts: map[partKey]*copied{c.key: c}}
	return f, c
}

// idleResponse has a high watermark for that follower, and no records.
func idleResponse(session int32, tags *wire.Tags) []byte {
	var entry wire.FetchResponsePartitionData
	entry.Default()
	entry.HighWatermark = 5
	entry.Tags = tags

	response := wire.NewFetchResponse()
	response.SessionId = session
	response.Responses = make([]wire.FetchResponseFetchableTopicResponse, 1)
	response.Responses[0].TopicId = id(1)
	response.Responses[0].Partitions = []wire.FetchResponsePartitionData{entry}
	return response.Append(nil, fetchVersion)
}

func TestAFollowerWithoutASessionCommitsWhatItsLeaderHasCompared(t *testing.T) {
	f, c := uncommitted(t)

	must(t, f.answered(fetchVersion, idleResponse(0, wire.OneTag(tagged.Compared, nil))))
	equal(t, c.partition.HighWatermark(), 1)
}
