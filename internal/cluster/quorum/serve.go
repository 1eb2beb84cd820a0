package quorum

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// MetadataTopicID is the id of __cluster_metadata, which no record gives it.
var MetadataTopicID = wire.UUID{15: 1}

// server answers other nodes' fetches of the metadata log. It is safe for concurrent use, and never waits for the loop.
type server struct {
	opt      *Options
	log      *slog.Logger
	inbox    *inbox // for reports of damage
	activity *activity
	snaps    *snapshots // only to read files; it has no list

	served    atomic.Pointer[served]    // written by the loop; never nil once New has returned
	damaged   atomic.Pointer[inventory] // set while this node restores its metadata
	watchers  watchers
	observers observers
	lastRead  sharedRead
}

// publish replaces what is served, and wakes the watchers unless all that is new may be deferred.
func (srv *server) publish(s served) {
	old := srv.served.Load()
	news := old == nil || !s.equalExceptHigh(old) || s.high != old.high && len(s.askers) > 0
	if !news && s.high == old.high {
		return
	}

	srv.served.Store(&s)
	if news {
		srv.watchers.wake()
	}
}

// served is what answers to other nodes' fetches are made of. They do not go through the loop, which may wait for
// the disk.
type served struct {
	start, high   int64 // the committed part of the log
	startEpoch    int32 // of the record before start
	snap          snapshot
	leader, epoch int32
	leading       bool
	settled       bool // something of the leader's epoch is committed, and so everything before it
	votes         bool
	voters        []Voter
	released      int64   // see pacer
	askers        []int32 // likewise
}

func (s *served) equalExceptHigh(o *served) bool {
	sameVoters := len(s.voters) == len(o.voters) && (len(s.voters) == 0 || &s.voters[0] == &o.voters[0])
	return s.start == o.start && s.snap == o.snap && s.leader == o.leader && s.epoch == o.epoch && s.leading == o.leading &&
		s.settled == o.settled && s.votes == o.votes && sameVoters && s.released == o.released && slices.Equal(s.askers, o.askers)
}

// highFor returns the high watermark that a node is told, which asks for the records from an offset on.
func (s *served) highFor(node int32, offset int64) int64 {
	if slices.Contains(s.askers, node) {
		return s.high
	}
	return min(max(s.released, offset), s.high)
}

// watchers are woken when what this node serves has changed.
type watchers struct {
	mu  sync.Mutex // guards set
	set map[Waker]struct{}
}

// Waker is told that something has happened. Wake must return at once.
type Waker = interface{ Wake() }

func (w *watchers) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for k := range w.set {
		k.Wake()
	}
}

// connected reports whether this voter leads, or heard from the leader within an election timeout. Others could
// be cut off, and would keep an observer back. A leader that has waited for its disk for that long may have been replaced.
func (srv *server) connected(s *served, now time.Time) bool {
	if !s.votes || s.leader < 0 {
		return false
	}
	last := srv.activity.heardAt.Load()
	if s.leading {
		if srv.activity.unconfirmed.Load() {
			return false
		}
		if last = srv.activity.storingAt.Load(); last == 0 {
			return true
		}
	}
	return now.Sub(srv.activity.born)-time.Duration(last) <= srv.opt.ElectionTimeout
}

// watch implements Quorum.Watch.
func (srv *server) watch(w Waker) {
	srv.watchers.mu.Lock()
	defer srv.watchers.mu.Unlock()
	if srv.watchers.set == nil {
		srv.watchers.set = map[Waker]struct{}{}
	}
	srv.watchers.set[w] = struct{}{}
}

// unwatch implements Quorum.Unwatch.
func (srv *server) unwatch(w Waker) {
	srv.watchers.mu.Lock()
	defer srv.watchers.mu.Unlock()
	delete(srv.watchers.set, w)
}

// fetch implements Quorum.Fetch.
func (srv *server) fetch(r *wire.FetchRequest, last bool) *wire.FetchResponse {
	a := wire.NewFetchResponse()
	if r.ClusterId != nil && *r.ClusterId != srv.opt.ClusterID {
		a.ErrorCode = int16(code.InconsistentClusterId)
		return a
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 || r.Topics[0].Partitions[0].Partition != 0 {
		a.ErrorCode = int16(code.InvalidRequest)
		return a
	}
	s, now, asked := srv.served.Load(), time.Now(), &r.Topics[0].Partitions[0]
	replica := max(r.ReplicaState.ReplicaId, r.ReplicaId)
	high := s.highFor(replica, asked.FetchOffset)
	if asked.CurrentLeaderEpoch < 0 || asked.FetchOffset < s.start { // it may be starting, and needs all that is committed
		high = s.high
	}

	p := wire.FetchResponsePartitionData{}
	p.Default()
	p.HighWatermark = high
	p.LastStableOffset = -1
	p.LogStartOffset = s.start
	p.Records = []byte{}
	p.AbortedTransactions = nil
	p.CurrentLeader.LeaderId, p.CurrentLeader.LeaderEpoch = s.leader, s.epoch
	before := s.startEpoch // the epoch of the record before the one that is asked for
	if asked.FetchOffset > s.start && asked.FetchOffset <= s.high {
		before = srv.opt.Log.EpochAt(asked.FetchOffset - 1)
	}
	switch {
	case s.leading && srv.activity.unconfirmed.Load() && !last:
		return nil // a majority may answer in time
	case !srv.connected(s, now):
		p.ErrorCode = int16(code.NotLeaderOrFollower)
	case asked.CurrentLeaderEpoch > s.epoch:
		p.ErrorCode = int16(code.UnknownLeaderEpoch)
	case asked.CurrentLeaderEpoch >= 0 && asked.CurrentLeaderEpoch < s.epoch:
		p.ErrorCode = int16(code.FencedLeaderEpoch)
	case asked.FetchOffset < s.start:
		p.SnapshotId.EndOffset, p.SnapshotId.Epoch = int64(s.snap.index)+1, int32(s.snap.term)
	case asked.FetchOffset > s.high && (!s.leading || !s.settled || asked.LastFetchedEpoch >= s.epoch):
		if !last {
			return nil // this voter is behind
		}
	case asked.FetchOffset > s.high, asked.LastFetchedEpoch >= 0 && asked.LastFetchedEpoch != before: // as after a recovery from a voter that was behind
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = before, min(asked.FetchOffset, s.high)
	case asked.FetchOffset < high:
		size := int(min(asked.PartitionMaxBytes, r.MaxBytes, maxFetch))
		b, err := srv.lastRead.read(srv.opt.Log, span{from: asked.FetchOffset, to: high, size: size, epoch: s.epoch})
		if err != nil { // also when the log was replaced by a snapshot just now
			srv.reportDamage(damage{index: uint64(asked.FetchOffset), err: err})
			srv.log.Warn("could not read the metadata log for another node", "event", "metadata_fetch_unreadable", "offset", asked.FetchOffset, "err", err)
			p.ErrorCode = int16(code.KafkaStorageError)
			break
		}
		p.Records = b
	case !last && asked.HighWatermark >= high && asked.CurrentLeaderEpoch >= 0:
		return nil
	}
	if p.ErrorCode == 0 && s.leading && replica >= 0 && asked.ReplicaDirectoryId != (wire.UUID{}) {
		srv.observers.note(progress{id: replica, directory: asked.ReplicaDirectoryId, end: asked.FetchOffset, at: now}, high)
	}
	a.Responses = []wire.FetchResponseFetchableTopicResponse{{Topic: r.Topics[0].Topic, TopicId: r.Topics[0].TopicId, Partitions: []wire.FetchResponsePartitionData{p}}}
	for _, v := range s.voters {
		if v.ID == s.leader && len(v.Endpoints) > 0 {
			a.NodeEndpoints = []wire.FetchResponseNodeEndpoint{{NodeId: v.ID, Host: v.Endpoints[0].Host, Port: int32(v.Endpoints[0].Port)}}
		}
	}
	return a
}

// fetchSnapshot implements Quorum.FetchSnapshot.
func (srv *server) fetchSnapshot(r *wire.FetchSnapshotRequest) *wire.FetchSnapshotResponse {
	a := &wire.FetchSnapshotResponse{}
	if r.ClusterId != nil && *r.ClusterId != srv.opt.ClusterID {
		a.ErrorCode = int16(code.InconsistentClusterId)
		return a
	}
	if query, ok := r.Tags.Field(tagged.Restore); ok {
		return srv.serveRestore(query)
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		a.ErrorCode = int16(code.InvalidRequest)
		return a
	}
	s, asked := srv.served.Load(), &r.Topics[0].Partitions[0]
	p := wire.FetchSnapshotResponsePartitionSnapshot{Index: asked.Partition, Position: asked.Position, UnalignedRecords: []byte{}}
	p.SnapshotId.EndOffset, p.SnapshotId.Epoch = asked.SnapshotId.EndOffset, asked.SnapshotId.Epoch
	p.CurrentLeader.LeaderId, p.CurrentLeader.LeaderEpoch = s.leader, s.epoch
	switch {
	case r.Topics[0].Name != controller.ClusterMetadataTopic || asked.Partition != 0:
		p.ErrorCode = int16(code.UnknownTopicOrPartition)
	case !srv.connected(s, time.Now()):
		p.ErrorCode = int16(code.NotLeaderOrFollower)
	case asked.SnapshotId.EndOffset <= 0 || asked.Position < 0:
		p.ErrorCode = int16(code.SnapshotNotFound)
	default:
		snap := snapshot{uint64(asked.SnapshotId.EndOffset - 1), uint64(asked.SnapshotId.Epoch)}
		var err error
		if asked.Position == 0 && snap == s.snap { // or the other node would fetch the same damage again and again
			if _, _, err = srv.snaps.load(snap, srv.opt.ClusterID); err != nil {
				srv.reportDamage(damage{snap: snap, err: err})
			}
		}
		if err == nil {
			p.Size, p.UnalignedRecords, err = srv.piece(snap, asked.Position, int(max(1, min(r.MaxBytes, maxFetch))))
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			p.ErrorCode = int16(code.SnapshotNotFound)
		case err != nil:
			srv.log.Warn("could not read a snapshot of the metadata for another node", "event", "metadata_fetch_unreadable", "snapshot", snap.name(), "err", err)
			p.ErrorCode = int16(code.KafkaStorageError)
		case asked.Position > p.Size:
			p.ErrorCode = int16(code.PositionOutOfRange)
		}
	}
	a.Topics = []wire.FetchSnapshotResponseTopicSnapshot{{Name: r.Topics[0].Name, Partitions: []wire.FetchSnapshotResponsePartitionSnapshot{p}}}
	return a
}

// piece reads up to max bytes of a snapshot.
func (srv *server) piece(s snapshot, at int64, max int) (size int64, b []byte, err error) {
	f, err := srv.opt.FS.Open(path.Join(srv.opt.Path, s.name()))
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	if size, err = f.Size(); err != nil || at >= size {
		return size, []byte{}, err
	}
	b = make([]byte, min(int64(max), size-at))
	if n, err := f.ReadAt(b, at); n < len(b) {
		return size, nil, err
	}
	return size, b, nil
}

// reportDamage tells the loop about damage that another goroutine has found.
func (srv *server) reportDamage(d damage) {
	srv.inbox.put(func(i *inbox) { i.damage = append(i.damage, d) })
}
