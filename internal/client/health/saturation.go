package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// DiskLoad is the name of the check for disks that limit producers.
const DiskLoad = "disk_load"

const (
	// minRemedyShare is the part of a directory's bytes that a remedy must affect to be named.
	minRemedyShare = 0.25
	// maxSaturatedLines limits how many directories a result describes.
	maxSaturatedLines = 10
)

// saturatedDir is a directory that a broker has reported.
type saturatedDir struct {
	saturation.Dir
	broker int32
}

// CheckDiskLoad warns of disks that have held producers up for most of the last minute. It returns nothing if there are none.
// Apache Kafka reports none.
func CheckDiskLoad(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	found, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]saturatedDir, error) {
		dirs, err := logdirs.Field[saturation.Dir](ctx, cl, id, tagged.Saturation)
		return client.Map(dirs, func(d saturation.Dir) saturatedDir { return saturatedDir{Dir: d, broker: id} }), err
	})

	return missed.qualify(DiskLoad, judgeDiskLoad(slices.Concat(found...))...)
}

// judgeDiskLoad never fails the check, because a busy cluster loses nothing, and its rolling restart must not wait.
func judgeDiskLoad(dirs []saturatedDir) []Result {
	if len(dirs) == 0 {
		return nil
	}

	slices.SortStableFunc(dirs, func(x, y saturatedDir) int {
		return cmp.Or(cmp.Compare(y.Saturated, x.Saturated), cmp.Compare(x.broker, y.broker))
	})

	lines := []string{fmt.Sprintf("a disk of broker %d limits producers", dirs[0].broker)}
	if len(dirs) > 1 {
		lines[0] = fmt.Sprintf("the disks of %d log directories limit producers", len(dirs))
	}
	for _, d := range dirs[:min(len(dirs), maxSaturatedLines)] {
		lines = append(lines, d.describe())
	}
	if more := len(dirs) - maxSaturatedLines; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}

	return []Result{{DiskLoad, StatusWarning, strings.Join(lines, "\n"), strings.Join(diskRemedies(dirs), "; or ")}}
}

func (d saturatedDir) describe() string {
	line := fmt.Sprintf("%s on broker %d was saturated for %.0f%% of the last minute, at %s/s of records",
		d.Path, d.broker, 100*d.Saturated, humanize.Bytes(d.BytesPerSecond))

	if d.writesTwice() {
		line += fmt.Sprintf("; %.0f%% of the bytes were written twice", 100*d.WrittenTwice)
	}
	return line
}

// writesTwice reports whether the write-ahead log takes much of the bandwidth that the segments could use.
func (d saturatedDir) writesTwice() bool { return !d.SeparateWAL && d.WrittenTwice >= minRemedyShare }

// diskRemedies returns what would help at least one of the directories. The one that weakens durability comes last.
func diskRemedies(dirs []saturatedDir) (remedies []string) {
	if slices.ContainsFunc(dirs, saturatedDir.writesTwice) {
		remedies = append(remedies, "set klamm.wal.dirs to a second volume")
	}

	if slices.ContainsFunc(dirs, func(d saturatedDir) bool { return d.WrittenTwice >= minRemedyShare }) {
		remedies = append(remedies, "produce larger or compressed batches")
	} else {
		remedies = append(remedies, "produce compressed batches")
	}

	remedies = append(remedies, "add disk bandwidth, IOPS or nodes")

	if slices.ContainsFunc(dirs, func(d saturatedDir) bool { return d.Synced >= minRemedyShare }) {
		remedies = append(remedies, "set flush.before.ack=false on topics that may lose acknowledged records in a power failure")
	}
	return remedies
}
