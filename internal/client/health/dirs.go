package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
)

// errDown is why a broker that is known to be unavailable was not asked.
var errDown = errors.New("unavailable")

// askDirs returns the log directories of some brokers, without their partitions. It notes the other members as unanswered.
func (s *Cluster) askDirs(ctx context.Context, cl *client.Client, brokers []int32) kadm.DescribedAllLogDirs {
	answers, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) (*kmsg.DescribeLogDirsResponse, error) {
		return logdirs.Describe(ctx, cl, id)
	})

	all := kadm.DescribedAllLogDirs{}
	for i, id := range brokers {
		if missed[id] != nil {
			continue
		}

		all[id] = kadm.DescribedLogDirs{}
		for _, d := range answers[i].Dirs {
			all[id][d.Dir] = kadm.DescribedLogDir{
				Broker:      id,
				Dir:         d.Dir,
				TotalBytes:  d.TotalBytes,
				UsableBytes: d.UsableBytes,
				Err:         kerr.ErrorForCode(d.ErrorCode),
			}
		}
	}

	for _, m := range s.Members {
		if !slices.Contains(brokers, m.ID) {
			missed[m.ID] = errDown
		}
	}
	s.withoutDirs = missed

	return all
}

// checkDirs looks for failed log directories and for disks that are nearly full.
func (s *Cluster) checkDirs(dirs kadm.DescribedAllLogDirs, free int) []Result {
	all := dirs.Sorted()
	return slices.Concat(
		s.withoutDirs.qualify(LogDirectories, judgeFailedDirs(all)),
		s.withoutDirs.qualify(DiskSpace, judgeFreeSpace(all, free)),
	)
}

func judgeFailedDirs(dirs []kadm.DescribedLogDir) Result {
	var failed []string
	var broker int32
	for _, d := range dirs {
		if d.Err != nil {
			failed = append(failed, fmt.Sprintf("%s on broker %d: %s", d.Dir, d.Broker, ErrorText(d.Err)))
			broker = d.Broker
		}
	}

	switch {
	case len(dirs) == 0:
		return Result{LogDirectories, statusUnknown, "the brokers do not report it", ""}
	case len(failed) > 0:
		return Result{LogDirectories, statusBad, strings.Join(failed, "; "), fmt.Sprintf("klamm node describe %d", broker)}
	}
	return Result{LogDirectories, statusOK, fmt.Sprintf("%d online", len(dirs)), ""}
}

// judgeFreeSpace leaves out failed directories. free is the space that each needs, in percent.
func judgeFreeSpace(dirs []kadm.DescribedLogDir, free int) Result {
	var full, unmeasured []string
	measured := 0
	least := 100.0
	for _, d := range dirs {
		if d.Err != nil {
			continue
		}
		if d.TotalBytes <= 0 || d.UsableBytes < 0 {
			unmeasured = append(unmeasured, fmt.Sprintf("%s on broker %d", d.Dir, d.Broker))
			continue
		}

		measured++
		share := 100 * float64(d.UsableBytes) / float64(d.TotalBytes)
		least = min(least, share)
		if share < float64(free) {
			full = append(full, fmt.Sprintf("%s on broker %d has %s of %s free (%.1f%%)",
				d.Dir, d.Broker, humanize.Bytes(d.UsableBytes), humanize.Bytes(d.TotalBytes), share))
		}
	}

	switch {
	case measured == 0:
		return Result{DiskSpace, statusUnknown, "the brokers do not report it", ""}
	case len(full) > 0:
		return Result{DiskSpace, statusBad, strings.Join(full, "; "), "klamm topic list -o wide, to find large topics"}
	case len(unmeasured) > 0:
		return Result{DiskSpace, statusUnknown, "the brokers do not report it for " + humanize.List(unmeasured), ""}
	}
	return Result{DiskSpace, statusOK, fmt.Sprintf("at least %.0f%% free", least), ""}
}
