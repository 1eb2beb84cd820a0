package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// repairReminder is how often a broker logs that it still waits for other replicas.
const repairReminder = 15 * time.Second

// AwaitOtherLeaders returns when a broker that has lost a write-ahead log can register without a loss of records, or at once
// if the operator accepts that loss. It fails if the broker has the only replica of a partition.
//
// It waits until the controller has fenced the broker's last process, and each partition has another leader. The metadata may be
// out of date, and that leader may have lost its log in the same power failure. But then it waits here too, and the last member
// of the ISR finds no other leader. Those that have registered meanwhile report wire.ReplicaRestored, and are not elected
// without it.
func (b *Broker) AwaitOtherLeaders(ctx context.Context) error {
	dirs := slices.DeleteFunc(b.dirsWithoutWAL(), func(d *commitlog.Dir) bool { return b.Config.AcceptsLoss(d.LostWAL()) })
	if len(dirs) == 0 {
		return nil
	}
	defer b.waiting.Store(nil)

	var ids []string
	for _, d := range b.dirsWithoutWAL() {
		ids = append(ids, d.LostWAL())
	}
	remedy := fmt.Sprintf("to continue with the records that are left, start the node with %s=%s",
		nodeconfig.KeyWALAcceptLoss, strings.Join(ids, ","))

	tick := time.NewTicker(registerPause)
	defer tick.Stop()
	for remind := time.Now().Add(repairReminder); ; {
		sole, unled := b.partitionsAtRisk(dirs)
		if len(sole) > 0 {
			return fmt.Errorf("the write-ahead log is lost, and this node has the only replica of %s, "+
				"which may lack acknowledged records; %s", someOf(sole), remedy)
		}
		if len(unled) == 0 {
			return nil
		}

		text := fmt.Sprintf("the write-ahead log is lost, and no other replica has taken over %s; start the other nodes; "+
			"if they have lost theirs too, acknowledged records may be gone: %s", someOf(unled), remedy)
		b.waiting.Store(&text)
		if time.Now().After(remind) {
			remind = time.Now().Add(repairReminder)
			b.Logger.Error("this broker waits for replicas that have all records", "event", "wal_repair_waiting", "error", text)
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// partitionsAtRisk returns the partitions in dirs that have no other replica, and those that may still rely on this one.
func (b *Broker) partitionsAtRisk(dirs []*commitlog.Dir) (sole, unled []string) {
	image, self := b.Cluster.Image(), b.Config.NodeID
	known := image.Broker(self)
	fenced := known == nil || known.Fenced // otherwise, a leader can still add it to the ISR

	pageCache := map[wire.UUID]bool{} // these topics never use the write-ahead log
	for _, p := range b.Replicas.All() {
		pageCache[p.TopicID()] = !p.Log().Options().FlushBeforeAck
	}

	for t := range image.Topics() {
		for i, p := range t.Partitions {
			id := commitlog.ID{Topic: t.Name, Partition: int32(i)}
			has := func(d *commitlog.Dir) bool { return d.Has(id) }
			if pageCache[t.ID] || !slices.Contains(p.Replicas, self) || !slices.ContainsFunc(dirs, has) {
				continue
			}

			name := fmt.Sprintf("%s-%d", t.Name, i)
			eligible := slices.Contains(p.ELR, self) || slices.Contains(p.LastKnownELR, self)
			switch {
			case len(p.Replicas) == 1:
				sole = append(sole, name)
			case !fenced, slices.Contains(p.ISR, self), eligible && p.Leader == metadata.NoLeader:
				unled = append(unled, name)
			}
		}
	}
	return sole, unled
}

// someOf lists the first few names.
func someOf(names []string) string {
	const shown = 3
	slices.Sort(names)
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// dirsWithoutWAL returns the log directories that have lost a write-ahead log.
func (b *Broker) dirsWithoutWAL() []*commitlog.Dir {
	return slices.DeleteFunc(slices.Clone(b.Dirs), func(d *commitlog.Dir) bool { return d.LostWAL() == "" })
}

// ForgetLostWALs ends the state in which AwaitOtherLeaders waits. Call it after the broker has registered. From then on, the
// status that RecordStart has stored protects the partitions.
func (b *Broker) ForgetLostWALs() (err error) {
	for _, d := range b.dirsWithoutWAL() {
		err = errors.Join(err, d.ForgetLostWAL())
	}
	return err
}

// walHangs reports whether the volume of a separate write-ahead log does not answer. The probe of the log directory cannot tell.
func (b *Broker) walHangs(d *commitlog.Dir) bool {
	wait := d.WALWait()
	return wait >= hung && b.Cluster.Starvation().Discount(wait, time.Now()) >= hung
}
