package erasures

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client/records"
)

// ParsePosition reads a partition and an offset, as in 3:1000.
func ParsePosition(text string) (records.Position, error) {
	partition, offset, _ := strings.Cut(text, ":")
	p, badPartition := strconv.ParseUint(partition, 10, 31)
	o, badOffset := strconv.ParseUint(offset, 10, 63)
	if badPartition != nil || badOffset != nil {
		return records.Position{}, fmt.Errorf("%s: expected a partition and an offset, as in 3:1000", text)
	}

	return records.Position{Partition: int32(p), Offset: int64(o)}, nil
}

// Fingerprint is equal for two lists of plans if they erase the same records. It says nothing about their keys and values.
func Fingerprint(plans []*Plan) string {
	sum := sha256.New()
	for _, p := range plans {
		fmt.Fprintln(sum, p.target.ID)

		for _, partition := range slices.Sorted(maps.Keys(p.found)) {
			for _, offset := range slices.Sorted(maps.Keys(p.found[partition])) {
				fmt.Fprintln(sum, partition, offset, p.found[partition][offset].epoch)
			}
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
