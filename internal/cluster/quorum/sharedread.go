package quorum

import (
	"sync"
	"weak"
)

// sharedRead lets observers that ask for the same records share one read of the log. After a change, all of them do. The zero
// value is ready for use, and it is safe for concurrent use.
type sharedRead struct {
	mu      sync.Mutex // guards what follows; not held across a read
	span    span
	batches weak.Pointer[[]byte] // weak, so that an idle node does not keep megabytes
}

// span is a range of committed records in one leader epoch. About size bytes of it are read.
type span struct {
	from, to int64
	size     int
	epoch    int32
}

// read returns the batches of a span, up to the first damaged one. The caller must not change them.
func (r *sharedRead) read(log Log, s span) ([]byte, error) {
	r.mu.Lock()
	last, batches := r.span, r.batches.Value()
	r.mu.Unlock()
	if batches != nil && last == s {
		return *batches, nil
	}

	b, err := log.Read(nil, s.from, s.to, s.size)
	if err == nil {
		b, err = intact(log, b, s.from)
	}
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.span, r.batches = s, weak.Make(&b)
	return b, nil
}
