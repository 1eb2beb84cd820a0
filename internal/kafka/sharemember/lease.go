package sharemember

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/queue"
)

type position struct {
	partition
	offset int64
}

// terms are what a broker grants with a record.
type terms struct {
	// session is with the broker that is believed to lead the record's partition.
	session    *session
	deliveries int
	// granted is when the request was sent that got or renewed the lock, which ends at deadline. deadline is zero once the
	// lock is known to be gone.
	granted, deadline time.Time
	// portable says that the lock outlasts a session, because the queue's next leader keeps the job for this member.
	portable bool
	maxRun   time.Duration
}

// lease is a member's hold on a record. It is the record's context.
type lease struct {
	context.Context
	position
	topicName string

	mu     sync.Mutex // guards what follows
	terms  terms
	reason string
}

func leaseOf(r *kgo.Record) *lease { return r.Context.(*lease) }

func (l *lease) current() terms {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.terms
}

func (l *lease) update(change func(*terms)) {
	l.mu.Lock()
	defer l.mu.Unlock()

	change(&l.terms)
}

func (l *lease) end() { l.update(func(t *terms) { t.deadline = time.Time{} }) }

// Deliveries returns how often a record has been delivered, including this time. It is 0 unless the record is from Fetch.
func Deliveries(r *kgo.Record) int {
	if l, ok := r.Context.(*lease); ok {
		return l.current().deliveries
	}

	return 0
}

// Deadline returns when the lock on a record from Fetch ends. It is zero if the lock is known to be gone.
func Deadline(r *kgo.Record) time.Time { return leaseOf(r).current().deadline }

// NeedsRenewal reports whether a third of the lock on a record from Fetch has passed, which leaves time for a slow request.
func NeedsRenewal(r *kgo.Record) bool {
	t := leaseOf(r).current()
	return !t.deadline.IsZero() && time.Since(t.granted) >= t.deadline.Sub(t.granted)/3
}

// MaxRun returns how long the queue of a record from Fetch lets a living worker keep a job. It is 0 if the lock is fixed.
// The brokers never extend the locks of a Member, so a caller that stands in for workers has to renew them.
func MaxRun(r *kgo.Record) time.Duration { return leaseOf(r).current().maxRun }

// SetReason says why a record from Fetch has failed. If its Release or Reject makes a job dead, the dead letter has the text.
func SetReason(r *kgo.Record, text string) {
	l := leaseOf(r)
	l.mu.Lock()
	defer l.mu.Unlock()

	l.reason = queue.Reason(text)
}

// leases are the records that a member has fetched and not answered.
type leases struct {
	// answersAll is Options.AnswersAll.
	answersAll bool

	mu    sync.Mutex // guards what follows; taken before a lease's mu
	all   map[position]*lease
	swept time.Time
}

// add gives a record a lease. It returns false if the caller is still working on an earlier delivery, which then continues
// on the new terms.
func (ls *leases) add(r *kgo.Record, at position, t terms) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	switch earlier := ls.all[at]; {
	case earlier == nil:
	case ls.answersAll:
		earlier.update(func(old *terms) { *old = t })
		return false
	default:
		earlier.end() // a late verdict on that delivery must not count for this one
	}

	l := &lease{Context: context.Background(), position: at, topicName: r.Topic, terms: t}
	ls.all[at] = l
	r.Context = l
	return true
}

// remove forgets a lease that has had its last verdict.
func (ls *leases) remove(l *lease) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	l.end()
	if ls.all[l.position] == l {
		delete(ls.all, l.position)
	}
}

// endSession ends the locks that do not outlast a session.
func (ls *leases) endSession(s *session) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	for _, l := range ls.all {
		if t := l.current(); t.session == s && !t.portable {
			l.end()
		}
	}
}

// forgetExpired drops the leases that the caller has never answered.
func (ls *leases) forgetExpired(now time.Time) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	if !ls.answersAll && now.Sub(ls.swept) > time.Minute {
		maps.DeleteFunc(ls.all, func(_ position, l *lease) bool { return l.current().deadline.Before(ls.swept) })
		ls.swept = now
	}
}
