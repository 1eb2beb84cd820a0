package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// This file is the naive model: each function takes its whole input, and knows nothing of partitions, clocks or failures.

// passes is the condition of filters.
func passes(_ string, r row) bool { return r.N == 0 || r.Total%3 != 0 }

// regroup returns the function that gives records one of n new keys.
func regroup(n int64) func(string, row) string {
	return func(key string, r row) string {
		if r.N == 0 {
			return key
		}
		return keyName(r.Total % n)
	}
}

// lookupKey returns the key in the global table that an event refers to.
func lookupKey(_ string, r row) string { return fmt.Sprint("g", (r.Total-1)/10) }

func add(sum, r row) row { return row{N: sum.N + r.N, Total: sum.Total + r.Total} }

func subtract(sum, r row) row { return row{N: sum.N - r.N, Total: sum.Total - r.Total} }

// combine is the result of all joins. A side without a match is nil.
func combine(left, right *row) row {
	l, r := cmp.Or(left, &row{}), cmp.Or(right, &row{})
	return row{N: l.N + r.N, Total: l.Total*31 + r.Total}
}

func filtered(records []record, keep func(string, row) bool) (kept []record) {
	for _, r := range records {
		if keep(r.key, r.row) {
			kept = append(kept, r)
		}
	}
	return kept
}

func rekeyed(records []record, keyOf func(string, row) string) []record {
	records = slices.Clone(records)
	for i, r := range records {
		records[i].key = keyOf(r.key, r.row)
	}
	return records
}

// latest returns the rows of a table after some updates.
func latest(updates []record) []record {
	rows := map[string]record{}
	for _, r := range updates {
		rows[r.key] = r
		if r.deleted {
			delete(rows, r.key)
		}
	}
	return slices.Collect(maps.Values(rows))
}

// summed returns one record for each key, with the highest time.
func summed(records []record) []record {
	sums := map[string]record{}
	for _, r := range records {
		sum := sums[r.key]
		sums[r.key] = record{key: r.key, row: add(sum.row, r.row), time: max(sum.time, r.time)}
	}
	return slices.Collect(maps.Values(sums))
}

// joinKind says which records without a match have a result.
type joinKind string

const (
	innerJoin joinKind = "inner"
	leftJoin  joinKind = "left"
	outerJoin joinKind = "outer"
)

// joined returns a record for each pair that matches, with the key of the left one and the later time.
func joined(lefts, rights []record, kind joinKind, matches func(l, r record) bool) (results []record) {
	rightMatched := make([]bool, len(rights))
	for _, l := range lefts {
		before := len(results)
		for i, r := range rights {
			if matches(l, r) {
				rightMatched[i] = true
				results = append(results, record{key: l.key, row: combine(&l.row, &r.row), time: max(l.time, r.time)})
			}
		}

		if len(results) == before && kind != innerJoin {
			results = append(results, record{key: l.key, row: combine(&l.row, nil), time: l.time})
		}
	}

	for i, r := range rights {
		if !rightMatched[i] && kind == outerJoin {
			results = append(results, record{key: r.key, row: combine(nil, &r.row), time: r.time})
		}
	}
	return results
}

func sameKey(l, r record) bool { return l.key == r.key }

// within matches records with the same key if the right one is at most before ms earlier, and at most after ms later.
func within(before, after int64) func(l, r record) bool {
	return func(l, r record) bool { return l.key == r.key && r.time >= l.time-before && r.time <= l.time+after }
}

// refersTo matches a left record with the right one that it names.
func refersTo(keyOf func(string, row) string) func(l, r record) bool {
	return func(l, r record) bool { return keyOf(l.key, l.row) == r.key }
}

// joinedAsOf joins each event with the row that its key had at its time: that of its last update that is not later.
func joinedAsOf(stream, updates []record, kind joinKind) (results []record) {
	for _, event := range stream {
		var current []record
		for _, update := range updates {
			if update.key == event.key && update.time <= event.time {
				current = []record{update}
			}
		}
		results = append(results, joined([]record{event}, latest(current), kind, sameKey)...)
	}
	return results
}

func compareTimes(a, b record) int { return cmp.Compare(a.time, b.time) }

// firstVersions returns the first row that each key has at any time. Its time is 0, so that a joined event keeps its own.
func firstVersions(updates []record) (rows []record) {
	byTime := slices.SortedStableFunc(slices.Values(updates), compareTimes)
	found := map[string]bool{}
	for _, update := range byTime {
		probe := []record{{key: update.key, time: update.time}}
		if matches := joinedAsOf(probe, updates, innerJoin); len(matches) > 0 && !found[update.key] {
			found[update.key] = true
			rows = append(rows, record{key: update.key, row: matches[0].row})
		}
	}
	return rows
}

// sumsSoFar returns the sum of a key after each of its records, which are in the order of their time.
func sumsSoFar(records []record) []record {
	records = slices.Clone(records)
	sums := map[string]row{}
	for i, r := range records {
		sums[r.key] = add(sums[r.key], r.row)
		records[i].row = sums[r.key]
	}
	return records
}

// window describes windows. size is the gap of sessions, which have no advance. All are in ms.
type window struct {
	size, advance int64
	final         bool
	// sliding windows have no advance either.
	sliding bool
	// zone is nil unless the windows tumble by its clock, offset ms after its midnight.
	zone   *time.Location
	offset int64
}

func (w window) isSession() bool { return w.advance == 0 && !w.sliding }

func (w window) String() string {
	text := fmt.Sprintf("hopping(%ds,%ds)", w.size/1000, w.advance/1000)
	switch {
	case w.zone != nil:
		text = fmt.Sprintf("zoned(%dh,%s,%dm)", w.size/hour, w.zone, w.offset/minute)
	case w.sliding:
		text = fmt.Sprintf("sliding(%ds)", w.size/1000)
	case w.isSession():
		text = fmt.Sprintf("session(%ds)", w.size/1000)
	case w.size == w.advance:
		text = fmt.Sprintf("tumbling(%ds)", w.size/1000)
	}

	if w.final {
		text += ".final"
	}
	return text
}

// windowKey returns the key of a result in a window.
func windowKey(key string, start, end int64) string { return fmt.Sprintf("%s@%d/%d", key, start, end) }

// sums returns one record for each key and window.
func (w window) sums(records []record) []record {
	if w.sliding {
		return w.slidingSums(records)
	}
	if w.zone != nil {
		return w.zonedSums(records)
	}

	var members []record
	for _, r := range records {
		if w.isSession() {
			start, end := w.sessionOf(r, records)
			members = append(members, record{key: windowKey(r.key, start, end), row: r.row, time: r.time})
			continue
		}

		for start := r.time / w.advance * w.advance; start+w.size > r.time; start -= w.advance {
			members = append(members, record{key: windowKey(r.key, start, start+w.size), row: r.row, time: r.time})
		}
	}
	return summed(members)
}

// slidingSums has a window that ends at each record, and one that starts just after it. Both bounds are included.
func (w window) slidingSums(records []record) []record {
	var members []record
	seen := map[string]bool{}
	for _, r := range records {
		for _, start := range []int64{r.time - w.size, r.time + 1} {
			key := windowKey(r.key, start, start+w.size)
			for _, other := range records {
				if other.key == r.key && other.time >= start && other.time <= start+w.size && !seen[key] {
					members = append(members, record{key: key, row: other.row, time: other.time})
				}
			}
			seen[key] = true
		}
	}
	return summed(members)
}

// sessionOf returns the bounds of the session that a record belongs to.
func (w window) sessionOf(r record, all []record) (start, end int64) {
	var times []int64
	for _, other := range all {
		if other.key == r.key {
			times = append(times, other.time)
		}
	}
	slices.Sort(times)

	start, end = times[0], times[0]
	for _, t := range times {
		if t-end > w.size && t > r.time {
			break
		}
		if t-end > w.size {
			start = t
		}
		end = t
	}
	return start, end
}
