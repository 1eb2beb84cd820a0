package balancer

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// loads is what the brokers have reported. The rates are smoothed here, and not by the brokers, so that they outlast a change
// of leader.
type loads struct {
	since   time.Time // when this controller began to collect them
	brokers map[int32]*brokerLoad
	topics  map[wire.UUID][]partitionLoad
}

// brokerLoad is a broker's latest report.
type brokerLoad struct {
	at    time.Time
	epoch int64
	dirs  []dirLoad

	outdated bool // the broker has sent another one, or is gone
}

type dirLoad struct {
	id             wire.UUID
	path           string
	capacity, free int64
	held           int64 // by replicas
}

type partitionLoad struct {
	replicas []replicaLoad
	bytes    int64 // of the largest replica when one was last reported

	in, out float64 // smoothed bytes in a second
	weight  float64 // of the samples in them, from 0 to 1

	latestIn, latestOut int64
}

type replicaLoad struct {
	report *brokerLoad
	broker int32

	dir, futureDir     int16
	bytes, futureBytes int64
}

func newLoads(now time.Time) *loads {
	return &loads{since: now, brokers: map[int32]*brokerLoad{}, topics: map[wire.UUID][]partitionLoad{}}
}

// add takes a broker's report. It skips replicas that the image does not have.
func (l *loads) add(now time.Time, img *metadata.Image, q *wire.ReportLoadRequest, window time.Duration) {
	report := &brokerLoad{at: now, epoch: q.BrokerEpoch}
	for _, d := range q.Directories {
		report.dirs = append(report.dirs, dirLoad{id: d.Id, path: strings.Clone(d.Path), capacity: d.Capacity, free: d.Free})
	}

	sampled := l.since
	if last := l.brokers[q.BrokerId]; last != nil {
		sampled, last.outdated = last.at, true
	}
	l.brokers[q.BrokerId] = report

	// A partition that appears later was idle until then. Otherwise its first burst would count as its steady rate.
	initialWeight, sampleWeight := weightOf(sampled.Sub(l.since), window), weightOf(now.Sub(sampled), window)

	for i := range q.Replicas {
		r := &q.Replicas[i]
		held := replicaLoad{
			report: report, broker: q.BrokerId, bytes: max(r.Bytes, 0), futureBytes: max(r.FutureBytes, 0),
			dir: report.hold(r.Directory, r.Bytes), futureDir: report.hold(r.FutureDirectory, r.FutureBytes),
		}

		p := l.partition(img, r.TopicId, r.PartitionIndex, initialWeight)
		if p == nil {
			continue
		}
		p.set(held)
		if r.BytesIn >= 0 && r.BytesOut >= 0 {
			p.sample(r.BytesIn, r.BytesOut, sampleWeight)
		}
	}
}

// weightOf returns what part of a smoothed rate comes from the latest span of time.
func weightOf(span, window time.Duration) float64 {
	return 1 - math.Exp(-span.Seconds()/window.Seconds())
}

// hold counts bytes in a directory. It returns the directory's index, or NoDir if the report has no such directory.
func (b *brokerLoad) hold(dir int16, bytes int64) int16 {
	if dir < 0 || int(dir) >= len(b.dirs) {
		return placement.NoDir
	}
	b.dirs[dir].held += max(bytes, 0)
	return dir
}

// partition returns the load of a partition, or nil if the image lacks it.
func (l *loads) partition(img *metadata.Image, topic wire.UUID, index int32, initialWeight float64) *partitionLoad {
	known := l.topics[topic]
	if index >= 0 && int(index) < len(known) {
		return &known[index]
	}

	t := img.TopicByID(topic)
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil
	}

	// A topic's replicas lie next to each other, because a round reads them in order.
	added, factor := len(t.Partitions)-len(known), len(t.Partitions[0].Replicas)
	known = slices.Grow(known, added)
	for replicas := range slices.Chunk(make([]replicaLoad, added*factor), factor) {
		known = append(known, partitionLoad{replicas: replicas[:0], weight: initialWeight})
	}
	l.topics[topic] = known
	return &known[index]
}

// forget drops the topics and brokers that are gone.
func (l *loads) forget(img *metadata.Image) {
	for id := range l.topics {
		if img.TopicByID(id) == nil {
			delete(l.topics, id)
		}
	}
	for id, report := range l.brokers {
		if img.Broker(id) == nil {
			report.outdated = true
			delete(l.brokers, id)
		}
	}
}

func (p *partitionLoad) set(r replicaLoad) {
	if old := p.replica(r.broker); old != nil {
		*old = r
	} else {
		p.replicas = append(p.replicas, r)
	}
}

func (p *partitionLoad) replica(broker int32) *replicaLoad {
	for i := range p.replicas {
		if p.replicas[i].broker == broker {
			return &p.replicas[i]
		}
	}
	return nil
}

func (p *partitionLoad) sample(in, out int64, weight float64) {
	p.latestIn, p.latestOut = in, out
	if weight <= 0 {
		return
	}

	p.weight += weight * (1 - p.weight)
	p.in += (float64(in) - p.in) * weight / p.weight
	p.out += (float64(out) - p.out) * weight / p.weight
}

// update drops the replicas that their brokers no longer report, and takes the size from the others. The size of a replica that
// is out of sync may be days old, so it counts only while no other is known.
func (p *partitionLoad) update(isr []int32) {
	p.replicas = slices.DeleteFunc(p.replicas, func(r replicaLoad) bool { return r.report.outdated })

	largest, largestInSync := p.bytes, int64(-1)
	for i := range p.replicas {
		r := &p.replicas[i]
		largest = max(largest, r.bytes)
		if slices.Contains(isr, r.broker) {
			largestInSync = max(largestInSync, r.bytes)
		}
	}

	p.bytes = largest
	if largestInSync >= 0 {
		p.bytes = largestInSync
	}
}
