package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/keyindex"
)

// The budget of one query. It holds up the other requests of its connection, so the client asks again for more.
const (
	lookupReadBytes   = 64 << 20
	lookupAnswerBytes = 1 << 20
	lookupTime        = 250 * time.Millisecond
)

// lookupAPI serves the tagged field of ListOffsets that searches for keys.
type lookupAPI struct {
	*partitionAPIs
	indexes   *keyindex.Set // nil if the field is ignored
	throttles *throttles
}

// answer answers a query. What it reads of the logs counts as fetched, because the caller would otherwise have to fetch that.
func (api *lookupAPI) answer(ctx context.Context, c *rpc.Call, encoded []byte, r *rpc.Reply) wire.Message {
	q, err := lookup.ParseQuery(encoded)
	if err != nil {
		refuse(r, fmt.Errorf("the query for keys is invalid: %w", err))
		return nil
	}

	a := lookup.Answer{Results: make([]lookup.Result, len(q.Partitions))}
	if len(q.Partitions) > 0 && !api.allowed(c, auth.Read, auth.Topic, q.Topic) {
		for i := range a.Results {
			a.Results[i].ErrorCode = int16(code.TopicAuthorizationFailed)
		}
		return &wire.ListOffsetsResponse{Tags: ownTag(tagged.Lookup, a)}
	}

	account, owes := api.throttles.fetched.open(c)
	request := api.indexes.NewRequest(q, keyindex.Budget{
		ReadBytes:   int64(min(lookupReadBytes, api.throttles.fetched.most(account))),
		AnswerBytes: lookupAnswerBytes,
		Deadline:    time.Now().Add(lookupTime),
	})
	if owes > 0 { // another connection of the caller has used the quota
		request = nil
	}

	w, cancel := newWaits(ctx)
	defer cancel()
	for i, asked := range q.Partitions {
		if err := api.search(w, q, asked, request, &a, i); err != nil {
			a.Results[i] = lookup.Result{}
			a.Results[i].ErrorCode, _ = api.failure(err)
		}
	}

	r.Throttle = owes
	if request != nil {
		r.Throttle = api.throttles.fetched.charge(account, float64(request.ReadBytes()))
	}
	return &wire.ListOffsetsResponse{Tags: ownTag(tagged.Lookup, a)}
}

// search fills in the i-th result. Without a request, it only tells the partition's offsets.
func (api *lookupAPI) search(
	w waits, q *lookup.Query, asked lookup.Range, request *keyindex.Request, a *lookup.Answer, i int,
) error {
	p, err := api.led(q.Topic, asked.Partition, asked.LeaderEpoch)
	if err != nil {
		return err
	}

	// A query is about one topic, even if that is created again while it runs.
	id := p.TopicID()
	if a.TopicID != nil && wire.UUID(a.TopicID) != id {
		return code.InconsistentTopicId
	}
	a.TopicID = id[:]

	epoch, _ := p.Leading()
	log := p.Log()
	offsets, err := settledOffsets(w, p, epoch)
	if err != nil {
		return err
	}

	result := &a.Results[i]
	result.HighWatermark, result.End = offsets.HighWatermark, offsets.LastStable
	if q.All {
		result.End = offsets.HighWatermark
	}

	result.Reached = result.End
	if asked.Before > result.End { // the client has heard of more from another leader
		return code.OffsetNotAvailable
	}
	if asked.Before != lookup.FromEnd {
		result.Reached = asked.Before
	}

	if request != nil {
		var found keyindex.Found
		found, err = request.Search(w.store, log, asked.From, result.Reached)
		result.Reached = found.Reached
		result.Batches = found.Batches
		result.Sealed = found.Sealed
	}

	// Only a follower truncates its log, and a log that has moved to another directory is closed.
	if now, leads := p.Leading(); !leads || now != epoch || p.Log() != log {
		return code.NotLeaderOrFollower
	}

	// The log's start comes first, so that the partition's covers what the log has deleted.
	localStart := log.Bounds().Start
	result.Start = p.Start()

	switch {
	case w.store.Err() != nil:
		return code.RequestTimedOut
	case errors.Is(err, code.KafkaStorageError):
		return err
	}

	// A fetch gets uploaded records, waits for a repair, and says exactly what cannot be read.
	result.Scan = err != nil || result.Reached <= localStart && result.Reached > max(asked.From, result.Start)
	return nil
}

// settledOffsets returns the offsets of a partition that this broker leads in an epoch, once they include every record
// that a producer or a consumer has been told of.
func settledOffsets(w waits, p *replica.Partition, epoch int32) (*replica.ReadResult, error) {
	p.CatchUp(w.followers)
	p.AwaitFlush(w.flush)
	if !p.CaughtUp() {
		return nil, code.OffsetNotAvailable
	}

	// A consumer that reads from a former leader only waits, but a lookup would give an old value as the current one.
	if p.Outdated(time.Now()) {
		return nil, code.NotLeaderOrFollower
	}

	// A read at the end fails whenever a fetch would, for example while the partition is restored.
	var out replica.ReadResult
	defer out.Data.Release()

	err := p.Read(&replica.ReadQuery{Offset: p.Log().Bounds().End, LeaderEpoch: epoch, FetchedEpoch: -1}, &out)
	if errors.Is(err, code.OffsetOutOfRange) {
		err = code.OffsetNotAvailable
	}
	return &out, err
}
