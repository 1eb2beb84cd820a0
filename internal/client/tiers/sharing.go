package tiers

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// ShareRemedy is what to do about brokers that do not see each other's objects.
const ShareRemedy = "mount the shared directory, or correct the broker's rsm.config keys and restart it; " +
	"first copy any objects that it has uploaded into the shared store"

// Unshared describes a broker that does not see another one's objects, or returns "".
func (s *Status) Unshared() string {
	for _, b := range s.Brokers {
		if b.Differs {
			return fmt.Sprintf("the brokers do not share their store: broker %d does not find the others' objects in %s, "+
				"so it gets no tiered partitions", b.ID, b.Store)
		}
	}

	for _, b := range s.Brokers {
		if len(b.Unseen) > 0 {
			return fmt.Sprintf("the brokers do not share their store: broker %d does not find the objects of broker %d in %s",
				b.ID, b.Unseen[0], b.Store)
		}
	}
	return ""
}

// checkSharing fills in Broker.Unseen. A broker's last look may be older than another one's mark, so it looks again before
// that counts; with o.Check, all do.
func (s *Status) checkSharing(ctx context.Context, cl *client.Client, o Options) {
	markers := map[int32]string{}
	for _, b := range s.Brokers {
		if b.marker != "" {
			markers[b.ID] = b.marker
		}
	}
	unseen := func(found []string) (ids []int32) {
		for id, marker := range markers {
			if !slices.Contains(found, marker) {
				ids = append(ids, id)
			}
		}
		slices.Sort(ids)
		return ids
	}

	var wg sync.WaitGroup
	defer wg.Wait()
	for i := range s.Brokers {
		b := &s.Brokers[i]
		if b.marker == "" || !o.Check && unseen(b.markers) == nil {
			continue
		}

		wg.Go(func() {
			report, err := askReport(ctx, cl.Broker(int(b.ID)), tiering.ReportQuery{Marks: true})
			if err == nil && report.Marking == nil {
				b.Unseen = unseen(report.Markers)
			}
		})
	}
}
