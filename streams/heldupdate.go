package streams

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sameAsPrior is the length of an old value that equals the prior one.
const sameAsPrior = -2

// heldUpdate is an entry in a buffer, in Java's format: the time of a record, where it came from, its headers, the prior, the old
// and the new value, and the time at which the wait began. A buffer of a join has only the new value.
type heldUpdate struct {
	time, since int64
	headers     []Header

	// nil is null. prior is the value that was emitted last, and old the one before value, which only Java reads.
	prior, old, value []byte
}

// encode returns the entry for an update that an input record has caused. input is nil in a timer.
func (u heldUpdate) encode(input *kgo.Record) []byte {
	if input == nil {
		input = &kgo.Record{Partition: -1, Offset: -1}
	}

	b := appendInt64(appendInt64(nil, u.time), input.Offset)
	b = append(appendInt32(b, len(input.Topic)), input.Topic...)
	b = appendInt32(appendInt32(b, int(input.Partition)), len(u.headers))
	for _, h := range u.headers {
		b = appendSized(append(appendInt32(b, len(h.Key)), h.Key...), h.Value)
	}

	b = appendSized(b, u.prior)
	if u.prior != nil && u.old != nil && bytes.Equal(u.old, u.prior) {
		b = appendInt32(b, sameAsPrior)
	} else {
		b = appendSized(b, u.old)
	}
	return appendInt64(appendSized(b, u.value), u.since)
}

// parseHeldUpdate reads an entry of the store with a name. The result refers to data.
func parseHeldUpdate(data []byte, store string) heldUpdate {
	f := fields{data: data}
	u := heldUpdate{time: f.int64()}
	f.int64()
	f.sized()
	f.int32()
	for n := f.int32(); n > 0 && !f.bad; n-- {
		u.headers = append(u.headers, Header{Key: string(f.sized()), Value: f.sized()})
	}

	u.prior = f.sized()
	if n := f.int32(); n != -1 && n != sameAsPrior {
		f.bytes(n)
	}
	u.value = f.sized()
	u.since = f.int64()

	f.check(store)
	return u
}
