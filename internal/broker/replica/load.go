package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// loadRetry is the longest pause after a load report has failed.
const loadRetry = 2 * time.Second

// traffic counts the bytes that a partition has taken from producers and given to consumers.
type traffic struct{ in, out atomic.Int64 }

// Consumed notes that a consumer gets n bytes of the partition.
func (p *Partition) Consumed(n int) {
	p.stats.BytesOut.Add(int64(n))
	p.traffic.out.Add(int64(n))
}

// reading is the traffic of a partition so far, and the epoch in which this broker leads it.
type reading struct {
	in, out int64
	epoch   int32
}

// loadReporter tells the controller's balancer what this broker holds, and obeys its answers.
type loadReporter struct {
	s    *Set
	wake chan struct{} // the balancer's settings may have changed

	// What the last report that arrived was based on.
	readings map[*Partition]reading
	readAt   time.Time
}

// observe has the next report sent at once if its answer may be another one.
func (r *loadReporter) observe(delta *metadata.Delta) {
	ofBrokers := func(c metadata.ConfigResource) bool { return c.Type == metadata.BrokerResource && c.Name == "" }
	if delta.Features || slices.ContainsFunc(delta.Configs, ofBrokers) || slices.Contains(delta.Brokers, r.s.cfg.NodeID) {
		cadence.Wake(r.wake)
	}
}

// ReportLoad sends reports to the balancer while the cluster has one, until ctx ends. Call it once the broker is registered.
func (s *Set) ReportLoad(ctx context.Context) error {
	interval := balancing.DefaultInterval
	for {
		var due <-chan time.Time
		if s.hasBalancer() {
			pause := min(interval, loadRetry)
			if next, err := s.loads.report(ctx); err == nil {
				interval, pause = next, next
			} else {
				// The heartbeats warn of a missing controller, and the balancer of missing reports.
				s.log.Debug("the load report has not arrived", "event", "load_report_failed", "error", err)
			}
			due = time.After(cadence.Until(pause))
		}

		select {
		case <-ctx.Done():
			return nil
		case <-s.loads.wake:
		case <-due:
		}
	}
}

func (s *Set) hasBalancer() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.image != nil && s.image.Feature(balancing.Feature) > 0
}

// report sends one report, and returns when the next one is due.
func (r *loadReporter) report(ctx context.Context) (time.Duration, error) {
	now := time.Now()
	q, readings := r.measure(now)

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	response, err := r.s.cfg.Ask(ctx, q)
	if err != nil {
		return 0, err
	}
	a := response.(*wire.ReportLoadResponse)
	if a.ErrorCode != 0 {
		return 0, code.Error(a.ErrorCode)
	}

	r.readings, r.readAt = readings, now
	r.obey(a)
	return max(time.Duration(a.IntervalMs)*time.Millisecond, balancing.MinInterval), nil
}

// measure returns a report, and the readings that the rates of the next one start from.
func (r *loadReporter) measure(now time.Time) (*wire.ReportLoadRequest, map[*Partition]reading) {
	s := r.s
	q := &wire.ReportLoadRequest{BrokerId: s.cfg.NodeID, BrokerEpoch: s.cfg.Epoch()}

	var online []*commitlog.Dir
	for _, d := range s.cfg.Dirs {
		if d.Err() != nil {
			continue
		}
		capacity, free := d.Usage()
		online = append(online, d)
		q.Directories = append(q.Directories, wire.ReportLoadRequestDirectory{
			Id: d.Meta().DirectoryID, Path: d.Path(), Capacity: capacity, Free: free,
		})
	}

	readings := map[*Partition]reading{}
	seconds := now.Sub(r.readAt).Seconds()
	for _, p := range s.unsorted() {
		held := wire.ReportLoadRequestReplica{
			TopicId: p.id, PartitionIndex: p.index, Bytes: p.Log().Size(),
			Directory: int16(slices.Index(online, p.dir())), FutureDirectory: -1, BytesIn: -1, BytesOut: -1,
		}
		if future, _, copied, moving := s.Moving(p); moving {
			held.FutureDirectory, held.FutureBytes = int16(slices.Index(online, future)), copied
		}

		if epoch, leads := p.Leading(); leads {
			current := reading{in: p.traffic.in.Load(), out: p.traffic.out.Load(), epoch: epoch}
			readings[p] = current
			if last, ok := r.readings[p]; ok && last.epoch == epoch && seconds > 0 {
				held.BytesIn = int64(float64(current.in-last.in) / seconds)
				held.BytesOut = int64(float64(current.out-last.out) / seconds)
			}
		}
		q.Replicas = append(q.Replicas, held)
	}
	return q, readings
}

// obey sets the balancer's throttles, and starts its moves between log directories.
func (r *loadReporter) obey(a *wire.ReportLoadResponse) {
	s := r.s
	s.balancedOut.rate.Store(a.SendRate)
	s.balancedIn.rate.Store(a.ReceiveRate)

	for _, m := range a.Moves {
		p, err := s.PartitionByID(m.TopicId, m.PartitionIndex)
		if err != nil {
			continue // it has left since the report
		}
		if err := s.move(p, m.Path, &s.balancedIn); err != nil {
			s.log.Warn("the balancer's move to another log directory cannot start", "event", "move_failed",
				"topic", p.topic, "partition", p.index, "error", err)
		}
	}
}
