package search

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"

	"github.com/klamm/klamm/connect"
)

// In a restored cluster, a version is (point in ms * recordsPerMilli + offset) * tags + the tag of the restore.
const (
	// recordsPerMilli is more records than a partition gets in a millisecond, on average.
	recordsPerMilli = 1000
	// tags is how many restores the versions can tell apart.
	tags = 1024
	// minRestoredVersion is above any offset, and below any version of a restored cluster.
	minRestoredVersion = 1 << 56
	// noTag stands for a cluster that was never restored.
	noTag = -1
)

// currentVersion finds the version of the stored document in the reason for a conflict.
var currentVersion = regexp.MustCompile(`version conflict, current version \[(\d+)\]`)

// offsetVersion returns the version of a document from an offset. After a restore, it is above every version that the
// lost cluster has written, even if that was itself restored from an earlier point.
func offsetVersion(offset int64, restore connect.Restore) int64 {
	if restore.ID == "" {
		return offset
	}

	return (restore.Point.UnixMilli()*recordsPerMilli+offset)*tags + tagOf(restore)
}

// isFromOtherRestore reports whether the reason for a conflict names a version that another restored cluster has written.
// Otherwise the record may just be repeated after a crash.
func isFromOtherRestore(reason string, restore connect.Restore) bool {
	version := storedVersion(reason)
	return version >= minRestoredVersion && version%tags != tagOf(restore)
}

// storedVersion returns the version that the reason for a conflict names, or 0.
func storedVersion(reason string) int64 {
	match := currentVersion.FindStringSubmatch(reason)
	if match == nil {
		return 0
	}

	version, _ := strconv.ParseInt(match[1], 10, 64) // a version has 63 bits
	return version
}

func tagOf(restore connect.Restore) int64 {
	if restore.ID == "" {
		return noTag
	}

	return int64(crc32.ChecksumIEEE([]byte(restore.ID)) % tags)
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
