package search

import (
	"fmt"

	"github.com/klamm/klamm/connect"
)

// versionsPerMilli is more records than a partition gets in a millisecond.
const versionsPerMilli = 1_000_000

// firstVersion returns the version of a document from offset 0. After a restore, it is above every version that the
// lost cluster has written, even if that was itself restored from an earlier point.
func firstVersion(restore connect.Restore) int64 {
	if restore.ID == "" {
		return 0
	}

	return restore.Point.UnixMilli() * versionsPerMilli
}

// positionID returns the id of a document that is named after its record's position.
func positionID(p connect.Position, restore connect.Restore) string {
	// Two topics that a transform merges have the same offsets.
	id := fmt.Sprintf("%s+%d+%d", p.Topic, p.Partition, p.Offset)
	if restore.ID != "" && p.Offset >= restore.End { // a record of the lost cluster may have had this position
		id += "+" + restore.ID
	}

	return id
}
