package tier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// marker renews this broker's mark in the store. Marks show other clusters that this one runs, and show its own brokers
// that they share the store. It is safe for concurrent use.
type marker struct {
	engine  *Engine
	failure failure
	wake    chan struct{} // has a token when a broker has registered
	// firstLook is closed when the renewal before the registration has ended. It is nil if there was none.
	firstLook chan struct{}

	// Only renew uses these, and its calls do not overlap.
	sequence  int64
	agreement agreement

	mu      sync.Mutex
	written bool
	found   []storedMark // with this cluster's id
	// missed counts the renewals in a row at which a broker had no mark.
	missed map[int32]int
	// The store's clock had passed storeTime at localTime. Both are zero before the first renewal.
	storeTime, localTime time.Time
}

// storedMark is a mark with its time by the store's clock.
type storedMark struct {
	tiering.Mark
	modified time.Time
}

const (
	// keptMarks is how many marks of a process stay, so that a list finds one even during a renewal.
	keptMarks = 2
	// markLifetime is how long the marks of other processes stay. They may belong to another cluster with the same id.
	markLifetime = 24 * time.Hour
)

func newMarker(e *Engine) *marker {
	return &marker{engine: e, wake: make(chan struct{}, 1), agreement: agreement{engine: e}}
}

// observe has the marker compare the stores again when the brokers with a store are other ones than before.
func (m *marker) observe(delta *metadata.Delta, before, image *metadata.Image) {
	for _, id := range delta.Brokers {
		old, b := before.Broker(id), image.Broker(id)
		if old == nil || b == nil || old.HasStore() != b.HasStore() || old.StoreDiffers() && old.Epoch != b.Epoch {
			cadence.Wake(m.wake)
		}
	}
}

// run renews the mark, and looks for other owners, until ctx ends.
func (m *marker) run(ctx context.Context) {
	if m.firstLook != nil {
		<-m.firstLook
	}

	for failures := 0; ; {
		err := cmp.Or(m.engine.owners.refresh(ctx), m.renew(ctx))

		pause := cadence.Until(cadence.Round(m.engine.cfg.MarkInterval))
		if m.agreement.isUnsure() {
			pause = min(pause, backoff.Nth(m.agreement.looks, firstRetry, m.engine.options().longestRetry()))
		}
		if err != nil {
			failures++
			m.failure.note(time.Now(), err)
			pause = min(pause, backoff.Nth(failures, firstRetry, m.engine.options().longestRetry()))
		} else {
			failures = 0
			m.failure.succeeded()
		}

		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		case <-time.After(pause):
		}
	}
}

// renew writes a mark, compares the stores, and deletes this broker's old marks.
func (m *marker) renew(ctx context.Context) error {
	cfg := &m.engine.cfg
	store := m.engine.store
	image := m.engine.view.Load().image
	mark := tiering.Mark{
		Cluster:  m.engine.clusterID(),
		Broker:   cfg.NodeID,
		Process:  cfg.Incarnation.String(),
		Interval: cfg.MarkInterval,
		Sequence: m.sequence,
	}
	m.sequence++

	if err := store.put(ctx, mark.String(), nil); err != nil {
		return err
	}
	writtenAt := time.Now()

	found, err := m.look(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(found, func(s storedMark) bool { return s.Mark == mark })
	if i < 0 {
		return fmt.Errorf("the store does not list %s, which was just written", mark)
	}

	m.mu.Lock()
	m.written = true
	m.storeTime, m.localTime = found[i].modified, writtenAt
	m.countMissed(found)
	m.mu.Unlock()

	if err := m.agreement.judge(ctx, image, found); err != nil {
		return err
	}

	for _, old := range found {
		replaced := old.Process == mark.Process && old.Sequence <= mark.Sequence-keptMarks
		expired := old.Broker == mark.Broker && found[i].modified.Sub(old.modified) > max(markLifetime, markValidity(old.Interval))
		if !replaced && !expired {
			continue
		}
		if err := store.delete(ctx, old.String()); err != nil {
			return err
		}
	}
	return nil
}

// look lists the marks with this cluster's id, and remembers them.
func (m *marker) look(ctx context.Context) ([]storedMark, error) {
	found, err := m.engine.store.marks(ctx, m.engine.clusterID())
	if err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.found = found
	return found, nil
}

// checkShared returns an error unless this broker's store has a mark of each of the brokers that write any.
func (m *marker) checkShared(ctx context.Context, brokers []int32) (err error) {
	m.mu.Lock()
	found := m.found
	m.mu.Unlock()

	image := m.engine.view.Load().image
	unseen := func(id int32) bool { return id != m.engine.cfg.NodeID && lacksMark(found, image.Broker(id)) }
	if !slices.ContainsFunc(brokers, unseen) {
		return nil
	}

	if found, err = m.look(ctx); err != nil {
		return err
	}
	if i := slices.IndexFunc(brokers, unseen); i >= 0 {
		return fmt.Errorf("%s has no mark of broker %d; give all brokers the same store, and check it with klamm doctor",
			objectstore.Name(m.engine.cfg.Store), brokers[i])
	}
	return nil
}

// lacksMark reports whether a broker writes marks, and none was found. b may be nil.
func lacksMark(found []storedMark, b *metadata.Broker) bool {
	isOwn := func(s storedMark) bool { return s.Broker == b.ID }
	return b != nil && writesMarks(b) && !slices.ContainsFunc(found, isOwn)
}

// countMissed notes the brokers without a mark at a renewal. mu is held.
func (m *marker) countMissed(found []storedMark) {
	missed := map[int32]int{}
	for _, b := range m.engine.view.Load().image.Brokers() {
		if b.Active() && lacksMark(found, b) {
			missed[b.ID] = m.missed[b.ID] + 1
		}
	}
	m.missed = missed
}

// sharedWith reports false if a broker has had no mark for a whole interval. One that has just started may have none yet.
func (m *marker) sharedWith(broker int32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.missed[broker] < 2
}

// age returns at least how long ago an object was written. Only the store's clock counts, since others may be wrong.
func (m *marker) age(modified time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()

	if !m.written {
		return 0
	}
	return max(0, m.storeTime.Sub(modified)+time.Since(m.localTime))
}

func (m *marker) describe(s *tiering.Status) {
	s.Level = tiering.StoreLevel
	s.Marking = m.failure.status()
	s.Differs = m.agreement.differs.Load()

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.written {
		s.Marker = m.engine.cfg.Incarnation.String()
		s.Markers = processes(m.found)
	}
}

// Markers lists the marks with this cluster's id, and returns the processes that have written them.
func (e *Engine) Markers(ctx context.Context) ([]string, error) {
	found, err := e.marker.look(ctx)
	return processes(found), err
}

func processes(marks []storedMark) (all []string) {
	for _, mark := range marks {
		all = append(all, mark.Process)
	}
	return slices.Compact(all)
}

// marks returns the marks with a cluster's id, sorted by key.
func (b *bucket) marks(ctx context.Context, cluster string) (found []storedMark, err error) {
	err = b.visit(ctx, tiering.MarksOf(cluster), func(o objectstore.Object) {
		if mark, ok := tiering.ParseMark(o.Key); ok {
			found = append(found, storedMark{mark, o.Modified})
		}
	})
	return found, err
}
