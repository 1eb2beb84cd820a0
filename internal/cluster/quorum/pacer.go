package quorum

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

const (
	// responseCost is how long the leader takes to earn one response that only announces new topics: it sends 100 in a second.
	responseCost = 10 * time.Millisecond
	// mostDebt is how far it may spend ahead, which is 300 responses.
	mostDebt = 3 * time.Second
	// longestPacedTimeout is the longest election timeout with which anything is deferred. Fetches wait for half of it.
	longestPacedTimeout = time.Second
)

// pacer decides which committed changes end the observers' fetches at once. Each such change wakes every node, and costs it a write
// and an fsync, so a script that creates topics one after another would cost topics times nodes. Once the leader has spent its
// budget, new topics travel together with the responses that idle fetches get anyway, twice a second. No other change is
// deferred. The zero value has a full budget. It belongs to the loop.
type pacer struct {
	released int64     // fetches from before this offset are answered at once
	high     int64     // the high watermark at the last call of advance
	paid     time.Time // when the responses so far are earned
	askers   []int32   // brokers that wait for more than is released; replaced and never changed
}

// advance notes the high watermark. urgent is the offset after the last change that must not be deferred.
func (p *pacer) advance(high, urgent int64, observers int, now time.Time) {
	if high == p.high {
		return
	}
	p.high = high

	if urgent <= p.released && p.released <= high {
		if p.paid.Sub(now) > mostDebt {
			return
		}
		p.paid = later(p.paid, now).Add(time.Duration(observers) * responseCost)
	}
	p.released, p.askers = high, nil
}

// answered notes that a broker has got a response of the controller. It holds that back until it has the metadata behind it, so its
// fetches are not deferred. Call it after advance.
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

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
