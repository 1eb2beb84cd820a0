package acl

import (
	"iter"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Entry is one entry of the access control lists, as the metadata log has it.
type Entry = wire.AccessControlEntryRecord

// The pattern types and permission types of an Entry.
const (
	Literal  = metadata.LiteralPattern
	Prefixed = metadata.PrefixedPattern
	Deny     = metadata.Deny
	Allow    = metadata.Allow
)

// Compare orders entries by resource, then by principal and what they say.
func Compare(a, b Entry) int { return metadata.CompareACLs(&a, &b) }

// Pointers yields pointers to entries, as Explain takes them.
func Pointers(entries []Entry) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for i := range entries {
			if !yield(&entries[i]) {
				return
			}
		}
	}
}
