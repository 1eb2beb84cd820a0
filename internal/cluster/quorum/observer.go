package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// NewObserver is New for a node that does not vote, or not yet. It may begin with an empty directory, and gets
// the metadata from the voters, which Options.Servers or an older copy of the log name. It follows them until
// it gets a vote itself, and then takes part in elections without a restart, with the log that it has.
func NewObserver(o ObserverOptions) (*Quorum, error) {
	o.observe = true
	return New(o)
}

// ObserverOptions configure an observer. Voters and Partition are not used; Call, Transport and Servers must be set.
type ObserverOptions = Options

// MetadataTopicID is the id of __cluster_metadata, which no record gives it.
var MetadataTopicID = wire.UUID{15: 1}

// position is how far this node is, for the goroutine that fetches.
type position struct {
	next        int64 // everything before this offset is committed and applied
	epoch       int32 // of the record before it
	leader      int32 // -1 when unknown
	leaderEpoch int32
	voters      []Voter
	follow      bool // no leader sends this node the log, so it has to fetch it
	join        bool // it would like to vote
	moved       bool // the list of voters has an old address of it
}

// publish tells the fetching goroutine and other nodes' requests where this node is.
func (q *Quorum) publish() {
	votes := q.votes()
	s := q.status.Load()
	served := served{start: int64(q.raft.first), startEpoch: int32(q.raft.firstTerm), high: int64(q.applied) + 1, snap: q.snaps.newest(),
		leader: s.leader, epoch: s.epoch, leading: q.leading, settled: q.appliedTerm == q.term, votes: votes, voters: q.members.voters}
	if old := q.served.Load(); old == nil || !served.equal(old) {
		q.served.Store(&served)
		q.watchers.wake()
	}
	if q.opt.Call == nil {
		return
	}
	p := position{next: int64(q.applied) + 1, epoch: int32(q.appliedTerm), leader: s.leader, leaderEpoch: s.epoch, voters: q.members.voters,
		follow: !votes || q.lost, join: q.opt.AutoJoin && !votes && q.live && (!q.removed || q.AwaitsVote()) && len(q.opt.Endpoints) > 0,
		moved: votes && !q.leading && s.known && q.moved()}
	if old := q.position.Load(); old != nil && old.follow == p.follow && old.moved == p.moved {
		q.position.Store(&p)
		return
	}
	q.position.Store(&p)
	select {
	case q.turned <- struct{}{}:
	default:
	}
}

// moved reports whether the list of voters has other endpoints for this one than it has now.
func (q *Quorum) moved() bool {
	me, votes := q.voters[q.self]
	return votes && q.opt.Endpoints != nil && !slices.Equal(me.Endpoints, q.opt.Endpoints)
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

// fetcher follows the voters while this node does not vote, by Fetch and FetchSnapshot of __cluster_metadata-0. It
// prefers the leader, which then knows how far this node is.
type fetcher struct {
	q        *Quorum
	failures int       // since the last answer; chooses another node
	since    time.Time // when this node turned to another one than the leader
	reset    int32     // the epoch of a leader that does not have what this node has; 0 if there is none
	asked    time.Time // when it last asked for a vote
}

func (f *fetcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		p := f.q.position.Load()
		switch {
		case p.follow:
			f.follow(ctx, p)
		case p.moved:
			f.tellEndpoints(ctx, p)
		default:
			select {
			case <-f.q.turned:
			case <-ctx.Done():
			}
		}
	}
}

// servers returns where to ask, the best first.
func (f *fetcher) servers(p *position) (list []string) {
	for _, leader := range []bool{true, false} {
		for _, v := range p.voters {
			if (v.ID == p.leader) == leader && v.ID != f.q.opt.NodeID && len(v.Endpoints) > 0 {
				list = append(list, address(v))
			}
		}
	}
	for _, s := range f.q.opt.Servers {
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
	timeout := f.q.opt.ElectionTimeout
	list := f.servers(p)
	if f.failures > 0 && f.failures%max(1, len(list)) == 0 || len(list) == 0 {
		if f.failures >= len(list) {
			f.q.tell(ctx, &fetched{leader: -1, epoch: p.leaderEpoch})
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
		f.q.log.Debug("could not follow the metadata log", "event", "metadata_fetch_failed", "address", addr, "err", err)
		f.failures++
		return
	}
	if f.failures%len(list) == 0 || p.leader < 0 { // the leader is known from now on, and comes first
		f.failures = 0
	}
	f.q.tell(ctx, answer)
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
func (q *Quorum) tell(ctx context.Context, a *fetched) {
	a.done = make(chan struct{})
	if !q.inbox.put(func(i *inbox) { i.fetched = a }) {
		return
	}
	select {
	case <-a.done:
	case <-ctx.Done():
	}
}

// fetch asks a node for what follows the position.
func (f *fetcher) fetch(ctx context.Context, addr string, p *position) (*fetched, error) {
	o := &f.q.opt
	r := wire.NewFetchRequest()
	r.ClusterId = &o.ClusterID
	r.ReplicaState.ReplicaId = o.NodeID
	wait := o.ElectionTimeout / 2
	r.MaxWaitMs, r.MinBytes, r.MaxBytes = int32(wait/time.Millisecond), 1, maxFetch
	part := wire.FetchRequestFetchPartition{FetchOffset: p.next, LastFetchedEpoch: p.epoch, CurrentLeaderEpoch: p.leaderEpoch, LogStartOffset: -1,
		PartitionMaxBytes: maxFetch, ReplicaDirectoryId: o.Directory, HighWatermark: p.next}
	if f.reset > 0 || p.next < firstOffset {
		part.FetchOffset, part.LastFetchedEpoch, part.HighWatermark = 0, -1, 0
	}
	if p.leader < 0 {
		part.CurrentLeaderEpoch = -1
	}
	r.Topics = []wire.FetchRequestFetchTopic{{Topic: controller.ClusterMetadataTopic, TopicId: MetadataTopicID, Partitions: []wire.FetchRequestFetchPartition{part}}}
	m, err := f.call(ctx, addr, r, wait+o.ElectionTimeout)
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
		f.q.log.Warn("the voters do not have the metadata that this node has; taking theirs", "event", "metadata_diverged", "offset", p.next, "their_end", got.DivergingEpoch.EndOffset)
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

// maxFetch is how many bytes of records or of a snapshot one request asks for.
const maxFetch = 4 << 20

func (f *fetcher) call(ctx context.Context, addr string, m wire.Message, timeout time.Duration) (wire.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return f.q.opt.Call(ctx, addr, m)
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
	o := &f.q.opt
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
		if p.Position != int64(len(data)) || p.Size > maxSnapshotBytes || len(p.UnalignedRecords) == 0 || int64(len(data)+len(p.UnalignedRecords)) > p.Size {
			return nil, fmt.Errorf("snapshot %s: got %d bytes at %d of %d, after %d", s.name(), len(p.UnalignedRecords), p.Position, p.Size, len(data))
		}
		if data = append(data, p.UnalignedRecords...); int64(len(data)) == p.Size {
			return data, nil
		}
	}
}

// adopt applies what was fetched. Everything in it is committed, so raft can take it as if the leader had sent it.
func (q *Quorum) adopt(f *fetched) error {
	defer close(f.done)
	if !q.position.Load().follow {
		return nil // a leader has taken care of this node meanwhile
	}
	q.told = status{leader: f.leader, epoch: f.epoch, known: f.leader >= 0}
	defer func() { q.setStatus(); q.publish() }()
	leader := uint64(1)
	for id, v := range q.voters {
		if v.ID == f.leader {
			leader = id
		}
	}
	if f.leader < 0 || f.epoch < 0 || leader == q.self { // a voter may not have heard yet that this one has resigned
		return nil
	}
	if f.data != nil {
		if err := q.replace(f.snap, f.data); err != nil {
			return err
		}
		return q.caughtUp(f)
	}
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), From: &leader, To: &q.self, Term: new(max(uint64(f.epoch), q.term)),
		Index: new(q.applied), LogTerm: new(q.appliedTerm), Entries: f.entries, Commit: new(max(uint64(max(f.high, 1)-1), q.applied))}
	if len(f.entries) > 0 && f.entries[0].GetIndex() != q.applied+1 {
		return nil // the leader itself sent more meanwhile
	}
	q.muted = true // nobody expects raft's answer
	defer func() { q.muted = false }()
	if err := q.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
		return fmt.Errorf("quorum: apply what was fetched: %w", err)
	}
	if err := q.advance(); err != nil {
		return err
	}
	return q.caughtUp(f)
}

// caughtUp ends the replay when everything that was committed is applied.
func (q *Quorum) caughtUp(f *fetched) error {
	if !q.live && q.applied > 0 && int64(q.applied)+1 >= f.high {
		q.live = true
		q.opt.Feed.Publish(nil, q.image)
	}
	return nil
}

// replace takes a snapshot from a voter. It can be older than what this node has, if the cluster was recovered
// from a voter that was behind.
func (q *Quorum) replace(s snapshot, data []byte) error {
	if _, _, err := parseSnapshot(data, s, q.opt.ClusterID); err != nil {
		q.log.Error("a voter sent a damaged snapshot of the metadata", "event", "metadata_snapshot_refused", "snapshot", s.name(), "err", err)
		return nil
	}
	if q.snaps.writing {
		if err := q.snapshotWritten(<-q.snaps.done); err != nil {
			return err
		}
	}
	// The term comes first, as in persist. The commit index must not cover entries that are about to go.
	hard := &raftpb.HardState{Term: new(max(q.raft.hard.GetTerm(), s.term)), Commit: new(min(q.commit, s.index))}
	if hard.GetTerm() == q.raft.hard.GetTerm() {
		hard.Vote = q.raft.hard.Vote
	}
	if err := writeState(q.opt.FS, q.opt.Path, hard); err != nil {
		return err
	}
	if s.index <= q.applied {
		err := q.opt.Log.ResetTo(int64(s.index) + 1)
		if err == nil {
			err = q.snaps.removeFrom(s.index)
		}
		if err != nil {
			return fmt.Errorf("quorum: drop what the voters do not have: %w", err)
		}
	}
	if err := q.install(&raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{Index: &s.index, Term: &s.term}}); err != nil {
		return err
	}
	q.commit = s.index
	hard.Commit = &s.index // a start takes it from the snapshot
	q.raft.hard = hard
	q.term, q.lead = q.raft.hard.GetTerm(), 0
	return q.join()
}

// askForVote tells the leader that this node could vote. The leader decides when (see grow).
func (f *fetcher) askForVote(ctx context.Context, p *position) {
	o := &f.q.opt
	r := &wire.AddRaftVoterRequest{ClusterId: &o.ClusterID, TimeoutMs: int32(o.ElectionTimeout / time.Millisecond), VoterId: o.NodeID, VoterDirectoryId: o.Directory}
	for _, e := range o.Endpoints {
		r.Listeners = append(r.Listeners, wire.AddRaftVoterRequestListener{Name: e.Listener, Host: e.Host, Port: e.Port})
	}
	f.tellLeader(ctx, p, r)
}

// tellEndpoints tells the leader where this voter is now.
func (f *fetcher) tellEndpoints(ctx context.Context, p *position) {
	o := &f.q.opt
	i := slices.IndexFunc(p.voters, func(v Voter) bool { return v.Directory == o.Directory })
	if o.Clash != nil && i >= 0 && len(p.voters[i].Endpoints) > 0 {
		if err := o.Clash(ctx, address(p.voters[i])); err != nil {
			f.q.inbox.put(func(i *inbox) { i.clash = err })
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
	if _, err := f.call(ctx, address(p.voters[i]), r, f.q.opt.ElectionTimeout); err != nil && ctx.Err() == nil {
		f.q.log.Debug("could not tell the leader about this controller", "event", "controller_unheard", "leader", p.leader, "err", err)
	}
}

// metadataEndpoint copies an endpoint out of a request.
func metadataEndpoint(name, host string, port uint16) metadata.Endpoint {
	return metadata.Endpoint{Listener: string([]byte(name)), Host: string([]byte(host)), Port: port}
}
