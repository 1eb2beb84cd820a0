package tier

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// draft is the next manifest of a partition, while its objects are written. A draft that fails is thrown away, and its
// objects are never used by another one.
type draft struct {
	tiering.Manifest
	leader   *leader
	previous int64 // the sequence of the entry that it follows, or -1
	sequence int64
	// aboveEpoch is a leader epoch that the partition has to get past, in addition to its records' epochs.
	aboveEpoch int32
	obsolete   []string // the objects that only the previous manifest needs, beginning with that manifest
}

func emptyManifest(start int64) *tiering.Manifest {
	return &tiering.Manifest{Version: tiering.Version, Start: start, End: start, MaxProducerID: -1}
}

// newDraft begins with a copy of m.
func (l *leader) newDraft(m *tiering.Manifest, previous int64) *draft {
	d := &draft{Manifest: *m, leader: l, previous: previous, sequence: max(previous, l.floor) + 1}
	d.Epochs = slices.Clone(m.Epochs)
	d.Pages = slices.Clone(m.Pages)
	d.Extents = slices.Clone(m.Extents)
	return d
}

// beginDraft returns a draft that follows the committed manifest, without what is before the partition's start.
func (l *leader) beginDraft(ctx context.Context) (*draft, error) {
	tier, m, err := l.current(ctx)
	if err != nil {
		return nil, err
	}

	// A former leader sees its successor's objects. It must not leave a manifest that seems newer than those.
	if l.floor > tier.Sequence {
		if err := l.trim(ctx, tier.Start); err != nil {
			return nil, err
		}
	}

	d := l.newDraft(m, tier.Sequence)
	d.Inherited = homes(tier.Inherited)
	if tier.Manifest != "" {
		d.obsolete = []string{tier.Manifest}
	}
	return d, d.trim(ctx, tier.Start)
}

// outdated reports whether the manifest has to be written again, although there is nothing to upload.
func (l *leader) outdated(tier *metadata.Tier) bool {
	c := l.committed.Load()
	if c == nil || c.key != tier.Manifest || c.home != l.home || l.floor > tier.Sequence {
		return true
	}
	if lost := l.lostManifest.Load(); lost != nil && *lost == c.key {
		return true // only this leader's memory has it
	}

	m, wanted := c.manifest, *c.manifest
	l.describeTopic(&wanted)
	return m.Start != tier.Start || m.Topic != wanted.Topic || m.Partitions != wanted.Partitions ||
		m.ReplicationFactor != wanted.ReplicationFactor || !maps.Equal(m.Configs, wanted.Configs)
}

// rewrite commits a manifest without new records.
func (l *leader) rewrite(ctx context.Context) error {
	d, err := l.beginDraft(ctx)
	if err != nil {
		return err
	}
	return d.commit(ctx, controller.TierCommit)
}

// describeTopic fills in what a restore needs to create the topic.
func (l *leader) describeTopic(m *tiering.Manifest) {
	image := l.engine.view.Load().image
	topic := image.TopicByID(l.replica.TopicID())
	if topic == nil {
		return
	}

	m.Topic, m.Partition = topic.Name, l.replica.Index()
	m.Partitions = int32(len(topic.Partitions))
	placement := topic.Partitions[m.Partition]
	m.ReplicationFactor = int16(len(placement.Replicas) - len(placement.Removing))

	m.Configs = copying.Backup.Apply(image.Config(metadata.TopicResource, topic.Name))
}

// newName returns a name that no object has had.
func (d *draft) newName(end int64) tiering.Name {
	return tiering.Name{Sequence: d.sequence, LeaderEpoch: d.leader.epoch, End: end, Nonce: rand.Uint64()}
}

// newKey returns the key of a new object, without its extension.
func (d *draft) newKey(end int64) string {
	return d.leader.home.Objects(d.leader.replica.Index()) + d.newName(end).String()
}

// put writes an object. It may appear even if that fails, and the draft may never be committed, so a sweep follows.
func (d *draft) put(ctx context.Context, key string, data []byte) error {
	err := d.leader.engine.store.put(ctx, key, data)
	if err != nil {
		d.leader.garbage.sweepSoon(time.Now(), d.leader.engine.options())
	}
	return err
}

// putDocument is put, and refuses what no reader would accept.
func putDocument[D tiering.Document](ctx context.Context, d *draft, key string, document D) error {
	data, err := tiering.EncodeChecked(document)
	if err != nil {
		return fmt.Errorf("write %s: %w; a lower %s makes it smaller", key, err, keyObjectBytes)
	}
	return d.put(ctx, key, data)
}

// trim removes the extents that end at offset start or earlier.
func (d *draft) trim(ctx context.Context, start int64) error {
	if start <= d.Start {
		return nil
	}
	d.Start, d.End = start, max(d.End, start)

	for len(d.Pages) > 0 && d.Pages[0].Base < start {
		done, err := d.trimFirstPage(ctx)
		if err != nil {
			return err
		}
		if done {
			break
		}
	}
	d.Extents = d.dropBeforeStart(d.Extents)

	for len(d.Epochs) > 1 && d.Epochs[1].Start <= start {
		d.Epochs = d.Epochs[1:]
	}
	if d.Start == d.End {
		d.Epochs = nil
	}
	return nil
}

// trimFirstPage removes or replaces the first page, and reports whether it had an extent that stays.
func (d *draft) trimFirstPage(ctx context.Context) (done bool, err error) {
	page := d.Pages[0]
	extents, err := d.leader.engine.store.unfold(ctx, page)
	if err != nil && (page.End > d.Start || !IsLost(err)) { // a sweep finds the objects of a lost page
		return false, err
	}

	kept := d.dropBeforeStart(extents)
	switch len(kept) {
	case 0:
		d.Pages = d.Pages[1:]
	case len(extents):
		return true, nil
	default:
		if d.Pages[0], err = d.putPage(ctx, kept); err != nil {
			return false, err
		}
	}

	d.obsolete = append(d.obsolete, page.Object)
	return len(kept) > 0, nil
}

func (d *draft) dropBeforeStart(extents []tiering.Extent) []tiering.Extent {
	n := tiering.Search(extents, d.Start)
	for _, e := range extents[:n] {
		d.obsolete = append(d.obsolete, e.Meta, e.Object)
	}
	return extents[n:]
}

// spill moves the oldest extents into a page once there are enough. The tail stays, because it may be replaced.
func (d *draft) spill(ctx context.Context) error {
	n := d.leader.engine.options().pageExtents()
	if len(d.Extents) < n+max(1, len(d.tail(d.leader.engine.cfg.Clock.Now().UnixMilli()))) {
		return nil
	}

	page, err := d.putPage(ctx, d.Extents[:n])
	d.Pages, d.Extents = append(d.Pages, page), slices.Clone(d.Extents[n:])
	return err
}

func (d *draft) putPage(ctx context.Context, extents []tiering.Extent) (tiering.Extent, error) {
	page := tiering.Summarize(extents)
	page.Object = d.newKey(page.End) + tiering.PageExtension
	return page, putDocument(ctx, d, page.Object, &tiering.Page{Version: tiering.Version, Extents: extents})
}

// commit writes the manifest, and has the controller accept it.
func (d *draft) commit(ctx context.Context, action controller.TierAction) error {
	l := d.leader
	if err := d.spill(ctx); err != nil {
		return err
	}

	l.describeTopic(&d.Manifest)
	d.WrittenAt = d.leader.engine.cfg.Clock.Now().UnixMilli()
	d.Erased = int64(l.engine.view.Load().outOfTiers)

	// Only while the epoch lasts is it certain that nothing was truncated under the upload.
	if !l.leads() {
		return errResigned
	}
	key := tiering.ManifestKey{Home: l.home, Partition: l.replica.Index(), Name: d.newName(d.End)}
	if err := putDocument(ctx, d, key.String(), &d.Manifest); err != nil {
		return err
	}

	manifest := d.Manifest
	q := &wire.AlterTierRequest{Action: action, Previous: d.previous, AboveEpoch: d.aboveEpoch}
	if err := l.propose(ctx, q, key, &manifest); err != nil {
		l.garbage.sweepSoon(time.Now(), l.engine.options())
		return err
	}

	l.committed.Store(&committed{key: key.String(), manifest: &manifest, home: l.home})
	l.garbage.add(time.Now().Add(l.engine.options().deleteDelay()), l.deletable(&manifest, d.obsolete))
	l.failures = 0
	return nil
}

// propose completes a request, and asks the controller to accept a manifest that is in the store.
func (l *leader) propose(ctx context.Context, q *wire.AlterTierRequest, key tiering.ManifestKey, m *tiering.Manifest) error {
	sum := m.Summary()
	entry := &metadata.Tier{
		TopicId:        l.replica.TopicID(),
		PartitionIndex: l.replica.Index(),
		Start:          m.Start,
		End:            m.End,
		EndEpoch:       m.EpochAt(m.End - 1),
		Bytes:          sum.Bytes,
		MaxTimestamp:   sum.MaxTimestamp,
		Sequence:       max(key.Sequence, q.Previous+1),
		Manifest:       key.String(),
	}
	for _, home := range m.Inherited {
		entry.Inherited = append(entry.Inherited, string(home))
	}

	q.LeaderEpoch = l.epoch
	q.NextProducerId = m.MaxProducerID + 1
	q.AboveEpoch = max(q.AboveEpoch, key.LeaderEpoch, entry.EndEpoch)
	if err := l.engine.alter(ctx, q, entry); err != nil {
		return fmt.Errorf("commit the manifest %s through the controller: %w", entry.Manifest, err)
	}
	return nil
}

func homes(names []string) (list []tiering.Home) {
	for _, name := range names {
		list = append(list, tiering.Home(name))
	}
	return list
}
