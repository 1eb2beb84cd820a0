package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// minSampleSpan keeps a node that sends many heartbeats from sending more samples than its peers.
	minSampleSpan = 1500 * time.Millisecond
	// handOverPause is the time between two attempts to give up the active controller, each of which delays its decisions.
	handOverPause = 15 * time.Second
)

// sampler turns the counters of a log directory into samples.
type sampler struct {
	before commitlog.Load
	since  time.Time
}

// next returns the directory's sample up to now. It names the volume that commits have waited for most. ok is false if there is
// no sample yet.
func (s *sampler) next(d *commitlog.Dir, now time.Time) (sample slowdisk.Sample, ok bool) {
	load := d.Load()
	sample = slowdisk.Sample{
		Dir:       d.Meta().DirectoryID,
		Path:      d.Path(),
		Span:      now.Sub(s.since),
		Bytes:     load.Appended - s.before.Appended,
		Commits:   load.Commits - s.before.Commits,
		Saturated: load.Saturated - s.before.Saturated,
	}

	// Idle time is left out, or the load that follows would look lighter than it is.
	if s.since.IsZero() || sample.Bytes == 0 && sample.Commits == 0 {
		s.before, s.since = load, now
		return sample, false
	}
	if sample.Commits == 0 || sample.Span < minSampleSpan {
		return sample, false
	}

	waited := load.CommitTime - s.before.CommitTime
	sample.Latency = waited / time.Duration(sample.Commits)
	if load.WALCommitTime-s.before.WALCommitTime > waited/2 {
		sample.Path = cmp.Or(d.WALVolume(), sample.Path)
	}

	s.before, s.since = load, now
	return sample, true
}

// diskReport returns what the next heartbeat says for the comparison of disks. Each log directory has a sampler.
func (b *Broker) diskReport(samplers []sampler, now time.Time) slowdisk.Report {
	report := slowdisk.Report{Known: b.Replicas.SlowDisks()}
	if b.Cluster.Image().NumActive() < 2 {
		clear(samplers)
		return report
	}

	for i, d := range b.Dirs {
		if sample, ok := samplers[i].next(d, now); ok {
			sample.Starvation = b.Cluster.Starvation().Factor(now)
			report.Samples = append(report.Samples, sample)
		}
	}
	return report
}

// slowsController reports whether this node is the active controller, and has the metadata log on a disk that is set aside.
func (b *Broker) slowsController() bool {
	if !slices.Contains(b.Dirs, b.MetadataDir) {
		return false
	}

	hasLog := func(d slowdisk.Disk) bool { return d.Aside && d.Dir == b.MetadataDir.Meta().DirectoryID }
	return slices.ContainsFunc(b.Replicas.SlowDisks(), hasLog) && b.Cluster.quorum.Leading()
}
