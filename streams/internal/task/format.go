package task

import (
	"strings"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// formatPrefix begins an entry in the metadata of an offset whose name goes on with a store's name, a colon and its Format.
const formatPrefix = "klamm:"

// StoredFormat returns the Format that a store had when an offset was committed, and whether the offset says so. Java's never do.
func StoredFormat(o Offset, store *Store) (string, bool) {
	m, _ := taskmeta.Parse(o.Metadata)
	for _, e := range m.Entries {
		if format, ok := strings.CutPrefix(e.Name, formatPrefix+store.Name+":"); ok {
			return format, true
		}
	}
	return "", false
}
