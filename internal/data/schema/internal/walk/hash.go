package walk

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// HashNames returns one hash for a set of names and the hashes of the texts that define them.
func HashNames(texts map[string][sha256.Size]byte) [sha256.Size]byte {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		fmt.Fprintf(h, "%d %s %x", len(name), name, texts[name])
	}

	return [sha256.Size]byte(h.Sum(nil))
}
