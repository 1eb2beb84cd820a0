package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// restoreWarning is how often a node says what it waits for to restore its metadata.
const restoreWarning = 30 * time.Second

// errNoOtherVoters means that a damaged node has asked everybody it knows of, and nobody knows another voter.
var errNoOtherVoters = errors.New("no other controller has the metadata")

// restorer gets the metadata of a damaged node from the other nodes. It runs in place of the loop, so the node takes no part
// in raft meanwhile. It changes no file.
type restorer struct {
	opt     *Options
	server  *server
	own     *inventory
	waiting *atomic.Pointer[string] // see Quorum.Restoring

	addresses map[string]bool // where to ask
	fetched   *restoredLog    // for the latest plan, so that a node that waits does not fetch it again and again
}

// restoredLog is the content of a restorePlan.
type restoredLog struct {
	base, end entryID
	snapshot  []byte
	batches   []byte
	lists     []voterList // from the snapshot and the batches
}

// voterList is the voters from an index on.
type voterList struct {
	members
	index uint64
}

// run asks the other nodes until it is safe to go on with what they have. It calls idle between two attempts. The error is
// errNoOtherVoters or the context's.
func (r *restorer) run(ctx context.Context, idle func()) (*restoredLog, *raftpb.HardState, error) {
	defer r.waiting.Store(nil)
	r.addresses = map[string]bool{}
	for _, addr := range r.opt.Servers {
		r.addresses[addr] = true
	}
	r.learn(r.own.Voters)

	delays := backoff.New(r.opt.ElectionTimeout/50, r.opt.ElectionTimeout)
	warnAt := time.Now().Add(2 * r.opt.ElectionTimeout)
	for {
		restored, hard, err := r.attempt(ctx)
		if err == nil || errors.Is(err, errNoOtherVoters) {
			return restored, hard, err
		}

		text := fmt.Sprintf("the metadata in %s is damaged and cannot be restored yet: %v. If a majority of the controllers "+
			"has lost its metadata, run klamm cluster recover on an intact one", r.opt.Path, err)
		r.waiting.Store(&text)
		if now := time.Now(); now.After(warnAt) && ctx.Err() == nil {
			warnAt = now.Add(restoreWarning)
			r.opt.Logger.Warn("waiting for other controllers to restore the metadata",
				"event", "metadata_restore_waiting", "err", text)
		}

		idle()
		if !delays.Wait(ctx) {
			return nil, nil, ctx.Err()
		}
	}
}

// attempt asks every node once, and fetches the most up-to-date log that their answers allow.
func (r *restorer) attempt(ctx context.Context) (*restoredLog, *raftpb.HardState, error) {
	answers, silent := r.askAll(ctx)
	copies := append(slices.Clone(answers), r.own)
	knowsOthers := slices.ContainsFunc(copies, func(c *inventory) bool { return hasOthers(c.Voters, r.opt.NodeID) })
	if !knowsOthers && len(silent) == 0 {
		return nil, nil, errNoOtherVoters
	}

	reason := errors.New("no node that has answered has an intact snapshot")
	if len(silent) > 0 {
		reason = fmt.Errorf("the controllers at %v have not answered; start them", silent)
	}
	for _, plan := range planRestores(copies) {
		restored, err := r.fetch(ctx, plan)
		if err != nil {
			reason = err
			continue
		}

		// A later plan is no more up to date than this one, so it is not safe either if this one is not.
		hard, err := plan.resume(r.own, answers, restored.quorums(plan.commit))
		return restored, hard, err
	}
	return nil, nil, reason
}

// hasOthers reports whether any of the voters is another node.
func hasOthers(voters []Voter, self int32) bool {
	return slices.ContainsFunc(voters, func(v Voter) bool { return v.ID != self })
}

// learn adds the addresses of voters.
func (r *restorer) learn(voters []Voter) {
	for _, v := range voters {
		if v.ID != r.opt.NodeID && len(v.Endpoints) > 0 {
			r.addresses[address(v)] = true
		}
	}
}

// askAll returns the inventories of the other nodes, and the addresses that did not answer.
func (r *restorer) askAll(ctx context.Context) (answers []*inventory, silent []string) {
	addresses := slices.Sorted(maps.Keys(r.addresses))
	all := make([]*inventory, len(addresses))
	var wg sync.WaitGroup
	for i, addr := range addresses {
		wg.Go(func() {
			inv := &inventory{addr: addr}
			data, err := r.query(ctx, addr, restoreQuery{}, r.opt.ElectionTimeout)
			if err == nil && json.Unmarshal(data, inv) == nil {
				all[i] = inv
			}
		})
	}
	wg.Wait()

	for i, inv := range all {
		switch {
		case inv == nil:
			silent = append(silent, addresses[i])
		case inv.Directory != r.own.Directory:
			answers = append(answers, inv)
			r.learn(inv.Voters)
		}
	}
	return answers, silent
}

// query sends a query to the node at an address, or to this one if that is "".
func (r *restorer) query(ctx context.Context, addr string, q restoreQuery, timeout time.Duration) ([]byte, error) {
	if addr == "" {
		return r.server.answerRestore(q)
	}

	data, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.opt.Starvation.Stretch(timeout, time.Now()))
	defer cancel()
	request := &wire.FetchSnapshotRequest{
		ClusterId: &r.opt.ClusterID, ReplicaId: r.opt.NodeID, MaxBytes: maxFetch, Tags: wire.OneTag(tagged.Restore, data),
	}
	m, err := r.opt.Call(ctx, addr, request)
	if err != nil {
		return nil, err
	}

	a, ok := m.(*wire.FetchSnapshotResponse)
	if !ok {
		return nil, answered(false, 0)
	}
	data, ok = a.Tags.Field(tagged.Restore)
	if !ok {
		return nil, fmt.Errorf("%s cannot send its metadata: %w", addr, answered(true, a.ErrorCode))
	}
	return slices.Clone(data), nil
}

// fetch gets the content of a plan, each piece from the first node that sends it intact.
func (r *restorer) fetch(ctx context.Context, plan *restorePlan) (*restoredLog, error) {
	if f := r.fetched; f != nil && f.base == plan.base && f.end == plan.end {
		return f, nil
	}

	restored := &restoredLog{base: plan.base, end: plan.end}
	err := fromAny(plan.holders, func(addr string) error { return r.fetchSnapshot(ctx, addr, restored) })
	if err != nil {
		return nil, fmt.Errorf("snapshot %s could not be fetched: %w", plan.base.snapshot().name(), err)
	}

	for _, part := range plan.parts {
		rest := part.run
		if err := fromAny(part.holders, func(addr string) error { return r.fetchRun(ctx, addr, &rest, restored) }); err != nil {
			return nil, fmt.Errorf("the entry at offset %d could not be fetched: %w", rest.First, err)
		}
	}

	for _, list := range restored.lists {
		r.learn(list.all())
	}
	r.fetched = restored
	return restored, nil
}

// fromAny calls fetch with the address of one holder after another, until it succeeds.
func fromAny(holders []*inventory, fetch func(addr string) error) (err error) {
	for _, h := range holders {
		if err = fetch(h.addr); err == nil {
			break
		}
	}
	return err
}

// fetchSnapshot gets the snapshot that a restored log begins with.
func (r *restorer) fetchSnapshot(ctx context.Context, addr string, restored *restoredLog) error {
	var data []byte
	for {
		q := restoreQuery{Snapshot: &restored.base, Position: int64(len(data))}
		piece, err := r.query(ctx, addr, q, 5*r.opt.ElectionTimeout)
		if err != nil {
			return err
		}
		data = append(data, piece...)
		if len(piece) < maxFetch {
			break
		}
	}

	_, m, err := parseSnapshot(data, restored.base.snapshot(), r.opt.ClusterID)
	if err != nil {
		return err
	}
	restored.snapshot = data
	restored.lists = []voterList{{m, restored.base.Index}}
	return nil
}

// fetchRun appends a run to a restored log, and advances rest.First past what it has got.
func (r *restorer) fetchRun(ctx context.Context, addr string, rest *run, restored *restoredLog) error {
	for rest.First <= rest.Last {
		batches, err := r.query(ctx, addr, restoreQuery{Entries: rest}, 5*r.opt.ElectionTimeout)
		if err != nil {
			return err
		}
		entries, err := entriesOf(slices.Clone(batches), int64(rest.First))
		if err != nil {
			return err
		}

		// The node may have truncated its log since it answered. An entry with the same index and term is the same entry.
		differs := func(e *raftpb.Entry) bool { return e.GetTerm() != rest.Term || e.GetIndex() > rest.Last }
		if len(entries) == 0 || slices.ContainsFunc(entries, differs) {
			return errors.New("the node has other entries now")
		}

		for _, e := range entries {
			if m, ok := votersIn(e); ok {
				restored.lists = append(restored.lists, voterList{m, e.GetIndex()})
			}
		}
		restored.batches = append(restored.batches, batches...)
		rest.First += uint64(len(entries))
	}
	return nil
}

// quorums returns the voters that are in force at the commit index, and all later ones.
func (l *restoredLog) quorums(commit uint64) (quorums [][]Voter) {
	for _, list := range l.lists {
		if list.index <= commit {
			quorums = nil
		}
		quorums = append(quorums, list.voters)
		if len(list.old) > 0 {
			quorums = append(quorums, list.old)
		}
	}
	return quorums
}

// restore replaces the damaged metadata with the other nodes' copy, and starts raft on it. It returns the context's error if
// that ends first, and nothing was changed then.
func (v *voter) restore(ctx context.Context, damage *refusal) error {
	own := v.server.damaged.Load()
	v.log.Error("the metadata on this node's disk is damaged; getting it from the other controllers. Check the disk",
		"event", "metadata_damaged", "path", v.opt.Path, "err", damage.reason)

	r := restorer{opt: v.opt, server: v.server, own: own, waiting: &v.restoring}
	restored, hard, err := r.run(ctx, v.discardInbox)
	if errors.Is(err, errNoOtherVoters) {
		return damage
	}
	if err != nil {
		return err
	}

	v.store.onVoters = func(*raftpb.ConfChangeV2, bool) {} // raft starts anew below
	if err := v.store.replaceFiles(restored, hard); err != nil {
		return err
	}
	if err := v.store.open(); err != nil {
		return err
	}
	if err := v.start(); err != nil {
		return err
	}

	v.discardInbox()
	v.server.damaged.Store(nil)
	v.log.Info("restored the metadata from the other controllers",
		"event", "metadata_restored", "offset", restored.end.Index+1, "epoch", hard.GetTerm())
	return nil
}

// suspend takes a node with damaged metadata out of raft, until restore. It returns the refusal if no other node could help.
func (v *voter) suspend(damage *refusal) error {
	own, err := v.store.takeInventory()
	if err != nil {
		return err
	}
	if damage.outdated {
		own.KnowsTerm, own.KnowsEnd = false, false
	}
	if v.opt.Call == nil || len(v.opt.Servers) == 0 && !hasOthers(own.Voters, v.opt.NodeID) {
		return damage
	}

	v.damage, v.lead = damage, 0
	v.membership.setMembers(members{voters: own.Voters})
	v.leader.set(status{leader: -1})
	v.server.publish(served{leader: -1})
	v.server.damaged.Store(own)
	v.observer.position.Store(new(position))
	return nil
}

// discardInbox empties the inbox of a node that takes no part in raft.
func (v *voter) discardInbox() {
	left := v.inbox.take()
	for _, ask := range left.questions {
		ask.done <- answer{err: errNotLeader}
	}
	if left.fetched != nil {
		close(left.fetched.done)
	}
}
