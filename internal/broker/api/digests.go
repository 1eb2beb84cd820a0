package api

import (
	"encoding/binary"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// What one request may read for digests. The partitions beyond that get none, so the caller fetches their batches.
const (
	digestReadBytes = 64 << 20
	digestTime      = 2 * time.Second
)

// digester serves the field tagged.Digest in the partitions of one ListOffsets request.
type digester struct {
	api  *partitionAPIs
	call *rpc.Call

	// The rest is set by the first partition that asks.
	deadline time.Time
	account  account
	limit    int
	read     int
}

// answer returns the tags of a partition in the response. They are nil unless it asks for a digest, and that can be read at once.
func (d *digester) answer(topic string, asked *wire.ListOffsetsRequestListOffsetsPartition) *wire.Tags {
	encoded, _ := asked.Tags.Field(tagged.Digest)
	if len(encoded) != 8 || !d.hasBudget() || !d.api.allowed(d.call, auth.Read, auth.Topic, topic) {
		return nil
	}

	p, err := d.api.led(topic, asked.PartitionIndex, asked.CurrentLeaderEpoch)
	if err != nil {
		return nil
	}

	query := replica.ReadQuery{
		Offset:       int64(binary.BigEndian.Uint64(encoded)),
		MaxBytes:     1,
		MinOne:       true,
		LeaderEpoch:  asked.CurrentLeaderEpoch,
		FetchedEpoch: record.NoLeaderEpoch,
		Class:        iosched.Consume,
	}
	if query.Offset < p.Log().Bounds().Start { // a read would begin a download from the store
		return nil
	}

	var result replica.ReadResult
	defer result.Data.Release()
	if p.Read(&query, &result) != nil {
		return nil
	}
	d.read += result.Data.Len()

	batch, _, err := record.Next(result.Data.Bytes())
	if err != nil || batch.LastOffset() < query.Offset {
		return nil
	}

	digest := mirroring.DigestOf(batch)
	return wire.OneTag(tagged.Digest, digest[:])
}

func (d *digester) hasBudget() bool {
	if d.deadline.IsZero() {
		fetched := &d.api.lookup.throttles.fetched
		account, owes := fetched.open(d.call)

		d.deadline = time.Now().Add(digestTime)
		d.account = account
		if owes <= 0 {
			d.limit = int(min(digestReadBytes, fetched.most(account)))
		}
	}
	return d.read < d.limit && time.Now().Before(d.deadline)
}

// charge counts what was read as fetched, because the caller would otherwise have to fetch it.
func (d *digester) charge(r *rpc.Reply) {
	if d.read > 0 {
		r.Throttle = d.api.lookup.throttles.fetched.charge(d.account, float64(d.read))
	}
}
