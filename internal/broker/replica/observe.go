package replica

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Observe applies a change of the metadata: it opens new partitions, makes this
// broker their leader or a follower, deletes those it no longer has, and passes on
// new options. A partition that cannot be opened is offline until a retry succeeds; the others go on.
// Calls must not overlap. The first one must have everything that was committed before
// the broker started: an older image may name it the leader of an epoch that has ended,
// and directories of partitions that are not in it are set aside.
func (s *Set) Observe(delta *metadata.Delta, image *metadata.Image) {
	s.observing.Lock()
	defer s.observing.Unlock()
	// The image comes first, so that whoever is woken below finds it.
	s.mu.Lock()
	first := s.image == nil
	s.image = image
	s.mu.Unlock()
	s.compared, s.heirs = delta.Compared, nil
	for _, d := range s.cfg.Dirs {
		d.AllowWALCompression(image.Feature(releases.Feature) >= releases.Level08)
	}
	if first || delta.Kept || len(delta.Deleted) > 0 {
		s.heirs = image.Heirs()
	}
	for _, t := range delta.Deleted {
		s.deleteTopic(t)
	}
	if first || delta.Erasures { // before any replica is opened or gets a role
		s.hideErased(image)
	}
	s.observeTruncations(delta)
	// min.insync.replicas comes before a smaller ISR, or the high watermark could pass what eligible replicas have.
	if len(delta.Configs) > 0 {
		s.configure(delta.Configs, image)
	}
	s.observeTiers(delta, image)
	s.observeGrowths(delta, image)
	if first {
		s.findRestored()
	}
	s.create(delta, image)
	for _, c := range delta.Changed {
		s.assign(c.After, c.Partitions, image)
	}
	if len(delta.Brokers) > 0 { // one that is active again may return to the in-sync replicas
		for _, p := range s.unsorted() {
			if r, ok := p.Replication(); ok && r.ISR < r.Replicas {
				s.proposer.look(p)
			}
		}
	}
	if first {
		s.setAside(image)
	}
	if first || delta.Kept {
		s.review(image)
	}
	s.loads.observe(delta)
}

// metadataLog is the topic of the metadata log, which is in no image.
const metadataLog = "__cluster_metadata"

// setAside renames the directories of partitions that this broker no longer has, such as
// those of a topic that was deleted while it was down. They are kept for a day, because
// metadata that lacks a partition may be incomplete.
func (s *Set) setAside(image *metadata.Image) {
	unknown := func(id commitlog.ID) bool {
		m := image.TopicByID(id.TopicID)
		if id.TopicID == (wire.UUID{}) { // the broker crashed before the journal knew it
			m = image.Topic(id.Topic)
		}
		return id.Topic != metadataLog && (m == nil || int(id.Partition) >= len(m.Partitions) || !slices.Contains(m.Partitions[id.Partition].Replicas, s.cfg.NodeID))
	}
	for _, d := range s.cfg.Dirs {
		elsewhere := func(id commitlog.ID) bool { // a move between directories was interrupted
			p, err := s.Partition(id.Topic, id.Partition)
			return err == nil && p.dir() != d
		}
		deleted := func(id commitlog.ID) bool { return s.restorable(id) }
		if err := d.SetAside(func(id commitlog.ID) bool { return unknown(id) || elsewhere(id) }, deleted); err != nil {
			s.log.Error("directories of partitions that this broker no longer has stay where they are", "event", "set_aside_failed", "directory", d.Path(), "error", err)
		}
	}
}

// findRestored sets the logs of topics aside that were deleted and restored while this broker was down. The restored topics find them there.
func (s *Set) findRestored() {
	if len(s.heirs) == 0 {
		return
	}
	was := func(id commitlog.ID) bool { return s.heirs[id.TopicID] != nil }
	for _, d := range s.cfg.Dirs {
		if err := d.SetAside(was, was); err != nil {
			s.log.Error("logs of restored topics cannot be renamed, so they are copied from other brokers", "event", "set_aside_failed", "directory", d.Path(), "error", err)
		}
	}
}

// restorable reports whether a log belongs to a deleted topic that can be restored, or that was restored in the same change of the
// metadata.
func (s *Set) restorable(id commitlog.ID) bool {
	return s.image.DeletedTopic(id.TopicID) != nil || s.heirs[id.TopicID] != nil
}

// review removes the logs of deleted topics that can no longer be restored.
func (s *Set) review(image *metadata.Image) {
	for _, d := range s.cfg.Dirs {
		d.Review(func(id commitlog.ID) bool {
			if image.DeletedTopic(id.TopicID) != nil {
				return true
			}
			t := s.heirs[id.TopicID]
			if t == nil {
				t = image.TopicByID(id.TopicID)
			} else if image.DeletedTopic(t.ID) != nil {
				return true
			}
			if t == nil {
				return false
			}
			p, err := s.PartitionByID(t.ID, id.Partition)
			return p == nil && errors.Is(err, code.KafkaStorageError) // it could not be opened, and may be later
		})
	}
}

// create opens the partitions of new topics. Their fetchers get them all at once, so that each needs only one request.
func (s *Set) create(delta *metadata.Delta, image *metadata.Image) {
	var here []*Partition
	for _, t := range delta.Created {
		opened, _ := s.setRoles(t, nil, image)
		here = append(here, opened...)
	}

	switch {
	case delta.Compared: // after a start or a snapshot, the topics are new only to this broker
		s.replicator.assign(here...)
	case len(delta.Created) > 0:
		s.newTopics.add(here, len(delta.Created), image.NumActive(), time.Now())
	}
}

// assign gives this broker its part in some partitions of a topic, and removes those that moved to other brokers.
func (s *Set) assign(m *metadata.Topic, changed []int32, image *metadata.Image) {
	here, removed := s.setRoles(m, changed, image)
	s.replicator.assign(here...)
	for _, p := range removed {
		s.remove(p)
	}
}

// setRoles opens the partitions of a topic that are new here, and makes each a leader or a follower. changed lists the
// partitions to look at, nil for all. It returns those that this broker has, and those that the caller has to remove.
func (s *Set) setRoles(m *metadata.Topic, changed []int32, image *metadata.Image) (here, removed []*Partition) {
	if changed == nil {
		changed = make([]int32, len(m.Partitions))
		for i := range changed {
			changed[i] = int32(i)
		}
	}
	t := s.grown(m)
	opts, err := s.cfg.TopicOptions(image, m.Name)
	if err != nil {
		s.log.Error("topic has an unusable configuration and gets Kafka's defaults", "event", "topic_config_unusable", "topic", m.Name, "error", err)
		opts = commitlog.DefaultOptions()
	}
	now := time.Now()
	homes := s.homes(t, m, changed)
	removed = make([]*Partition, len(changed))
	inParallel(len(changed), func(k int) {
		i := changed[k]
		d := &m.Partitions[i]
		if !slices.Contains(d.Replicas, s.cfg.NodeID) {
			removed[k] = t.partitions[i]
			t.partitions[i], t.offline[i] = nil, false
			return
		}
		if t.partitions[i] == nil {
			p, err := s.open(m, i, homes[k], opts, t.stats)
			retried := t.offline[i]
			if t.offline[i] = err != nil; err != nil {
				if !retried {
					s.log.Error("partition is offline because its log cannot be opened", "event", "partition_offline", "topic", m.Name, "partition", i, "error", err)
					cadence.Wake(s.wentOffline)
				}
				if homes[k].Err() == nil { // else the heartbeat tells it
					s.mover.lost(commitlog.ID{Topic: m.Name, TopicID: m.ID, Partition: i}, d)
				}
				return
			}
			p.setTruncations(d.Truncations)
			if t.partitions[i] = p; retried {
				s.logOnline(m.Name, i)
			}
		}
		t.partitions[i].setTier(image)
		t.partitions[i].throttled.place(d)
		decision := decisionOf(d)
		switch {
		case d.Leader != s.cfg.NodeID:
			_ = t.partitions[i].decide(decision, now) // only a leader writes to its log
		case len(d.Replicas) == 1 || s.registered(image):
			s.lead(t.partitions[i], decision, now)
		}
		s.mover.placed(t.partitions[i], d)
	})
	s.mu.Lock()
	s.byID[t.id], s.byName[t.name] = t, t
	s.mu.Unlock()
	for _, i := range changed {
		if p := t.partitions[i]; p != nil {
			here = append(here, p)
		}
	}

	s.repairer.look(here...)
	return here, slices.DeleteFunc(removed, func(p *Partition) bool { return p == nil })
}

// registered reports whether the metadata has this process's registration. Before that, it may name the broker the
// leader of a partition that it led before it restarted. It may have lost records since, which others have, and must
// not lead in that epoch again: its registration ends it.
func (s *Set) registered(image *metadata.Image) bool {
	b := image.Broker(s.cfg.NodeID)
	return s.cfg.Incarnation == (wire.UUID{}) || b != nil && b.Incarnation == s.cfg.Incarnation
}

// grown returns a copy of what this broker has of a topic, with room for all its partitions.
func (s *Set) grown(m *metadata.Topic) *topic {
	t := &topic{name: m.Name, id: m.ID, partitions: make([]*Partition, len(m.Partitions)), offline: make([]bool, len(m.Partitions))}
	s.mu.RLock()
	old := s.byID[m.ID]
	s.mu.RUnlock()
	if old == nil {
		t.stats = new(TopicStats)
		return t
	}
	t.stats = old.stats
	copy(t.partitions, old.partitions)
	copy(t.offline, old.offline)
	return t
}

// inParallel calls f with 0 to n-1, on all processors, because opening a log after
// a crash reads its tail.
func inParallel(n int, f func(i int)) {
	workers := min(n, runtime.GOMAXPROCS(0))
	if workers <= 1 {
		for i := range n {
			f(i)
		}
		return
	}
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for i := w; i < n; i += workers {
				f(i)
			}
		})
	}
	wg.Wait()
}

// open opens a partition's log. The partition has no role yet.
func (s *Set) open(m *metadata.Topic, index int32, home *commitlog.Dir, opts commitlog.Options, stats *TopicStats) (*Partition, error) {
	p := &Partition{
		topic:     m.Name,
		id:        m.ID,
		index:     index,
		self:      s.cfg.NodeID,
		stats:     stats,
		validator: validator{topic: m.Name, index: index, codecs: s.cfg.Codecs},
		contact:   &s.contact,
		proposer:  s.proposer,
		windows:   s.windows,
	}
	p.tier.log, p.hidden.log = &p.log, &p.log
	p.tier.store = store{set: s, partition: p}
	p.setLeader(-1, -1)
	p.setGrowth(m.Growth)
	if image := s.latestImage(); image != nil { // the log's options depend on the entry
		p.tier.set(tierStatusOf(image, m.Name, metadata.PartitionID{Topic: m.ID, Index: index}))
	}
	for _, id := range m.Origin.IDs() {
		if !home.HasAside(id, index) {
			continue
		}
		if err := home.Rename(id, p.logID()); err != nil {
			return nil, err
		}
		break
	}
	l, err := home.Open(p.logID(), p.options(opts), p.flushed)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	b := l.Bounds()
	p.log.at.Store(&place{l, home})
	p.hidden.follow(&s.erasures, m, index)
	p.state = isr.New(s.cfg.NodeID, min(b.HighWatermark, b.End), s.cfg.MaxLag)
	p.state.Raise(b.Start) // the journal that remembers the high watermark may be lost
	p.state.SetMinISR(int(opts.MinInsyncReplicas))
	p.writer = writerOf(&opts)
	p.setHighWatermark()
	p.life.Apply(lifecycle.Open)
	return p, nil
}

// lead makes this broker a partition's leader, or updates what it leads, and
// counts replicas that left or joined the ISR meanwhile.
func (s *Set) lead(p *Partition, d isr.Partition, now time.Time) {
	before, led := p.Replication()
	if err := p.decide(d, now); err != nil {
		s.log.Error("partition cannot be led from here", "event", "leadership_failed", "topic", p.topic, "partition", p.index, "error", err)
	}
	after, leads := p.Replication()
	switch {
	case !led || !leads:
	case after.ISR < before.ISR:
		s.shrinks.Add(1)
	case after.ISR > before.ISR:
		s.expands.Add(1)
	}
}

// deleteTopic removes the partitions of a deleted topic.
func (s *Set) deleteTopic(m *metadata.Topic) {
	s.mu.Lock()
	t := s.byID[m.ID]
	delete(s.byID, m.ID)
	if t != nil {
		s.retired.add(t.stats.Totals())
		if s.byName[t.name] == t {
			delete(s.byName, t.name)
		}
	}
	s.mu.Unlock()
	if t == nil {
		return
	}
	for i, p := range t.partitions {
		switch {
		case p != nil:
			s.remove(p)
		case t.offline[i]:
			id := commitlog.ID{Topic: t.name, TopicID: t.id, Partition: int32(i)}
			if d := s.homeOf(m, int32(i)); d != nil {
				s.deleteLog(d, id)
				continue
			}
			for _, d := range s.cfg.Dirs { // it failed to open as a new one, in whichever was emptiest
				s.deleteLog(d, id)
			}
		}
	}
}

// remove ends a partition on this broker and deletes its log.
func (s *Set) remove(p *Partition) {
	p.close()
	s.replicator.assign(p)
	s.deleteLog(p.dir(), p.logID())
}

func (s *Set) deleteLog(d *commitlog.Dir, id commitlog.ID) {
	away := d.Delete
	switch {
	case s.restorable(id):
		away = d.Keep
	case s.compared: // perhaps nobody has deleted it
		away = d.PutAside
	}
	if err := away(id); err != nil {
		s.log.Error("partition could not be deleted, its files stay for now", "event", "partition_not_deleted",
			"topic", id.Topic, "partition", id.Partition, "error", err)
	}
	delete(s.found, commitlog.ID{Topic: id.Topic, Partition: id.Partition})
}

func (p *Partition) logID() commitlog.ID {
	return commitlog.ID{Topic: p.topic, TopicID: p.id, Partition: p.index}
}

// homes chooses a log directory for each of the partitions in changed that has to
// be opened: the one that already has it, the one that the metadata names, or the
// one with the fewest partitions.
func (s *Set) homes(t *topic, m *metadata.Topic, changed []int32) []*commitlog.Dir {
	homes := make([]*commitlog.Dir, len(changed))
	if len(s.cfg.Dirs) == 1 {
		for k := range homes {
			homes[k] = s.cfg.Dirs[0]
		}
		return homes
	}
	held := make(map[*commitlog.Dir]int)
	for _, p := range s.unsorted() {
		held[p.dir()]++
	}
	for k, i := range changed {
		if t.partitions[i] != nil || !slices.Contains(m.Partitions[i].Replicas, s.cfg.NodeID) {
			continue
		}
		if homes[k] = s.homeOf(m, i); homes[k] == nil {
			for _, d := range s.cfg.Dirs {
				if d.Err() == nil && (homes[k] == nil || held[d] < held[homes[k]]) {
					homes[k] = d
				}
			}
		}
		if homes[k] == nil { // all have failed, and the first will say why
			homes[k] = s.cfg.Dirs[0]
		}
		held[homes[k]]++
	}
	return homes
}

// homeOf returns the log directory that has a partition or must get it, or nil if
// any will do.
func (s *Set) homeOf(m *metadata.Topic, index int32) *commitlog.Dir {
	if len(s.cfg.Dirs) == 1 {
		return s.cfg.Dirs[0]
	}
	for _, id := range m.Origin.IDs() {
		for _, d := range s.cfg.Dirs {
			if d.HasAside(id, index) {
				return d
			}
		}
	}
	found := s.found[commitlog.ID{Topic: m.Name, Partition: index}]
	if len(found) == 1 {
		return found[0]
	}
	if len(found) == 0 {
		if d := s.mover.preference(commitlog.ID{Topic: m.Name, Partition: index}); d != nil && d.Err() == nil {
			return d
		}
	}
	p := &m.Partitions[index]
	if i := slices.Index(p.Replicas, s.cfg.NodeID); i >= 0 && i < len(p.Directories) {
		for _, d := range s.cfg.Dirs {
			if d.Meta().DirectoryID == p.Directories[i] {
				return d
			}
		}
	}
	if len(found) > 0 {
		return found[0]
	}
	return nil
}

// configure passes on changed options: to one topic's logs, or to all if the
// broker's own values changed.
func (s *Set) configure(changed []metadata.ConfigResource, image *metadata.Image) {
	all := slices.ContainsFunc(changed, func(r metadata.ConfigResource) bool { return r.Type == metadata.BrokerResource })
	if all && s.cfg.Limits != nil {
		s.limit(s.cfg.Limits(image))
	}
	s.mu.RLock()
	topics := make([]*topic, 0, len(s.byName))
	for _, t := range s.byName {
		if all || slices.Contains(changed, metadata.ConfigResource{Type: metadata.TopicResource, Name: t.name}) {
			topics = append(topics, t)
		}
	}
	s.mu.RUnlock()
	for _, t := range topics {
		opts, err := s.cfg.TopicOptions(image, t.name)
		if err != nil {
			s.log.Error("topic has an unusable configuration and keeps its old one", "event", "topic_config_unusable", "topic", t.name, "error", err)
			continue
		}
		var here []*Partition
		for _, p := range t.partitions {
			if p != nil {
				p.setTier(image)
				p.configure(opts)
				s.leadIfUntiered(p, image)
				here = append(here, p)
			}
		}
		s.replicator.assign(here...) // their durability may have changed
	}
}
