package oracle

import (
	"fmt"
	"time"
)

const minute = 60_000

// clockChange is a moment at which the clock of a zone jumps.
type clockChange struct{ zone, at string }

// zonedQuery sums the events in the windows of a local clock, which changes during the input.
func zonedQuery(base *generator) {
	g := queryGenerator{base}
	change := oneOf(g.dice,
		clockChange{"Europe/Berlin", "2000-03-26T01:00:00Z"},
		clockChange{"Europe/Berlin", "2000-10-29T01:00:00Z"},
		clockChange{"America/Sao_Paulo", "2000-10-08T03:00:00Z"},   // the day has no midnight
		clockChange{"America/Havana", "2000-10-29T05:00:00Z"},      // it has two
		clockChange{"Australia/Lord_Howe", "2000-03-25T15:00:00Z"}, // by half an hour
	)

	at, _ := time.Parse(time.RFC3339, change.at)
	zone, err := time.LoadLocation(change.zone)
	if err != nil {
		panic(err) // the binary has the zone files
	}

	g.delay = at.UnixMilli() - firstTime - oneOf[int64](g.dice, phaseLength/2, phaseGap/2, phaseGap+phaseLength/2)
	in := g.streamInput(events)
	for _, phase := range in.phases {
		for i := range phase {
			phase[i].time += g.delay
		}
	}

	w := window{size: oneOf[int64](g.dice, 2*hour, 24*hour), zone: zone}
	w.advance = w.size
	w.final = w.size < phaseGap && g.oneIn(2) // the closers come too early for a day
	if !g.oneIn(3) {                          // a window begins among the events
		event := oneOf(g.dice, in.all()[:2*len(in.phases[0])]...)
		w.offset = w.wallClock(event.time) / minute * minute % w.size
	}

	g.finish(g.aggregate(g.source("STREAM", in), w))
}

// wallClock returns what the clock of the window's zone shows at a time, in ms since 1970.
func (w window) wallClock(ms int64) int64 {
	_, seconds := time.UnixMilli(ms).In(w.zone).Zone()
	return ms + int64(seconds)*1000
}

// zonedBounds returns the tumbling window of a time. One begins whenever the clock first reaches or passes its start.
func (w window) zonedBounds(ms int64) (start, end int64) {
	var reached int64
	for t := ms/minute*minute - 2*w.size - 2*hour; ; t += minute {
		number := (w.wallClock(t) - w.offset) / w.size
		if number <= reached {
			continue
		}
		if t > ms {
			return start, t
		}
		start, reached = t, number
	}
}

// zonedSums is sums for the windows of a zone.
func (w window) zonedSums(records []record) []record {
	var members []record
	var start, end int64
	for _, r := range records {
		if r.time < start || r.time >= end {
			start, end = w.zonedBounds(r.time)
		}
		members = append(members, record{key: windowKey(r.key, start, end), row: r.row, time: r.time})
	}
	return summed(members)
}

// zonedClause is clause for the windows of a zone.
func (w window) zonedClause(grace int64) string {
	return fmt.Sprintf("TUMBLING (SIZE %d MILLISECONDS, OFFSET %d MILLISECONDS, TIME ZONE '%s', GRACE PERIOD %d MILLISECONDS)",
		w.size, w.offset, w.zone, grace)
}
