// Package dedup has what brokers and clients agree on about topics that accept each id once: their keys, the header with a
// record's id, and the partition in which an id belongs.
package dedup

import (
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// The keys of a topic that accepts each id once.
const (
	// KeyWindow says for how many milliseconds a partition drops records with an id that it has appended. With 0, it drops none.
	KeyWindow = "klamm.dedup.window.ms"
	// KeyMaxIDs limits the ids that a partition remembers.
	KeyMaxIDs = "klamm.dedup.max.ids"
)

const (
	// MaxWindow is the greatest value of KeyWindow: 14 days. Leaders keep an id's time in 32 bits, which must hold three windows.
	MaxWindow = 14 * 24 * 3600 * 1000
	// DefaultMaxIDs is the default of KeyMaxIDs.
	DefaultMaxIDs = 1_000_000
	// mostIDs is the greatest value of KeyMaxIDs.
	mostIDs = 100_000_000
)

// Window returns the window among a topic's configs in milliseconds, or 0 if it has none.
func Window(configs map[string]string) int64 {
	window, _ := strconv.ParseInt(strings.TrimSpace(configs[KeyWindow]), 10, 64)
	return window
}

// ConfigKeys returns the keys of a topic that accepts each id once.
func ConfigKeys() []config.Key {
	return []config.Key{
		{
			Name: KeyWindow, Scope: config.Topic, Kind: config.Long, Default: "0", Since: "0.8",
			Check: config.Range(0, MaxWindow),
			Doc: "For how long a partition drops records whose header x-message-id it has already appended, in milliseconds. " +
				"With 0, it drops none.",
		},
		{
			Name: KeyMaxIDs, Scope: config.Topic, Kind: config.Int, Default: strconv.Itoa(DefaultMaxIDs), Since: "0.8",
			Check: config.Range(1, mostIDs),
			Doc: "How many ids a partition with klamm.dedup.window.ms remembers, at up to 40 bytes each. " +
				"Beyond that, it forgets the oldest ones early.",
		},
	}
}
