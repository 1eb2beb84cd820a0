package materialize

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// PoolsTag is a client tag of each member of a streams group whose release has pools. In a classic group, such a member has a
// Placement in its metadata.
const PoolsTag = "klamm.pools"

// Roster lists the views that a pool should run in this process, whenever that has the pool's task. It connects those who
// start and stop views with the host. It is safe for concurrent use.
type Roster struct {
	// Placement says whether this process should run the pool.
	Placement func() Placement
	// Members returns all views of the pool, also the paused ones.
	Members func() []Member
	// Only is set if the pool is a view with Member.OwnGroup.
	Only *Member

	mu       sync.Mutex // guards what follows, and the entries
	entries  map[string]*Entry
	expected map[string]bool
	version  int
	wake     chan<- struct{}
}

// Entry is a view that should run.
type Entry struct {
	Options
	roster *Roster
	// ctx ends when the view has to stop.
	ctx  context.Context
	stop context.CancelCauseFunc

	released chan struct{} // nil unless a host has the view
	activity Activity
}

// Activity says what a view of a pool waits for in this process. It is zero if the view runs, or its pool runs elsewhere.
type Activity struct {
	// Wait passes by itself, and Stall may not.
	Wait, Stall string
}

// Expect says that a view is about to be passed to Run. A pool that starts waits for it, so that it keeps the pool's cut.
// The caller must call withdraw if it may not get that far.
func (r *Roster) Expect(changelog string) (withdraw func()) {
	r.change(func() { r.expected[changelog] = true })

	return sync.OnceFunc(func() { r.change(func() { delete(r.expected, changelog) }) })
}

// Run lists a view until ctx ends or the view fails, and returns the cause. No host has the view afterwards.
func (r *Roster) Run(ctx context.Context, o Options) error {
	e := &Entry{Options: o, roster: r}
	e.ctx, e.stop = context.WithCancelCause(ctx)
	defer e.stop(nil)

	r.change(func() {
		r.entries[o.Changelog] = e
		delete(r.expected, o.Changelog)
	})
	<-e.ctx.Done()

	var released chan struct{}
	r.change(func() {
		delete(r.entries, o.Changelog)
		released = e.released
	})
	if released != nil {
		<-released
	}

	return context.Cause(e.ctx)
}

// Activity returns what a view waits for.
func (r *Roster) Activity(changelog string) Activity {
	r.mu.Lock()
	defer r.mu.Unlock()

	if e := r.entries[changelog]; e != nil {
		return e.activity
	}
	return Activity{}
}

// Notify makes each change signal wake, without blocking. It replaces the channel of an earlier host.
func (r *Roster) Notify(wake chan<- struct{}) { r.change(func() { r.wake = wake }) }

// Version counts the changes.
func (r *Roster) Version() int {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.version
}

// Entries returns the listed views in a fixed order, and the changelogs of those that are expected.
func (r *Roster) Entries() (listed []*Entry, expected []string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	byChangelog := func(a, b *Entry) int { return strings.Compare(a.Changelog, b.Changelog) }
	return slices.SortedFunc(maps.Values(r.entries), byChangelog), slices.Collect(maps.Keys(r.expected))
}

// AllMembers returns the Members, and the listed views that are no longer among them. What none of these uses is a leftover.
func (r *Roster) AllMembers() []Member {
	members := r.Members()
	listed, _ := r.Entries()
	for _, e := range listed {
		members = append(members, e.Member())
	}

	return members
}

func (r *Roster) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.entries == nil {
		r.entries, r.expected = map[string]*Entry{}, map[string]bool{}
	}

	f()
	r.version++
	cadence.Wake(r.wake)
}

// Context ends when the view has to stop.
func (e *Entry) Context() context.Context { return e.ctx }

// Acquire reports whether the caller may use the view. It must then call Release.
func (e *Entry) Acquire() bool {
	e.roster.mu.Lock()
	defer e.roster.mu.Unlock()

	if e.ctx.Err() != nil || e.released != nil {
		return false
	}

	e.released = make(chan struct{})
	return true
}

// Release says that the host no longer uses the view. A failure, which may be nil, ends Run.
func (e *Entry) Release(failure error) {
	if failure != nil && !errors.Is(failure, ErrBelowLeft) {
		e.stop(failure)
	}

	e.roster.change(func() {
		close(e.released)
		e.released, e.activity = nil, Activity{}
	})
}

// SetActivity says what the view waits for.
func (e *Entry) SetActivity(a Activity) {
	e.roster.mu.Lock()
	defer e.roster.mu.Unlock()

	e.activity = a
}
