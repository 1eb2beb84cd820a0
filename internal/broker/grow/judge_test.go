package grow

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
)

func TestAWriterIsAwaitedUntilItIsInformedAndHasNoOlderBatches(t *testing.T) {
	const s = time.Second
	shop := Client{ID: "shop"}
	sighted := evidence{sighted: map[Client]time.Duration{shop: 20 * s}}
	switched := evidence{switched: map[int64]Switch{7: {First: 20 * s, Last: 15 * s}}}
	writing := evidence{switched: map[int64]Switch{7: {First: 40 * s, Last: s}}}

	for name, c := range map[string]struct {
		known            evidence
		watched          time.Duration
		old, idle        bool
		informed, closed time.Duration // 0 for never
		batch            Batch
		want             verdict
	}{
		"no evidence":                    {old: true, want: uninformed},
		"a new connection without any":   {want: uninformed},
		"just closed":                    {old: true, closed: s, want: uninformed},
		"closed":                         {old: true, closed: 6 * s, want: done},
		"just informed":                  {old: true, informed: s, want: draining},
		"informed":                       {old: true, informed: 6 * s, want: done},
		"its producer id has switched":   {known: switched, old: true, want: done},
		"its name only, while it writes": {known: sighted, old: true, want: uninformed},
		"its name, while it is idle":     {known: sighted, old: true, idle: true, want: done},
		"its name, on a new connection":  {known: sighted, want: done},
		"its name, after a refresh":      {known: sighted, watched: refreshTime + 10*s, old: true, want: done},
		"no name, after a refresh":       {watched: refreshTime + 10*s, old: true, want: uninformed},
		"idle for a whole refresh":       {watched: refreshTime, old: true, idle: true, want: done},

		"a batch from before":           {old: true, informed: 20 * s, batch: Batch{Begun: 21 * s, Arrived: s}, want: draining},
		"a batch from after":            {old: true, informed: 20 * s, batch: Batch{Begun: 19 * s, Arrived: s}, want: done},
		"a quick batch, long ago":       {old: true, informed: 20 * s, batch: Batch{Begun: 22 * s, Arrived: 21 * s}, want: done},
		"a slow batch, long ago":        {old: true, informed: 20 * s, batch: Batch{Begun: 50 * s, Arrived: 21 * s}, want: draining},
		"cut off from the old leader":   {known: writing, old: true, closed: 30 * s, batch: Batch{Begun: 42 * s, Arrived: 41 * s}, want: draining},
		"a batch that is sent again":    {known: sighted, batch: Batch{Begun: 30 * s, Arrived: s}, want: draining},
		"a new client's first batch":    {known: sighted, batch: Batch{Begun: 20*s + s/2, Arrived: s}, want: done},
		"a new client replays events":   {known: sighted, batch: Batch{Begun: time.Hour, Arrived: s}, want: done},
		"an old client's clock is slow": {old: true, informed: refreshTime, batch: Batch{Begun: time.Hour, Arrived: s}, want: done},
	} {
		w := Writer{Client: shop, ProducerID: 7, Old: c.old, Idle: c.idle, Informed: never, Closed: never, Batches: []Batch{c.batch}}
		if c.informed > 0 {
			w.Informed = c.informed
		}
		if c.closed > 0 {
			w.Closed = c.closed
		}

		if got := c.known.judge(&w, max(c.watched, time.Minute)); got != c.want {
			t.Errorf("%s: the verdict is %d, want %d", name, got, c.want)
		}
	}
}

func TestAGroupStaysActiveWhileItRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		reader  group.Reader
		watched time.Duration
		want    bool
	}{
		"members":                   {group.Reader{Members: 1, EmptyMs: -1}, time.Hour, true},
		"a job":                     {group.Reader{Job: true, EmptyMs: -1}, time.Hour, true},
		"never any member":          {group.Reader{EmptyMs: -1}, time.Hour, false},
		"emptied before the growth": {group.Reader{EmptyMs: 2000}, time.Second, false},
		"emptied during the growth": {group.Reader{EmptyMs: 2000}, time.Minute, true},
		"emptied for too long":      {group.Reader{EmptyMs: 31_000}, time.Minute, false},
	} {
		if got := isActive(&c.reader, c.watched); got != c.want {
			t.Errorf("%s: active is %t", name, got)
		}
	}
}
