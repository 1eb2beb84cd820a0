package quorum

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// pacer decides when the observers get what is committed. Each change wakes every node, and costs it a write and an fsync, so a
// script that creates topics one after another would cost topics times nodes. During a burst (see feed.Burst), the leader
// collects new topics until they stop coming, or for two seconds at most. Any other change takes them along at once.
//
// The zero value is ready for use. It belongs to the loop.
type pacer struct {
	released int64   // observers get the records before this offset
	askers   []int32 // brokers that get the later ones too; replaced and never changed

	high  int64 // the high watermark at the last call of advance
	burst feed.Burst
	since time.Time // when the oldest deferred change was committed
	due   time.Time // when advance releases what is deferred; zero if nothing is
}

// advance notes the high watermark, and releases what is due. urgent is the offset after the last change that must not be
// deferred.
func (p *pacer) advance(high, urgent int64, observers int, now time.Time) {
	switch {
	case urgent > p.released || high < p.high:
		p.due = now
	case high > p.high:
		p.postpone(p.burst.Created(1, observers, now), now)
	}
	p.high = high

	if !now.Before(p.due) {
		p.released = high
		p.askers = nil
		p.due = time.Time{}
	}
}

// postpone sets when new topics are released. cost is 0 unless there is a burst.
func (p *pacer) postpone(cost time.Duration, now time.Time) {
	if p.due.IsZero() {
		p.since = now
	}
	p.due = now.Add(min(cost/2, 2*cost-now.Sub(p.since)))
}

// answered notes that a broker has got a response of the controller. It holds that back until it has the metadata behind
// it, so its fetches are not deferred. Call it after advance.
func (p *pacer) answered(broker int32) {
	if p.released < p.high && !slices.Contains(p.askers, broker) {
		p.askers = append(slices.Clip(p.askers), broker)
	}
}

// onlyCreatesTopics reports whether a change consists of new topics and their configs.
func onlyCreatesTopics(d *metadata.Delta) bool {
	byName := func(t *metadata.Topic, name string) int { return strings.Compare(t.Name, name) }
	for _, c := range d.Configs {
		_, created := slices.BinarySearchFunc(d.Created, c.Name, byName)
		if !created || c.Type != metadata.TopicResource {
			return false
		}
	}

	rest := *d
	rest.Created, rest.Configs = nil, nil
	return len(d.Created) > 0 && rest.Empty()
}
