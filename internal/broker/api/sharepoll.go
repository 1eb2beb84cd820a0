package api

import (
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/security/auth"
)

// shareRead is how many bytes are read at once for one partition. Members get at most some hundred records.
const shareRead = 1 << 20

// shareResult is what a fetch has got of one partition: records or an error.
type shareResult struct {
	sharePartID
	err      error
	acquired *acquiredRecords // nil with an error
}

// acquiredRecords are records that a member has acquired. data is valid until read is released.
type acquiredRecords struct {
	partition *delivery.Partition
	read      delivery.Records
	got       []share.Acquisition
	data      []byte
}

// poll acquires records. It returns true if there are any, or an error that the member has to know at once. All methods in this
// file run while it holds the lock of the session's parts.
func (f *shareCall) poll(now time.Time) bool {
	f.parts.mu.Lock()
	defer f.parts.mu.Unlock()

	if !f.polled {
		f.polled = true
		f.number = f.parts.beginFetch(now)
	}

	f.results = f.results[:0] // they have no records, or the earlier poll would have been the last
	f.failed = false
	f.parts.collect()
	f.parts.open(func(p *sharePart) { f.open(p) })

	if f.minBytes > 1 && now.Before(f.until) {
		enough := f.enough(now) // which can find errors too
		if !enough && !f.failed {
			return false
		}
	}
	return f.acquire(now) || f.failed
}

// open makes sure that a part has its share partition, and that the member may read it. Otherwise it notes why not.
func (f *shareCall) open(p *sharePart) (ok bool) {
	err := f.attach(p)
	p.lastFetch = f.number
	if err == nil {
		return true
	}

	p.detach()
	f.results = append(f.results, shareResult{sharePartID: p.sharePartID, err: err})

	// This broker may be about to learn of an unknown partition, so the fetch waits as usual.
	f.failed = f.failed || !errors.Is(err, code.UnknownTopicId) && !errors.Is(err, code.UnknownTopicOrPartition)
	return false
}

func (f *shareCall) attach(p *sharePart) error {
	key := delivery.Key{Group: f.group, Topic: p.topic, Index: p.index}
	isCurrent := p.partition != nil && f.api.shares.Find(key) == p.partition

	// A fetch that has waited for a share partition learns why that was dropped. A later fetch loads it again.
	if p.partition != nil && p.lastFetch == f.number {
		if isCurrent {
			return nil
		}
		if err := p.partition.Err(); err != nil && err != delivery.ErrLeft {
			return err
		}
	}

	t := f.api.feed.Image().TopicByID(p.topic)
	switch {
	case t == nil:
		return code.UnknownTopicId
	case !f.api.authorizer.Allowed(f.conn.Subject(), f.conn.Remote, auth.Read, auth.Topic, t.Name):
		f.api.refused(f.conn, keyShareFetch, auth.Read, auth.Topic, t.Name)
		return code.TopicAuthorizationFailed
	case isCurrent:
		return nil
	}

	p.detach()
	partition, err := f.api.shares.Open(key)
	if err == nil {
		p.attach(partition, f.parts.waiter)
	}
	return err
}

// enough reports whether there are as many bytes as the request asks for.
func (f *shareCall) enough(now time.Time) bool {
	var read delivery.Records
	total := 0

	f.parts.visit(func() bool { return total < f.minBytes }, func(p *sharePart) (idle bool) {
		if !f.open(p) {
			return false
		}

		defer read.Release()
		if err := p.partition.Read(now, shareRead, &read); err != nil {
			total = f.minBytes // acquire reports it
			return false
		}

		total += read.Len()
		return read.Len() == 0
	})

	return total >= f.minBytes
}

// acquire takes records of the parts that are due, and reports whether there were any.
func (f *shareCall) acquire(now time.Time) bool {
	left := f.want.Records
	room := min(f.maxBytes, f.room)
	prefetch := f.prefetch(now)
	next := new(acquiredRecords)

	f.parts.visit(func() bool { return left > 0 && room > 0 }, func(p *sharePart) (idle bool) {
		if !f.open(p) {
			return false
		}

		want := f.wantOf(now, p, left, prefetch)
		if want.Records <= 0 {
			return false
		}

		next.partition = p.partition
		if err := next.take(now, &want, room); err != nil {
			if err != delivery.ErrLeft { // the next poll opens it again
				f.results = append(f.results, shareResult{sharePartID: p.sharePartID, err: err})
			}
			return false
		}
		if len(next.got) == 0 {
			return true
		}

		for _, g := range next.got {
			left -= int(g.Last - g.First + 1)
			if want.Leased && prefetch >= 0 {
				prefetch = f.remaining(prefetch, g)
				f.parts.holding[p.partition] = struct{}{}
			}
		}
		room -= len(next.data)

		f.results = append(f.results, shareResult{sharePartID: p.sharePartID, acquired: next})
		next = new(acquiredRecords)
		return false
	})

	return slices.ContainsFunc(f.results, func(r shareResult) bool { return r.acquired != nil })
}

// take acquires records of the partition, if it has any. Otherwise a keeps no memory.
func (a *acquiredRecords) take(now time.Time, want *share.Want, room int) error {
	for {
		err := a.partition.ReadFor(now, want.Records, min(shareRead, room), &a.read)
		if err != nil || a.read.Len() == 0 {
			a.read.Release()
			return err
		}

		a.got, a.data = a.partition.Acquire(now, want, &a.read)
		if len(a.got) > 0 {
			return nil
		}
		a.read.Release() // others were faster, or it was nothing but markers
	}
}
