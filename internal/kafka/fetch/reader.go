package fetch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// readerBytes is how much a Reader asks a broker for.
	readerBytes = 4 << 20
	// readerWindowBytes is where it stops decompressing a partition's response. It fetches the other batches again.
	readerWindowBytes = 8 << 20

	// ReaderMemory is about what a Reader holds during a fetch, in bytes.
	ReaderMemory = readerBytes + readerWindowBytes
)

// Reader reads one topic on demand, from offset 0. It has no goroutine and retries nothing: after an error, the caller describes
// the topic again, calls Update, and continues or gives up. One goroutine may use it.
type Reader struct {
	timeout      time.Duration
	decompressor kgo.Decompressor

	topic     Topic
	positions []position // by partition
	links     map[int32]*link
}

// NewReader returns a reader that waits for a response for timeout, and longer once it has found the link to be slow.
func NewReader(timeout time.Duration) *Reader {
	return &Reader{timeout: timeout, decompressor: NewDecompressor(), links: map[int32]*link{}}
}

// Update takes the partitions and their leaders from a broker's description of the topic. The first call decides which topic
// that is, and another one is refused with ErrRecreated. After a *GrownError, the reader has the new partitions too.
func (r *Reader) Update(topic *kmsg.MetadataResponseTopic) error {
	if topic.Topic == nil {
		return errors.New("the broker's response lacks the topic's name")
	}

	change := r.topic.compare(topic)
	if errors.Is(change, ErrRecreated) {
		return change
	}

	r.topic = Topic{Name: *topic.Topic, ID: topic.TopicID, Partitions: max(r.topic.Partitions, int32(len(topic.Partitions)))}
	for partition := int32(len(r.positions)); partition < r.topic.Partitions; partition++ {
		r.positions = append(r.positions, newPosition(r.topic, partition, 0))
	}

	for i := range r.positions {
		p := &r.positions[i]
		p.topic = r.topic
		p.leader = noLeader
		_ = p.locate(topic) // Fetch reports a partition without a leader
	}

	return change
}

// Partitions returns how many partitions the reader has.
func (r *Reader) Partitions() int32 { return r.topic.Partitions }

// Offset returns the next offset of a partition.
func (r *Reader) Offset(partition int32) int64 { return r.positions[partition].next }

// Seek sets the next offset of a partition.
func (r *Reader) Seek(partition int32, offset int64) { r.positions[partition].seek(offset) }

// Fetch fetches some partitions once, and passes a batch for each to apply. Each leader waits up to wait for records. Fetch stops
// at the first error, which may wrap ErrSlow, a *TrimmedError or a *TruncatedError. The last two last until Seek.
func (r *Reader) Fetch(ctx context.Context, cl *kgo.Client, partitions []int32, wait time.Duration,
	apply func(partition int32, batch Batch)) error {
	var leaders []int32
	byLeader := map[int32][]position{}
	for _, partition := range partitions {
		p := r.positions[partition]
		if p.leader == noLeader {
			return fmt.Errorf("partition %d: %w", partition, kerr.LeaderNotAvailable)
		}

		if !slices.Contains(leaders, p.leader) {
			leaders = append(leaders, p.leader)
		}
		byLeader[p.leader] = append(byLeader[p.leader], p)
	}

	lim := limits{maxBytes: readerBytes, partitionBytes: readerBytes, wait: wait}
	for _, leader := range leaders {
		if r.links[leader] == nil {
			r.links[leader] = &link{broker: leader, timeout: r.timeout}
		}

		began := time.Now()
		asked := byLeader[leader]
		results, err := r.links[leader].fetch(ctx, cl, asked, lim)
		if err != nil {
			return err
		}

		for i, p := range asked {
			batch, err := r.take(&r.positions[p.partition], results[i])
			if err != nil {
				return fmt.Errorf("partition %d: %w", p.partition, err)
			}

			batch.At = began
			apply(p.partition, batch)
		}
	}

	return nil
}

// take decodes a result, and advances the position only if that succeeds.
func (r *Reader) take(p *position, from result) (Batch, error) {
	var records []*kgo.Record
	if from.err == nil {
		d := decoder{topic: p.topic.Name, partition: p.partition, decompressor: r.decompressor, next: p.next}
		d.window = readerWindowBytes
		d.start(from.data)
		records, from.err = d.decode(math.MaxInt)

		if all := from.data.RecordBatches; from.err == nil && len(d.data) > 0 {
			_, from.next, from.lastEpoch, from.err = completeBatches(all[:len(all)-len(d.data)])
		}
	}

	p.advance(from)
	if from.err != nil {
		return Batch{}, from.err
	}

	return Batch{Records: records, Next: p.next, End: from.data.LastStableOffset, HighWatermark: from.data.HighWatermark}, nil
}
