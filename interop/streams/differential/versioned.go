package main

import (
	"maps"
	"slices"
)

// postponeLostDeletions adds a millisecond to those deletions in a topic that Java's versioned store would lose. It keeps no
// trace of a row that is created and deleted at the same time, so an older update then brings that row back.
func postponeLostDeletions(events []event, topic string) {
	table := map[string]versions{}
	for _, key := range keys {
		table[key] = versions{}
	}

	var newest int64
	for i := range events {
		e := &events[i]
		if e.topic != topic || e.key == null || e.time < newest-history.Milliseconds() {
			continue
		}

		if e.value == null && table[e.key].justCreatedAt(e.time) {
			e.time++
		}

		table[e.key][e.time] = e.value
		newest = max(newest, e.time)
	}
}

// versions has the values of a key by their times.
type versions map[int64]string

// justCreatedAt reports whether the latest version is a value from that time, and replaces no other value.
func (v versions) justCreatedAt(time int64) bool {
	times := slices.Sorted(maps.Keys(v))
	last := len(times) - 1
	if last < 0 || times[last] != time || v[time] == null {
		return false
	}

	return last == 0 || v[times[last-1]] == null
}
