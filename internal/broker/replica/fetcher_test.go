package replica

import (
	"testing"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAFollowerCommitsNothingThatItsLeaderMayNotHaveCompared(t *testing.T) {
	const version = 17

	b := startBroker(t)
	b.topic("t", 1, 1, []int32{self, 2})
	p := b.get("t", 0)
	mustAppend(t, p, "not replicated")
	p.become(isr.Partition{Replicas: []int32{self, 2}, ISR: []int32{2}, Leader: 2, LeaderEpoch: 1}, now)

	at, err := p.position(1)
	must(t, err)
	c := &copied{partition: p, key: partKey{id(1), 0}, epoch: 1, at: at, listed: true}
	f := &fetcher{r: b.set.replicator, parts: map[partKey]*copied{c.key: c}}

	var entry wire.FetchResponsePartitionData
	entry.Default()
	entry.HighWatermark = 5

	response := wire.NewFetchResponse()
	response.SessionId = 7
	response.Responses = make([]wire.FetchResponseFetchableTopicResponse, 1)
	response.Responses[0].TopicId = id(1)
	response.Responses[0].Partitions = []wire.FetchResponsePartitionData{entry}

	must(t, f.answered(version, response.Append(nil, version)))
	equal(t, p.HighWatermark(), 0)
	equal(t, c.named, true)

	must(t, f.answered(version, response.Append(nil, version)))
	equal(t, p.HighWatermark(), 1)
}
