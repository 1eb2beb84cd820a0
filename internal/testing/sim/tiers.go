package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// In a tiered run, all topics except the compacted ones keep about a second of their records on the disks. So the checks
// of every run also show that acknowledged records stay readable, aborted ones hidden, and that a retry to a leader
// that has copied only the tail is written once. This file has the checks of the store itself.

// tiers is what a tiered run remembers for its restore.
type tiers struct {
	// lost is the store at a moment during the faults, and promised the metadata shortly before.
	lost     map[string][]byte
	promised *metadata.Image
}

// sweepPatience is how long the leaders may take to find the objects of uploads that completed late.
const sweepPatience = 15 * time.Minute

// tier makes the run a tiered one.
func (r *run) tier() {
	r.tiers, r.c.Store = new(tiers), NewStore(r.c.seed)
	r.c.keys = append(r.c.keys, tierKeys(1024<<(2*r.rand.IntN(3)))...)
	r.relay = &relay{now: r.c.latestTime, seen: map[points.ID]seenPoint{}}
	r.c.keys = append(r.c.keys, pointKeys()...)
	for range 1 + len(r.faults)/4 {
		r.faults = append(r.faults, troubleStore)
	}
	if r.operated() {
		r.faults = append(r.faults, slices.Repeat([]fault{switchTiering}, len(r.faults)/8)...)
	}
}

func tierKeys(objectBytes int) []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=unused", // the machines bring their own store
		"remote.log.manager.task.interval.ms=1000",
		"klamm.remote.upload.interval.ms=2000",
		fmt.Sprint("klamm.remote.object.bytes=", objectBytes),
	}
}

// tierConfig returns the keys that make a topic with these other keys a tiered one, if it can be.
func (r *run) tierConfig(others []string) []string {
	compacted := slices.ContainsFunc(others, func(kv string) bool { return strings.HasPrefix(kv, "cleanup.policy=compact") })
	if r.tiers == nil || compacted {
		return nil
	}
	return []string{tiering.KeyEnable + "=true", "local.retention.ms=1000", "segment.ms=2000"}
}

// newestImage returns the latest metadata that a running node has, or nil.
func (r *run) newestImage() (newest *metadata.Image) {
	latest := int64(-1)
	for _, m := range r.c.Running() {
		if ready, _ := m.readiness(); !ready {
			continue
		}
		image := m.node.Metadata()
		if offset, _ := image.Offset(); offset > latest {
			newest, latest = image, offset
		}
	}
	return newest
}

// keepForRestore may take the present moment as the one at which all disks are lost.
func (r *run) keepForRestore() {
	if r.tiers == nil || r.tiers.lost != nil && r.rand.IntN(3) > 0 {
		return
	}
	if image := r.newestImage(); image != nil {
		if r.eraser != nil {
			r.eraser.noteLoss()
		}
		r.tiers.promised, r.tiers.lost = image, r.c.Store.snapshot()
	}
}

// checkManifests checks that no replica has deleted what is not uploaded, and that committed manifests are complete.
func (r *run) checkManifests() {
	if r.tiers == nil || r.notReady() != "" { // or no node may have the latest metadata
		return
	}

	starts := r.localStarts()
	image := r.newestImage()
	if image == nil {
		return
	}
	if _, err := neededObjects(image, r.c.Store.snapshot()); err != nil {
		r.problem("tier-incomplete: %v", err)
	}

	for _, s := range starts {
		topic := image.Topic(s.topic)
		if topic == nil || s.topic == revived || !tiering.Enabled(image.Config(metadata.TopicResource, s.topic)) {
			continue
		}
		if tier := image.Tier(metadata.PartitionID{Topic: topic.ID, Index: s.partition}); tier != nil && s.offset > tier.End {
			r.problem("tier-gap: %s starts at offset %d on %s, and is uploaded up to %d",
				keyOf(s.topic, s.partition), s.offset, s.machine, tier.End)
		}
	}
}

// localStart is where a log begins on a machine.
type localStart struct {
	machine, topic string
	partition      int32
	offset         int64
}

// localStarts reads the starts of all logs from the names of their files. It leaves out what a disk does not tell.
func (r *run) localStarts() (all []localStart) {
	for _, m := range r.c.Running() {
		for _, dir := range r.c.LogDirs {
			logs, _ := m.Disk().List(dir)
			for _, log := range logs {
				topic, number, _ := strings.Cut(log.Name(), "-")
				partition, err := strconv.ParseInt(number, 10, 32)
				if err != nil {
					continue
				}

				files, _ := m.Disk().List(dir + "/" + log.Name())
				for _, f := range files {
					digits, _, _ := strings.Cut(f.Name(), ".")
					if offset, err := strconv.ParseInt(digits, 10, 64); err == nil && strings.HasSuffix(f.Name(), ".start") {
						all = append(all, localStart{m.Name, topic, int32(partition), offset})
					}
				}
			}
		}
	}
	return all
}

// neededObjects returns the keys that the committed manifests need. It fails if one is missing, or if they have a gap.
func neededObjects(image *metadata.Image, objects map[string][]byte) (map[string]bool, error) {
	needed := map[string]bool{}
	for tier := range image.Tiers() {
		if tier.Manifest == "" || image.Abandoned(tier) {
			continue
		}

		var m tiering.Manifest
		if err := tiering.Decode(objects[tier.Manifest], &m); err != nil {
			return nil, fmt.Errorf("the committed manifest %s: %w", tier.Manifest, err)
		}
		if max(m.End, tier.Start) != tier.End {
			return nil, fmt.Errorf("%s ends at offset %d, and the metadata says %d", tier.Manifest, m.End, tier.End)
		}
		needed[tier.Manifest] = true

		extents := slices.Clone(m.Extents)
		for _, summary := range m.Pages {
			var page tiering.Page
			if err := tiering.Decode(objects[summary.Object], &page); err != nil {
				return nil, fmt.Errorf("the page %s of %s: %w", summary.Object, tier.Manifest, err)
			}
			if sum := tiering.Summarize(page.Extents); sum.Base != summary.Base || sum.End != summary.End {
				return nil, fmt.Errorf("the page %s has other offsets than %s says", summary.Object, tier.Manifest)
			}
			needed[summary.Object], extents = true, append(extents, page.Extents...)
		}

		for _, e := range extents {
			if objects[e.Meta] == nil || int64(len(objects[e.Object])) != e.Position+e.Bytes {
				return nil, fmt.Errorf("%s needs %s and its index, and they are not in the store", tier.Manifest, e.Object)
			}
			needed[e.Object], needed[e.Meta] = true, true
		}
	}
	return needed, nil
}

// checkUploaded waits until the store has all stable records of the tiered topics.
func (r *run) checkUploaded() {
	cl := r.load.client("admin")
	defer cl.Close()

	for began := time.Now(); len(r.problems) == 0; time.Sleep(time.Second) {
		err := r.uploaded(kadm.NewClient(cl))
		if err == nil {
			return
		}
		if time.Since(began) > patience {
			r.problem("tier-stalled: %s after the last record, %v", patience, err)
		}
	}
}

// uploaded returns an error that names a partition with stable records that are not uploaded.
func (r *run) uploaded(admin *kadm.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()

	stable, err := admin.ListCommittedOffsets(ctx)
	if err := errors.Join(err, stable.Error()); err != nil {
		return err
	}
	image := r.newestImage()
	if image == nil {
		return errors.New("no node is ready")
	}

	for name, partitions := range stable {
		topic := image.Topic(name)
		if topic == nil || !tiering.Enabled(image.Config(metadata.TopicResource, name)) {
			continue
		}
		for index, end := range partitions {
			tier := image.Tier(metadata.PartitionID{Topic: topic.ID, Index: index})
			if end.Offset > 0 && (tier == nil || tier.End < end.Offset) {
				return fmt.Errorf("%s is not uploaded up to offset %d", keyOf(name, index), end.Offset)
			}
		}
	}
	return nil
}

// checkSwept waits until the store has no object of a partition that no committed manifest needs.
func (r *run) checkSwept() {
	r.c.Store.late.Wait()
	for began := time.Now(); len(r.problems) == 0; time.Sleep(max(2*time.Second, time.Since(began)/4)) {
		image, objects := r.newestImage(), r.c.Store.snapshot()
		if image == nil {
			r.problem("not-ready: no node is ready while the store is swept")
			return
		}
		needed, err := neededObjects(image, objects)
		if err != nil {
			r.problem("tier-incomplete: %v", err)
		}

		unlisted := slices.DeleteFunc(slices.Sorted(maps.Keys(objects)), func(key string) bool {
			_, ofPartition := tiering.ParseName(key)
			return needed[key] || !ofPartition
		})
		if len(unlisted) == 0 {
			return
		}
		if time.Since(began) > sweepPatience {
			r.problem("tier-leak: %d objects are in no manifest, such as %s", len(unlisted), unlisted[0])
		}
	}
}

// checkRestore brings topics back in a new cluster, from the store as it was during the faults. Each partition has to be
// a prefix of its history that reaches at least as far as the metadata had promised, and the old objects must stay.
func (r *run) checkRestore() {
	if r.tiers.lost == nil {
		return
	}

	drill := r.newDrill()
	defer r.endDrill(drill)

	for _, name := range []string{r.load.topic, paid} {
		if topic := r.tiers.promised.Topic(name); topic != nil {
			if err := r.restoreInto(drill, topic); err != nil {
				r.problem("tier-restore: %s: %v", name, err)
			}
		}
	}
}

// newDrill starts an empty cluster on the store as it was during the faults.
func (r *run) newDrill() *run {
	drill := newRun(0, true)
	drill.c = NewCluster(r.c.seed, 3, tierKeys(16<<10)...)
	drill.c.Store = NewStore(r.c.seed)
	drill.load = &load{c: drill.c, began: time.Now()}
	drill.rand = r.rand

	for key, data := range r.tiers.lost {
		_ = drill.c.Store.objects.Put(context.Background(), key, bytes.NewReader(data), int64(len(data)))
	}
	for _, m := range drill.c.Machines {
		m.revive()
	}
	return drill
}

// endDrill stops that cluster, and checks that it has left the old objects alone.
func (r *run) endDrill(drill *run) {
	drill.c.Close()
	drill.c.Net.Wait()
	drill.c.Store.late.Wait()

	after := drill.c.Store.snapshot()
	for key, data := range r.tiers.lost {
		if found, ok := after[key]; !ok || !bytes.Equal(found, data) {
			r.problem("tier-drill: the restored cluster has changed %s", key)
			return
		}
	}
}

func (r *run) restoreInto(drill *run, topic *metadata.Topic) error {
	promised := r.tiers.promised
	if tier := promised.Tier(metadata.PartitionID{Topic: topic.ID}); tier == nil || tier.Manifest == "" {
		return nil // the store has failed from the beginning
	}

	from := tiering.KeyRestoreFrom + "=" + string(tiering.HomeOf(promised.ClusterID(), topic.ID))
	if err := drill.create(topic.Name, int32(len(topic.Partitions)), tiering.KeyEnable+"=true", from); err != nil {
		return err
	}

	for n := range int32(len(topic.Partitions)) {
		whole, err := r.readLeader(topic.Name, n)
		if err != nil {
			return err
		}
		restored, err := drill.readLeader(topic.Name, n)
		if err != nil {
			return err
		}

		tier := promised.Tier(metadata.PartitionID{Topic: topic.ID, Index: n})
		if tier != nil && tier.End > tier.Start && restored.high < tier.End {
			return fmt.Errorf("partition %d ends at offset %d, and was uploaded up to %d", n, restored.high, tier.End)
		}

		whole.records = slices.DeleteFunc(whole.records, func(record *kgo.Record) bool { return record.Offset >= restored.high })
		if difference := whole.differs(restored, false); difference != "" {
			return fmt.Errorf("partition %d is no prefix of its history: %s", n, difference)
		}
	}
	return nil
}

// readLeader returns the committed records of a partition, once its leader serves them.
func (r *run) readLeader(topic string, partition int32) (view, error) {
	cl := r.load.client("restorer")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	for {
		topics, err := kadm.NewClient(cl).ListTopics(ctx, topic)
		var v view
		if err == nil {
			v, err = readReplica(ctx, cl, topics[topic], partition, topics[topic].Partitions[partition].Leader)
		}
		if err == nil || ctx.Err() != nil {
			return v, err
		}
		time.Sleep(200 * time.Millisecond)
	}
}
