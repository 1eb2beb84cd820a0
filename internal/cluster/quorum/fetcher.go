package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// fetcher follows the voters while this node does not vote, by Fetch and FetchSnapshot of __cluster_metadata-0. It
// prefers the leader, which then knows how far this node is. It runs in its own goroutine.
type fetcher struct {
	opt      *Options
	log      *slog.Logger
	inbox    *inbox
	position *atomic.Pointer[position] // the observer's
	turned   <-chan struct{}

	failures int       // since the last answer; chooses another node
	timeouts int       // since the last answer; each gives the next node more time
	since    time.Time // when this node turned to another one than the leader
	reset    int32     // the epoch of a leader that does not have what this node has; 0 if there is none
	asked    time.Time // when it last asked for a vote
}

// fetched is what a voter has answered.
type fetched struct {
	leader, epoch int32
	high          int64
	entries       []*raftpb.Entry // behind the position of the request
	snap          snapshot
	data          []byte // of snap; nil without one
	done          chan struct{}
}

func (f *fetcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		p := f.position.Load()
		switch {
		case p.follow:
			f.follow(ctx, p)
		case p.moved:
			f.tellEndpoints(ctx, p)
		default:
			select {
			case <-f.turned:
			case <-ctx.Done():
			}
		}
	}
}

// servers returns where to ask, the best first. Nodes try the other voters in different orders, so that they do not all turn from
// a busy leader to the same one.
func (f *fetcher) servers(p *position) (list []string) {
	for _, leader := range []bool{true, false} {
		for i := range p.voters {
			v := p.voters[(i+int(f.opt.NodeID))%len(p.voters)]
			if (v.ID == p.leader) == leader && v.ID != f.opt.NodeID && len(v.Endpoints) > 0 {
				list = append(list, address(v))
			}
		}
	}
	for _, s := range f.opt.Servers {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

func address(v Voter) string {
	return net.JoinHostPort(v.Endpoints[0].Host, strconv.Itoa(int(v.Endpoints[0].Port)))
}

// follow asks once, and lets the loop apply the answer.
func (f *fetcher) follow(ctx context.Context, p *position) {
	timeout := f.opt.ElectionTimeout
	list := f.servers(p)
	if f.failures > 0 && f.failures%max(1, len(list)) == 0 || len(list) == 0 {
		if f.failures >= len(list) {
			f.tell(ctx, &fetched{leader: -1, epoch: p.leaderEpoch})
		}
		f.sleep(ctx, min(timeout/2, timeout/50*time.Duration(1+f.failures)))
		if len(list) == 0 {
			f.failures++
			return
		}
	}
	if at := f.failures % len(list); at == 0 {
		f.since = time.Now()
	} else if time.Since(f.since) > 10*timeout {
		f.failures = 0 // try the leader again
		return
	}
	addr := list[f.failures%len(list)]
	answer, err := f.fetch(ctx, addr, p)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		f.log.Debug("could not follow the metadata log", "event", "metadata_fetch_failed", "address", addr, "err", err)
		f.failures++
		if errors.Is(err, context.DeadlineExceeded) {
			f.timeouts++
		}
		return
	}
	f.timeouts = 0
	if f.failures%len(list) == 0 || p.leader < 0 { // the leader is known from now on, and comes first
		f.failures = 0
	}
	f.tell(ctx, answer)
	if p.join && answer.high <= p.next && time.Since(f.asked) >= timeout {
		f.asked = time.Now()
		f.askForVote(ctx, p)
	}
}

func (f *fetcher) sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// tell hands an answer to the loop and waits until it is applied.
func (f *fetcher) tell(ctx context.Context, a *fetched) {
	a.done = make(chan struct{})
	if !f.inbox.put(func(i *inbox) { i.fetched = a }) {
		return
	}
	select {
	case <-a.done:
	case <-ctx.Done():
	}
}

// fetch asks a node for what follows the position.
func (f *fetcher) fetch(ctx context.Context, addr string, p *position) (*fetched, error) {
	o := f.opt
	r := wire.NewFetchRequest()
	r.ClusterId = &o.ClusterID
	r.ReplicaState.ReplicaId = o.NodeID
	wait := cadence.Until(o.ElectionTimeout / 2) // so that the leader answers all observers at once
	r.MaxWaitMs, r.MinBytes, r.MaxBytes = int32((wait+time.Millisecond-1)/time.Millisecond), 1, maxFetch
	part := wire.FetchRequestFetchPartition{FetchOffset: p.next, LastFetchedEpoch: p.epoch, CurrentLeaderEpoch: p.leaderEpoch, LogStartOffset: -1,
		PartitionMaxBytes: maxFetch, ReplicaDirectoryId: o.Directory, HighWatermark: p.next}
	if f.reset > 0 || p.next < firstOffset {
		part.FetchOffset, part.LastFetchedEpoch, part.HighWatermark = 0, -1, 0
	}
	if p.leader < 0 {
		part.CurrentLeaderEpoch = -1
	}
	r.Topics = []wire.FetchRequestFetchTopic{{Topic: controller.ClusterMetadataTopic, TopicId: MetadataTopicID, Partitions: []wire.FetchRequestFetchPartition{part}}}

	// A busy voter would never catch up if its responses were always given up, and asked for again.
	m, err := f.call(ctx, addr, r, wait+o.ElectionTimeout*time.Duration(min(1+f.timeouts, longestFetchTimeout)))
	if err != nil {
		return nil, err
	}
	a, ok := m.(*wire.FetchResponse)
	if !ok || a.ErrorCode != 0 {
		return nil, answered(ok, a.ErrorCode)
	}
	if len(a.Responses) != 1 || len(a.Responses[0].Partitions) != 1 {
		return nil, errors.New("the response is not about the metadata log")
	}
	got := &a.Responses[0].Partitions[0]
	answer := &fetched{leader: got.CurrentLeader.LeaderId, epoch: got.CurrentLeader.LeaderEpoch, high: got.HighWatermark}
	switch code.Error(got.ErrorCode) {
	case 0:
	case code.FencedLeaderEpoch: // there is another leader, which the response names
		if answer.epoch > p.leaderEpoch || p.leader < 0 {
			return answer, nil
		}
		return nil, code.FencedLeaderEpoch
	default:
		return nil, answered(true, got.ErrorCode)
	}
	diverges := got.DivergingEpoch.EndOffset >= 0
	if answer.epoch < max(p.epoch, f.reset) || diverges && answer.epoch < p.leaderEpoch {
		return nil, code.FencedLeaderEpoch // it does not know yet that there is another leader
	}
	switch {
	case diverges:
		f.log.Warn("the voters do not have the metadata that this node has; taking theirs", "event", "metadata_diverged", "offset", p.next, "their_end", got.DivergingEpoch.EndOffset)
		f.reset = answer.epoch
		return answer, nil
	case got.SnapshotId.EndOffset > 0:
		answer.snap = snapshot{uint64(got.SnapshotId.EndOffset - 1), uint64(got.SnapshotId.Epoch)}
		if answer.data, err = f.fetchSnapshot(ctx, addr, answer.snap, answer.epoch); err == nil {
			f.reset = 0
		}
		return answer, err
	}
	answer.entries, err = entriesOf(slices.Clone(got.Records), part.FetchOffset)
	return answer, err
}

// longestFetchTimeout is how many election timeouts a voter gets at most to answer a fetch.
const longestFetchTimeout = 3

// maxFetch is how many bytes of records or of a snapshot one request asks for.
const maxFetch = 4 << 20

func (f *fetcher) call(ctx context.Context, addr string, m wire.Message, timeout time.Duration) (wire.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return f.opt.Call(ctx, addr, m)
}

// answered returns the error in a response.
func answered(ok bool, e int16) error {
	if !ok {
		return errors.New("the response has the wrong type")
	}
	return code.Error(e)
}

// entriesOf checks records that another node sent, and makes entries of them.
func entriesOf(b []byte, next int64) (entries []*raftpb.Entry, err error) {
	for len(b) > 0 {
		batch, rest, err := record.Next(b)
		if err != nil {
			return nil, fmt.Errorf("the records at offset %d: %w", next, err)
		}
		if err := batch.Check(); err != nil {
			return nil, fmt.Errorf("the record at offset %d: %w", next, err)
		}
		if err := batch.Validate(record.FromReplica); err != nil {
			return nil, fmt.Errorf("the record at offset %d: %w", next, err)
		}
		if batch.BaseOffset() != next || batch.Count() != 1 {
			return nil, fmt.Errorf("a batch of %d records at offset %d instead of one at %d", batch.Count(), batch.BaseOffset(), next)
		}
		term := uint64(batch.LeaderEpoch())
		place(batch, 0, 0)
		e, err := newEntry(uint64(next), term, batch)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
		b = rest
		next++
	}
	return entries, nil
}

// fetchSnapshot gets a snapshot piece by piece.
func (f *fetcher) fetchSnapshot(ctx context.Context, addr string, s snapshot, epoch int32) ([]byte, error) {
	o := f.opt
	var data []byte
	for {
		r := &wire.FetchSnapshotRequest{ClusterId: &o.ClusterID, ReplicaId: o.NodeID, MaxBytes: maxFetch}
		id := wire.FetchSnapshotRequestSnapshotId{EndOffset: int64(s.index) + 1, Epoch: int32(s.term)}
		r.Topics = []wire.FetchSnapshotRequestTopicSnapshot{{Name: controller.ClusterMetadataTopic, Partitions: []wire.FetchSnapshotRequestPartitionSnapshot{
			{CurrentLeaderEpoch: epoch, SnapshotId: id, Position: int64(len(data)), ReplicaDirectoryId: o.Directory}}}}
		m, err := f.call(ctx, addr, r, 5*o.ElectionTimeout)
		if err != nil {
			return nil, err
		}
		a, ok := m.(*wire.FetchSnapshotResponse)
		if !ok || a.ErrorCode != 0 {
			return nil, answered(ok, a.ErrorCode)
		}
		if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
			return nil, errors.New("the response is not about the metadata log")
		}
		p := &a.Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return nil, code.Error(p.ErrorCode)
		}
		if p.Position != int64(len(data)) || len(p.UnalignedRecords) == 0 || int64(len(data)+len(p.UnalignedRecords)) > p.Size {
			return nil, fmt.Errorf("snapshot %s: got %d bytes at %d of %d, after %d", s.name(), len(p.UnalignedRecords), p.Position, p.Size, len(data))
		}
		if data = append(data, p.UnalignedRecords...); int64(len(data)) == p.Size {
			return data, nil
		}
	}
}

// askForVote tells the leader that this node could vote. The leader decides when (see grow).
func (f *fetcher) askForVote(ctx context.Context, p *position) {
	o := f.opt
	r := &wire.AddRaftVoterRequest{ClusterId: &o.ClusterID, TimeoutMs: int32(o.ElectionTimeout / time.Millisecond), VoterId: o.NodeID, VoterDirectoryId: o.Directory}
	for _, e := range o.Endpoints {
		r.Listeners = append(r.Listeners, wire.AddRaftVoterRequestListener{Name: e.Listener, Host: e.Host, Port: e.Port})
	}
	f.tellLeader(ctx, p, r)
}

// tellEndpoints tells the leader where this voter is now.
func (f *fetcher) tellEndpoints(ctx context.Context, p *position) {
	o := f.opt
	i := slices.IndexFunc(p.voters, func(v Voter) bool { return v.Directory == o.Directory })
	if o.Clash != nil && i >= 0 && len(p.voters[i].Endpoints) > 0 {
		if err := o.Clash(ctx, address(p.voters[i])); err != nil {
			f.inbox.put(func(i *inbox) { i.clash = err })
			<-ctx.Done()
			return
		}
	}
	r := &wire.UpdateRaftVoterRequest{ClusterId: &o.ClusterID, CurrentLeaderEpoch: p.leaderEpoch, VoterId: o.NodeID, VoterDirectoryId: o.Directory}
	r.KRaftVersionFeature.MaxSupportedVersion = maxKRaftVersion
	for _, e := range o.Endpoints {
		r.Listeners = append(r.Listeners, wire.UpdateRaftVoterRequestListener{Name: e.Listener, Host: e.Host, Port: e.Port})
	}
	f.tellLeader(ctx, p, r)
	f.sleep(ctx, o.ElectionTimeout/4)
}

func (f *fetcher) tellLeader(ctx context.Context, p *position, r wire.Message) {
	i := slices.IndexFunc(p.voters, func(v Voter) bool { return v.ID == p.leader && len(v.Endpoints) > 0 })
	if i < 0 {
		return
	}
	if _, err := f.call(ctx, address(p.voters[i]), r, f.opt.ElectionTimeout); err != nil && ctx.Err() == nil {
		f.log.Debug("could not tell the leader about this controller", "event", "controller_unheard", "leader", p.leader, "err", err)
	}
}
