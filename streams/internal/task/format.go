package task

import "strings"

// formatPrefix begins an entry in the metadata of an offset whose name goes on with a store's name, a colon and its Format.
const formatPrefix = "klamm:"

// StoredFormat returns the Format that a store had when an offset was committed, and whether the offset says so. Java's never do.
func StoredFormat(o Offset, store *Store) (string, bool) {
	_, entries, _ := parseMetadata(o.Metadata)
	for name := range entries {
		if format, ok := strings.CutPrefix(name, formatPrefix+store.Name+":"); ok {
			return format, true
		}
	}
	return "", false
}
