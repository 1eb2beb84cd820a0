package materialize

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

// maxHeldBytes limits the changes of the result that wait for a cut in memory. Others wait in the store.
const maxHeldBytes = 1 << 20

// resultHead says how the index of the result and its pending changes relate to the topic.
type resultHead struct {
	// All records before Next are accounted for. Markers is 1 if the marker of a cut's transaction is yet to follow.
	position
	Markers int64 `json:"markers,omitempty"`
	// Indexed is how far the index is complete.
	Indexed int64 `json:"indexed,omitempty"`
	// Pending says that the store has pending changes, and Sent that the topic has them too.
	Pending bool `json:"pending,omitempty"`
	Sent    bool `json:"sent,omitempty"`
}

// result writes the topic. Its index says what the topic has, so only differences are written.
type result struct {
	*committer
	topic   *reader
	respell func(key []byte) []byte

	held      map[string][]byte
	heldBytes int
}

func newResult(l *committer, topic string, respell func([]byte) []byte) *result {
	return &result{
		committer: l,
		respell:   respell,
		topic:     &reader{Partition: Partition{Topic: topic}, position: &l.Result.position},
		held:      map[string][]byte{},
	}
}

func (r *result) set(key, value []byte) {
	const entryBytes = 64

	before, exists := r.held[string(key)]
	if !exists {
		r.heldBytes += entryBytes + len(key)
	}
	r.heldBytes += len(value) - len(before)
	r.held[string(key)] = bytes.Clone(value)

	if r.heldBytes > maxHeldBytes {
		r.store()
	}
}

// store moves the changes from memory to the store.
func (r *result) store() {
	for _, key := range slices.Sorted(maps.Keys(r.held)) {
		pending := keyIn(pendingSpace, key)
		r.Result.Pending = true
		r.remember(pending, r.Get(pending))
		r.Set(pending, wrap(r.held[key]))
		r.relieve()
	}

	r.forget()
}

func (r *result) forget() {
	clear(r.held)
	r.heldBytes = 0
}

// changes passes the records that differ from the topic's. If some are in the store, all must be.
func (r *result) changes(each func(key, value []byte)) {
	pass := func(key, value []byte, deletes bool) {
		if (value == nil) == deletes && !bytes.Equal(r.indexed(key), value) {
			each(key, value)
		}
	}

	// Tombstones go first, because readers can take different bytes for the same key.
	held := slices.Sorted(maps.Keys(r.held))
	for _, deletes := range []bool{true, false} {
		if r.Result.Pending {
			r.scan([]byte{pendingSpace}, []byte{pendingSpace + 1}, func(key, value []byte) bool {
				pass(key[1:], unwrap(value), deletes)
				return true
			})
		}

		for _, key := range held {
			pass([]byte(key), r.held[key], deletes)
		}
	}
}

// sentRecords are the records of a cut.
type sentRecords struct {
	count   int64
	lastSum uint32
}

// publish sends the changes. noteSent must follow if there are any, then a checkpoint, and then finish.
func (r *result) publish(now time.Time) (sent sentRecords) {
	r.Result.Sent = r.Result.Pending
	r.changes(func(key, value []byte) {
		r.Send(key, value, now)
		sent = sentRecords{count: sent.count + 1, lastSum: sumOf(key, value)}

		if !r.Result.Pending {
			r.index(key, value)
		}
	})

	r.forget()
	r.Ready = true
	return sent
}

func (r *result) noteSent(sent sentRecords) {
	count, lastSum := sent.count, sent.lastSum
	end, err := r.Flush()
	must(err)

	h := &r.Result
	if end-count < h.Next {
		must(errors.New("topic " + r.topic.Topic + " has lost records; the next start writes them again"))
	}

	r.Written = end
	h.After, h.Sum = end, lastSum

	// Otherwise somebody else has written in between, which reconcile finds.
	if end-count == h.Next+h.Markers {
		h.Next, h.Markers = end, 1
	}
	if !h.Sent {
		h.Indexed = h.Next + h.Markers
	}
}

// finish moves the changes that were sent from the store to the index.
func (r *result) finish() {
	if !r.Result.Sent {
		return
	}

	r.drain(pendingSpace, r.checkpoint, func(key, value []byte) { r.index(key, unwrap(value)) })
	r.Result.Pending, r.Result.Sent = false, false
	r.Result.Indexed = r.Result.Next + r.Result.Markers
	r.checkpoint()
}

func (r *result) indexed(key []byte) []byte {
	if r.Result.After == 0 {
		return nil
	}

	return r.Get(keyIn(indexSpace, key))
}

func (r *result) index(key, value []byte) {
	if value != nil && len(value) == 0 {
		value = []byte{0} // another writer's, which only has to differ from ours
	}

	key = keyIn(indexSpace, key)
	r.replace(key, r.Get(key), value)
}

// keep makes a key's value pending, unless a newer one is.
func (r *result) keep(key, value []byte) {
	r.Result.Pending = true
	if pending := keyIn(pendingSpace, key); r.Get(pending) == nil {
		r.Insert(pending, wrap(value))
	}
}

// reconcile indexes the records that others have written, such as a run whose state is gone. The next cut corrects them. It
// must follow a checkpoint, and reports whether it has read anything.
func (r *result) reconcile(end int64) bool {
	h := &r.Result
	end = max(end, h.After)
	if end <= h.Next+h.Markers && h.After <= h.Next {
		return false
	}

	h.Markers = 0
	err := r.topic.readAll(r, end, r.indexForeign)
	if _, ok := errors.AsType[*fetch.TruncatedError](err); ok {
		r.reset()
	}
	must(err)

	h.Indexed = h.Next
	r.checkpoint()
	return true
}

func (r *result) indexForeign(records []*kgo.Record) {
	for _, record := range records {
		if record.Key == nil {
			continue
		}

		r.keep(record.Key, r.indexed(record.Key))
		r.index(record.Key, record.Value)

		if own := r.respell(record.Key); own != nil && !bytes.Equal(own, record.Key) {
			r.keep(own, r.indexed(own))
			r.index(own, []byte{})
		}
	}

	if r.Load() >= 1 {
		r.checkpoint()
	}
}

// checkStart calls reset if the beginning of the topic was deleted.
func (r *result) checkStart(start int64) {
	if start > r.Start {
		r.reset()
	}
	r.Start = start
}

// reset forgets what the topic has, because it has lost records. The next cut writes those again.
func (r *result) reset() {
	// The last record stays until the end, so that a run that is interrupted finds the loss again.
	h := &r.Result
	h.Next, h.Indexed = 0, 0
	r.Ready = false

	r.drain(indexSpace, r.checkpoint, func(key, value []byte) {
		r.keep(key, value)
		r.StateBytes -= int64(1 + len(key) + len(value))
	})

	*h = resultHead{Pending: h.Pending}
	r.Written = 0
	r.checkpoint()
}
