// Package points has what brokers, the controller and clients share about restore points: their keys, the names and
// formats of their objects, their state in the metadata, and clients' queries. A restore point is the committed state
// of a whole cluster at one instant. docs/reference/format/restore-points.md describes the objects.
package points

import "github.com/klamm/klamm/internal/protocol/wire"

// Keys of the configuration.
const (
	// KeyScope is the broker key that says which topics the points include.
	KeyScope = "klamm.backup.scope"
	// KeyRetention is the broker key for how long points are kept.
	KeyRetention = "klamm.backup.retention.ms"
	// KeyKeepDaily and KeyKeepWeekly are the broker keys for how many daily and weekly points are kept beyond that.
	KeyKeepDaily  = "klamm.backup.keep.daily"
	KeyKeepWeekly = "klamm.backup.keep.weekly"
	// KeyInclude is the topic key that overrides KeyScope. Its values are true, false and IncludeByScope.
	KeyInclude = "klamm.backup.include"
)

// The values of KeyScope.
const (
	ScopeAll   = "all"
	ScopeState = "state"
	ScopeNone  = "none"
)

// IncludeByScope is the default of KeyInclude.
const IncludeByScope = "scope"

// UUID is an id that JSON has in Kafka's notation.
type UUID wire.UUID

// String returns the id in Kafka's notation.
func (u UUID) String() string { return wire.UUID(u).String() }

// MarshalText implements encoding.TextMarshaler.
func (u UUID) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UUID) UnmarshalText(text []byte) error {
	id, err := wire.ParseUUID(string(text))
	*u = UUID(id)
	return err
}
