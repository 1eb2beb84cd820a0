package replica

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Offline partitions are retried after retryOfflineMin, and then after twice as long each time, up to retryOfflineMax.
const (
	retryOfflineMin = time.Second
	retryOfflineMax = 30 * time.Second
)

// watchOffline tells the controller about logs that fail, so that other replicas take over, and retries those that have
// failed or could not be opened, until ctx ends.
func (s *Set) watchOffline(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, d := range s.cfg.Dirs {
		wg.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-d.LogFailures():
					s.reportFailed()
				}
			}
		})
	}
	var due <-chan time.Time // nil while nothing is offline
	delays := backoff.New(retryOfflineMin, retryOfflineMax)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wentOffline:
			if due == nil {
				delays.Reset()
				due = time.After(delays.Next())
			}
		case <-due:
			due = nil
			if s.retryOffline() {
				due = time.After(delays.Next())
			}
		}
	}
}

// LogFailed reports whether the partition's log has failed although its log directory works.
func (p *Partition) LogFailed() bool {
	at := p.log.at.Load()
	return at.log.Failed() != nil && at.dir.Err() == nil && p.log.at.Load() == at
}

// reportFailed reports the partitions whose logs have failed.
func (s *Set) reportFailed() {
	for _, p := range s.unsorted() {
		if p.LogFailed() {
			s.report(p)
			p.wakeAll(false)
			cadence.Wake(s.wentOffline)
		}
	}
}

// report tells the controller whether a partition is online.
func (s *Set) report(p *Partition) {
	if m := s.latest().TopicByID(p.id); m != nil && int(p.index) < len(m.Partitions) {
		s.mover.placed(p, &m.Partitions[p.index])
	}
}

// latest returns the latest metadata.
func (s *Set) latest() *metadata.Image {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.image
}

// retryOffline retries all offline partitions, and reports whether any are left.
func (s *Set) retryOffline() (left bool) {
	for _, p := range s.unsorted() {
		if !p.LogFailed() {
			continue
		}

		switch {
		case p.Log().Retry() == nil:
			s.logOnline(p.topic, p.index)
			s.report(p)
		case !errors.Is(p.Log().Failed(), fs.ErrNotExist) || !s.unload(p):
			left = true
		}
	}
	return s.reopen() || left
}

// unload closes a partition whose files have disappeared, so that reopen recovers the rest, and the replica copies what it lacks.
// It reports false while the others cannot do without this replica.
func (s *Set) unload(p *Partition) bool {
	s.observing.Lock()
	defer s.observing.Unlock()

	m := s.latest().TopicByID(p.id)
	if m == nil || int(p.index) >= len(m.Partitions) || !s.dispensable(&m.Partitions[p.index]) {
		return false
	}
	t := s.grown(m)
	if t.partitions[p.index] != p {
		return false
	}

	t.partitions[p.index], t.offline[p.index] = nil, true
	s.mu.Lock()
	s.byID[t.id], s.byName[t.name] = t, t
	s.mu.Unlock()

	p.close()
	s.replicator.assign(p)
	p.dir().Unload(p.Log())
	return true
}

// dispensable reports whether another replica leads a partition, and no election can choose this one. Only then may this one come
// back with fewer records than it has confirmed, because the controller takes that into account at a registration only.
func (s *Set) dispensable(d *metadata.Partition) bool {
	return d.Leader >= 0 && !slices.Contains(slices.Concat(d.ISR, d.ELR, d.LastKnownELR), s.cfg.NodeID)
}

// reopen opens the logs that could not be opened, and reports whether any are left.
func (s *Set) reopen() (left bool) {
	s.observing.Lock()
	defer s.observing.Unlock()
	for _, t := range s.unopened() {
		var indexes []int32
		for i, offline := range t.offline {
			if offline {
				indexes = append(indexes, int32(i))
			}
		}
		image := s.latest()
		s.assign(image.TopicByID(t.id), indexes, image)
	}
	return len(s.unopened()) > 0
}

// unopened returns the topics that have partitions whose logs could not be opened.
func (s *Set) unopened() (topics []*topic) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range s.byID {
		if slices.Contains(t.offline, true) && s.image.TopicByID(t.id) != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

func (s *Set) logOnline(topic string, index int32) {
	s.log.Info("partition is online again", "event", "partition_online", "topic", topic, "partition", index)
}
