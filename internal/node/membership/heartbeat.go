package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/outlier"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// hung is how long a write may take, while the disk makes no progress, before the directory counts as unwritable.
	hung = 2 * time.Second
	// hopeless is how long it may take in the directory of the metadata log. After that, the node ends if another one is the
	// controller: it would not learn that others lead its partitions, and clients would wait for it.
	hopeless = 5 * time.Second
	// beatTimeout is how long the controller may take to answer a heartbeat. Another one follows then.
	beatTimeout = 3 * time.Second
)

// SendHeartbeats sends heartbeats to the controller until ctx ends: regularly, and at once when it has news, or when the controller
// takes the broker for dead.
func (b *Broker) SendHeartbeats(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	probes := make([]diskProbe, len(b.Dirs))
	for i, d := range b.Dirs {
		probes[i].fs, probes[i].dir = b.Disk, d
		probes[i].starvation = b.Cluster.Starvation()
	}
	interval := b.Config.Duration("broker.heartbeat.interval.ms")
	last := time.Now()
	t := b.Cluster.Starvation().NewTimer(interval)
	defer t.Stop()
	multiNode := b.Cluster.multiNode
	samplers := make([]sampler, len(b.Dirs))
	var handedOver time.Time
	var before, now dirState
	unsure := false // the controller may or may not know the state that the last heartbeat had
	for {
		t.Reset(cadence.Until(lookInterval(interval, multiNode == nil, probes)))
		select {
		case <-ctx.Done():
			return nil
		case <-multiNode:
			multiNode = nil
			for i, d := range b.Dirs {
				d.PaceWriteback() // from now on, a slow fsync can cost this node its leaderships
				wg.Go(func() { probes[i].run(ctx, func() int64 { return b.Replicas.Totals().ProduceRequests }) })
			}
			continue
		case <-b.news:
			last = time.Time{}
		case <-t.C:
			t.Fired()
		}
		if now = b.dirState(probes); time.Since(last) < interval*9/10 && now.equal(&before) && !now.impaired() {
			continue
		}
		if i := slices.Index(b.Dirs, b.MetadataDir); i >= 0 && probes[i].stalled() >= hopeless && b.Cluster.controllerIsRemote() {
			return fmt.Errorf("%w: a write to %s does not come to an end, and other nodes have taken over",
				quorum.Hung(b.Descriptors), b.MetadataDir.Path())
		}
		if i := slices.Index(b.Dirs, b.MetadataDir); i >= 0 && probes[i].stalled() >= hung && !now.equal(&before) && b.Cluster.quorum.Leading() {
			b.Cluster.quorum.HandOver() // it could not write down that others lead now
		}
		if b.slowsController() && time.Since(handedOver) >= handOverPause {
			handedOver = time.Now()
			b.Cluster.quorum.HandOver() // every election would wait for this disk
		}
		last = time.Now()
		now.report = b.diskReport(samplers, last)
		try, cancel := context.WithTimeout(ctx, beatTimeout)
		_, err := b.beat(try, false, now, unsure || !now.equal(&before))
		cancel()
		if unsure = err != nil; err == nil {
			before = now
			err = errors.Join(b.assignDirectories(ctx), b.reportStore(ctx))
		} else if errors.Is(err, code.StaleBrokerEpoch) {
			b.PreviousEpoch = b.Epoch.Load() // nothing was lost
			err = b.tryRegister(ctx)
		}
		if err != nil && ctx.Err() == nil {
			b.Logger.Warn("heartbeat failed", "event", "heartbeat_failed", "error", err)
		}
	}
}

// lookInterval returns how often to look at the log directories, given the time between two heartbeats. Their state is urgent
// only if they are probed, because other nodes could take over, and most of all while they are in use.
func lookInterval(heartbeats time.Duration, probed bool, probes []diskProbe) time.Duration {
	if !probed {
		return heartbeats
	}
	for i := range probes {
		if probes[i].busy.Load() || probes[i].pending() > 0 {
			return min(heartbeats, probeInterval/2)
		}
	}
	return min(heartbeats, probeInterval)
}

// dirState says which log directories have failed, which cannot be written to at present, which are slow, and which take no
// new replicas.
type dirState struct {
	failed, unwritable, slow, cordoned []wire.UUID

	report slowdisk.Report // differs each time, and is no news
}

// impaired reports whether there is something to repeat in every heartbeat, because a new controller does not know it.
func (s *dirState) impaired() bool { return len(s.unwritable) > 0 || len(s.slow) > 0 }

func (s *dirState) equal(o *dirState) bool {
	return slices.Equal(s.failed, o.failed) && slices.Equal(s.unwritable, o.unwritable) &&
		slices.Equal(s.slow, o.slow) && slices.Equal(s.cordoned, o.cordoned)
}

// dirState returns the present state. probes are those of the log directories.
func (b *Broker) dirState(probes []diskProbe) (s dirState) {
	for i, d := range b.Dirs {
		id := wire.UUID(d.Meta().DirectoryID)
		if d.Err() != nil {
			s.failed = append(s.failed, id)
			continue
		}
		if d.Full() || probes[i].stalled() >= hung || b.walHangs(d) {
			s.unwritable = append(s.unwritable, id)
		}
		if probes[i].slow() {
			s.slow = append(s.slow, id)
		}
	}
	s.cordoned = b.cordoned()
	return s
}

// beat sends one heartbeat. If stopping is set, it asks the controller to move the broker's leaderships away, and
// reports whether the broker may stop; it has applied the move then. news says that the state of the log directories has changed. It waits for no disk.
func (b *Broker) beat(ctx context.Context, stopping bool, dirs dirState, news bool) (mayStop bool, err error) {
	offset, _ := b.Cluster.Image().Offset()
	q := &wire.BrokerHeartbeatRequest{BrokerId: b.Config.NodeID, BrokerEpoch: b.Epoch.Load(), CurrentMetadataOffset: offset, WantShutDown: stopping, OfflineLogDirs: dirs.failed, CordonedLogDirs: dirs.cordoned}
	if news || dirs.impaired() {
		controller.Unwritable(q, dirs.unwritable)
		controller.Slow(q, dirs.slow)
	}
	if len(dirs.report.Samples)+len(dirs.report.Known) > 0 {
		q.Tags = outlier.Attach(q.Tags, dirs.report)
	}
	_, version := q.Versions()
	response, at, err := b.Cluster.link.Ask(ctx, controller.Asker{Version: version, Broker: b.Config.NodeID}, q)
	if err != nil {
		return false, err
	}
	r := response.(*wire.BrokerHeartbeatResponse)
	if r.ErrorCode != 0 {
		return false, code.Error(r.ErrorCode)
	}
	b.Replicas.HeardController(time.Now())
	b.Replicas.NoteSlowDisks(outlier.Read[slowdisk.List](r.Tags))
	if stopping { // producers that wait for an answer get it once this broker knows that others lead
		err = b.Cluster.feed.Reached(ctx, at)
	}
	return r.ShouldShutDown, err
}

// heartbeatNow sends the next heartbeat at once.
func (b *Broker) heartbeatNow() {
	select {
	case b.news <- struct{}{}:
	default:
	}
}
