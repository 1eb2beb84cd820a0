// Package statelog keeps the state of a service in a compacted topic with one partition. Every instance of the service reads the
// topic, and any instance may write to it.
//
// A write is a transaction, and all instances use one transactional id, so the latest writer fences the others. Before it
// commits, a writer also checks that no record lies between the state that it decided on and its own records.
//
// A log never switches from the topic that it has read to another, and never recreates a deleted topic. See Guard.
// That includes a restore of the cluster, after which the service needs a new log.
package statelog

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// refreshInterval is how often a log that is in use looks for the writes of other instances.
	refreshInterval = time.Second
	// requestTimeout limits one exchange with a broker, so that a broker that hangs is replaced in time.
	requestTimeout = 5 * time.Second
)

// State is what the records of a log add up to. The log calls its methods with the write lock held.
type State interface {
	// Apply applies a record. A nil value is a tombstone. The log reports and skips a record that gives an error.
	Apply(key, value []byte) error
	// Reset forgets all records.
	Reset()
}

// OffsetReader is a State whose records can depend on their offsets.
type OffsetReader interface {
	// ApplyAt is called instead of Apply.
	ApplyAt(offset int64, key, value []byte) error
}

// Heir is a State that treats the records from a restore point differently.
type Heir interface {
	// Inherit is called instead of Apply for a record that was written before the cluster was restored.
	Inherit(key, value []byte) error
}

// Record is a record to write. A nil value deletes the key.
type Record struct{ Key, Value []byte }

// Options configure a Log.
type Options struct {
	// Client says how to reach the cluster.
	Client *client.Config
	// Topic is the name of the topic. The first write creates it.
	Topic string
	// Stakes is for Guard.Stakes.
	Stakes string
	// NeverCopied is for Guard.NeverCopied.
	NeverCopied bool
	// TransactionalID is the id that all instances write with. Empty means Topic.
	TransactionalID string
	// ReplicationFactor is for a new topic. A cluster with fewer brokers gets one replica on each.
	ReplicationFactor int16
	// MaxRecordBytes is max.message.bytes of a new topic, and the most that a write may have.
	MaxRecordBytes int32
	// SegmentBytes is segment.bytes of a new topic. Zero leaves the cluster's default.
	SegmentBytes int32
	// Logger receives what is skipped, and when the topic becomes unavailable.
	Logger *slog.Logger
}

// Log applies a topic to a State. It does not connect before its first use. Its methods are safe for concurrent use, and need Run.
type Log struct {
	o     Options
	guard *Guard
	syncs chan syncRequest
	turn  chan struct{} // holds a value while an Update runs

	loaded    atomic.Bool
	unwritten atomic.Bool           // see WasWritten
	failure   atomic.Pointer[error] // of the latest attempt to read

	mu       sync.RWMutex // guards what follows
	state    State
	position int64 // the next offset to apply
	revision int64 // changes whenever state may have changed
	pending  int64 // the offset of this instance's latest write
	applied  bool  // the record at pending was committed

	writer *writer // nil until this instance has fenced the others; guarded by turn
}

// syncRequest asks Run to read to the end of the topic.
type syncRequest struct {
	position int64 // wait a moment for new records if the log is before this offset
	verify   bool  // also check that the topic is safe to write to
	done     chan error
}

// New returns a log that applies the topic to state.
func New(o Options, state State) *Log {
	o.TransactionalID = cmp.Or(o.TransactionalID, o.Topic)
	return &Log{
		o:       o,
		guard:   &Guard{Topic: o.Topic, Stakes: o.Stakes, NeverCopied: o.NeverCopied, Logger: o.Logger},
		state:   state,
		syncs:   make(chan syncRequest),
		turn:    make(chan struct{}, 1),
		pending: -1,
	}
}

// Run reads the topic whenever Sync asks for it, and from then on every second, until ctx ends.
func (l *Log) Run(ctx context.Context) {
	r := &reader{log: l, topic: fetch.NewReader(requestTimeout)}
	defer r.close()
	defer func() {
		l.turn <- struct{}{}
		l.dropWriter()
	}()
	var refresh <-chan time.Time
	for {
		var requests []syncRequest
		select {
		case q := <-l.syncs:
			requests = l.drainSyncs(q)
		case <-refresh:
		case <-ctx.Done():
			return
		}

		var all syncRequest
		for _, q := range requests {
			all.position = max(all.position, q.position)
			all.verify = all.verify || q.verify
		}

		err := r.sync(ctx, all)
		if ctx.Err() == nil {
			l.noteResult(err)
		}
		for _, q := range requests {
			q.done <- err
		}

		if err == nil {
			r.watch(ctx)
		}
		refresh = time.After(refreshInterval)
	}
}

// Sync returns once the state has every write that was acknowledged before the call.
func (l *Log) Sync(ctx context.Context) error { return l.sync(ctx, syncRequest{}) }

// Verify is Sync, and also checks that the topic is safe to write to. If it is not, the error wraps a *TopicError.
func (l *Log) Verify(ctx context.Context) error {
	if err := l.sync(ctx, syncRequest{verify: true}); err != nil {
		return err
	}

	return l.Problem()
}

// Problem returns a *TopicError if the topic was not safe to write to when it was last checked. A log that is in use checks
// every second. It keeps the state that it has read.
func (l *Log) Problem() error { return l.guard.Problem() }

// Mirror returns a *mirrored.Error if the topic was a mirror when it was last checked, which is before the first Sync that finds
// it returns. Update writes nothing then.
func (l *Log) Mirror() error { return l.guard.Mirror() }

// Incarnation returns the id of the cluster's incarnation that the state belongs to, or "". Update's decide may call it.
func (l *Log) Incarnation() string { return l.guard.Incarnation().ID }

// WasWritten reports whether the log had writers before this instance started, without starting to read it. It is for a topic that
// does not exist, and asks the brokers only until they have said no.
func (l *Log) WasWritten(ctx context.Context) bool {
	if l.unwritten.Load() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cl, err := l.o.Client.Connect(ctx)
	if err != nil {
		return false
	}
	defer cl.Close()

	written, err := WasWritten(ctx, cl, l.o.TransactionalID)
	l.unwritten.Store(!written && err == nil)
	return written
}

// Loaded reports whether the state has been complete at some time since it was last reset.
func (l *Log) Loaded() bool { return l.loaded.Load() }

// Used reports whether the log has read a record.
func (l *Log) Used() (used bool) {
	l.View(func() { used = l.position > 0 })
	return used
}

// Failure returns why the latest attempt to read the topic failed, or nil.
func (l *Log) Failure() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// View calls f while the state cannot change.
func (l *Log) View(f func()) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	f()
}

// Revision returns a number that changes whenever the state does. Only View's f and Update's decide may call it.
func (l *Log) Revision() int64 { return l.revision }

func (l *Log) sync(ctx context.Context, q syncRequest) error {
	q.done = make(chan error, 1)
	select {
	case l.syncs <- q:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-q.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await returns once all records before position are applied.
func (l *Log) await(ctx context.Context, position int64) error {
	for {
		var reached bool
		if l.View(func() { reached = l.position >= position }); reached {
			return nil
		}
		if err := l.sync(ctx, syncRequest{position: position}); err != nil {
			return err
		}
	}
}

// drainSyncs returns first and all other requests that are waiting, so that one read serves them all.
func (l *Log) drainSyncs(first syncRequest) []syncRequest {
	requests := []syncRequest{first}
	for {
		select {
		case q := <-l.syncs:
			requests = append(requests, q)
		default:
			return requests
		}
	}
}

// noteResult records how a read ended, and logs when the topic becomes unavailable or available.
func (l *Log) noteResult(err error) {
	failed := l.Failure() != nil
	if err != nil {
		l.failure.Store(&err)
		if !failed {
			l.o.Logger.Warn("cannot read the topic with the service's state", "event", "state_unavailable", "topic", l.o.Topic, "error", err)
		}
		return
	}
	l.failure.Store(nil)
	if !l.loaded.Swap(true) || failed {
		l.o.Logger.Info("read the topic with the service's state", "event", "state_loaded", "topic", l.o.Topic)
	}
}
