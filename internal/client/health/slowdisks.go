package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// SlowDisks is the name of the check for disks that the controller has set aside.
const SlowDisks = "slow_disks"

// askSlowDisks sets the disks that are set aside. Every broker knows all of them, so it asks only the first.
func (s *Cluster) askSlowDisks(ctx context.Context, cl *client.Client, brokers []int32) {
	if len(s.Members) < 3 || len(brokers) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	disks, err := logdirs.Field[slowdisk.Disk](ctx, cl, brokers[0], tagged.SlowDisks)
	s.slowDisks = slowdisk.List(disks).Aside()
	s.slowDiskErr = err
}

// checkSlowDisks reports the disks that are set aside, and returns nothing if there are none. It fails only if partitions have
// fewer copies.
func (s *Cluster) checkSlowDisks() []Result {
	if s.slowDiskErr != nil {
		return []Result{Unknown(SlowDisks, "the brokers have not reported it", s.slowDiskErr)}
	}
	if len(s.slowDisks) == 0 {
		return nil
	}

	var found []string
	for _, d := range s.slowDisks {
		found = append(found, fmt.Sprintf("%s on broker %d is slow, and set aside: an fsync took %s, and %s on its peers",
			d.Path, d.Broker, d.Latency.Round(time.Millisecond), d.PeerLatency.Round(100*time.Microsecond)))
	}

	status, all := StatusWarning, s.partitions()
	thin := slices.DeleteFunc(slices.Clone(all), func(p kadm.PartitionDetail) bool {
		return !slices.ContainsFunc(s.outOfSync(p), s.slowDisks.Names)
	})
	if len(thin) > 0 {
		status = statusBad
		found = append(found, humanize.Have(len(thin), len(all), "partition")+" fewer copies in sync")
	}

	try := fmt.Sprintf("check or replace the disk of node %d; to wait for it instead, klamm cluster config --set %s=false",
		s.slowDisks[0].Broker, slowdisk.KeyEnable)
	return []Result{{Check: SlowDisks, Status: status, Detail: strings.Join(found, "; "), Try: try}}
}

// followsFromSlowDisks reports whether the disks that are set aside explain all of a check's failure. thin are the partitions
// with replicas out of sync.
func (s *Cluster) followsFromSlowDisks(check string, thin []kadm.PartitionDetail) bool {
	lacksOthers := func(p kadm.PartitionDetail) bool {
		return len(slices.DeleteFunc(s.outOfSync(p), s.slowDisks.Names)) > 0
	}
	if check == UnderReplicated {
		return !slices.ContainsFunc(thin, lacksOthers)
	}
	return check == Leaders && len(s.slowDisks) > 0
}
