package task

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// SourceOffsets are the offsets of one source. They are in the worker's topic, unless the connector names its own or writes
// exactly once to another cluster. Then the worker's only supply the partitions that its own topic lacks (KIP-618).
type SourceOffsets struct {
	spec            *spec.Connector
	primary, worker *store.Offsets
	cl              *client.Client  // for its own topic, or nil
	guard           *statelog.Guard // of its own topic
	checked         time.Time
}

// checkInterval is how often a source that writes checks its own topic. The herder watches the worker's.
const checkInterval = time.Second

// OwnOffsetsTopic returns the topic for the offsets of a source, if that is not the worker's.
func OwnOffsetsTopic(c *spec.Connector) (topic store.Topic, ok bool) {
	topic = c.Worker.Topic("offset")
	own := c.Config.String("offsets.storage.topic")
	elsewhere := c.ClientProperties("producer")["bootstrap.servers"] != c.Worker.Client["bootstrap.servers"]

	topic.Name = cmp.Or(own, topic.Name)
	return topic, own != "" || elsewhere && c.ExactlyOnce
}

// OpenSourceOffsets returns the offsets of a source. The caller must close them. guard is for the source's own topic, and may
// be nil.
func OpenSourceOffsets(ctx context.Context, c *spec.Connector, worker *store.Offsets,
	guard *statelog.Guard) (o *SourceOffsets, err error) {
	o = &SourceOffsets{spec: c, primary: worker, worker: worker}
	topic, own := OwnOffsetsTopic(c)
	if !own {
		return o, nil
	}

	link := new(store.Link)
	opts := append(link.Options(), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	if o.cl, err = dial(ctx, c, "producer", 0, opts...); err != nil {
		return nil, err
	}
	o.guard = cmp.Or(guard, store.NewOffsetsGuard(topic.Name, nil))
	o.primary = store.NewOffsets(o.cl, link, topic, o.guard)
	return o, nil
}

// Close releases the connection.
func (o *SourceOffsets) Close() {
	if o.cl != nil {
		o.cl.Close()
	}
}

// Verify returns a *statelog.TopicError if offsets that are written now could get lost.
func (o *SourceOffsets) Verify(ctx context.Context) error {
	if o.guard != nil && time.Since(o.checked) >= checkInterval {
		_ = o.guard.Check(ctx, o.cl) // it keeps a problem, and an outage is for the write to report
		o.checked = time.Now()
	}

	return o.primary.Problem()
}

// Read returns the committed offsets.
func (o *SourceOffsets) Read(ctx context.Context) (*store.Positions, error) {
	positions, err := o.primary.Read(ctx, o.spec.Name)
	if err != nil || o.primary == o.worker {
		return positions, err
	}
	inherited, err := o.worker.Read(ctx, o.spec.Name)
	if err != nil {
		return nil, err
	}
	positions.Inherit(inherited)
	return positions, nil
}

// Alter stores offsets. It changes the worker's first, so that a removed offset is not inherited again.
func (o *SourceOffsets) Alter(ctx context.Context, offsets []store.Offset) error {
	stores := []*store.Offsets{o.worker}
	if o.primary != o.worker {
		stores = append(stores, o.primary)
	}
	for _, s := range stores {
		positions, err := s.Read(ctx, o.spec.Name)
		if err != nil {
			return err
		}
		records, err := positions.Records(offsets)
		if err != nil {
			return err
		}
		if err := s.Write(ctx, records); err != nil {
			return err
		}
	}

	if !o.worker.InFile() {
		return nil
	}

	// The user has chosen these offsets for the cluster as it is now.
	restoreID, err := currentRestore(ctx, o.spec)
	if err != nil {
		return err
	}
	return o.worker.NoteRestore(ctx, o.spec.Name, restoreID)
}
