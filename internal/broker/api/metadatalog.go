package api

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// MetadataLog is this node's copy of the metadata log, from which nodes without a vote fetch.
type MetadataLog interface {
	// Fetch answers a Fetch of the log, or returns nil if there is nothing new and last is not set.
	Fetch(q *wire.FetchRequest, last bool) *wire.FetchResponse
	// FetchSnapshot answers with a piece of a snapshot. It reads the disk.
	FetchSnapshot(q *wire.FetchSnapshotRequest) *wire.FetchSnapshotResponse
	// Watch wakes w whenever Fetch may have another answer, until Unwatch.
	Watch(w rpc.Waker)
	Unwatch(w rpc.Waker)
}

// metadataTopicID returns the id of the metadata log, which every cluster has.
func metadataTopicID() wire.UUID { return wire.UUID{15: 1} }

// isMetadataLog reports whether a Fetch is for the metadata log.
func isMetadataLog(q wire.FetchReader) bool {
	p, ok := q.Next()
	return ok && (p.TopicID == metadataTopicID() || p.Topic == controller.ClusterMetadataTopic)
}

// fetchMetadata answers a node that fetches the metadata log.
func (api *fetchAPI) fetchMetadata(c *rpc.Call, r *rpc.Reply) {
	q := new(wire.FetchRequest)
	d := wire.NewDecoder(slices.Clone(c.Body)) // the reply may be parked
	if q.Decode(&d, c.Header.Version); d.Err() != nil {
		refuse(r, d.Err())
		return
	}
	f := &metadataFetch{log: api.metadata, q: q, version: c.Header.Version, deadline: c.Arrived.Add(time.Duration(max(q.MaxWaitMs, 0)) * time.Millisecond)}
	if !f.Finish(r, c.Arrived) {
		r.Park(f)
	}
}

// metadataFetch waits for records of the metadata log. It implements rpc.Ending.
type metadataFetch struct {
	log      MetadataLog
	q        *wire.FetchRequest
	version  int16
	deadline time.Time
	waker    rpc.Waker // nil while it does not wait
}

// Await implements rpc.Parked.
func (f *metadataFetch) Await(w rpc.Waker) {
	f.waker = w
	f.log.Watch(w)
}

// Deadline implements rpc.Parked.
func (f *metadataFetch) Deadline() time.Time { return f.deadline }

// Finish implements rpc.Parked.
func (f *metadataFetch) Finish(r *rpc.Reply, now time.Time) bool {
	a := f.log.Fetch(f.q, !now.Before(f.deadline))
	if a == nil {
		return false
	}
	f.Drop()
	r.Buf = a.Append(r.Buf, f.version)
	return true
}

// End implements rpc.Ending.
func (f *metadataFetch) End(r *rpc.Reply) bool { return f.Finish(r, f.deadline) }

// Drop implements rpc.Parked.
func (f *metadataFetch) Drop() {
	if f.waker != nil {
		f.log.Unwatch(f.waker)
	}
}
