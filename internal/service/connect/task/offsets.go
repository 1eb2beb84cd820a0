package task

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// SourceOffsets are the offsets of one source. They are in the worker's topic, unless the connector names its own or writes
// exactly once to another cluster. Then the worker's only supply the partitions that its own topic lacks (KIP-618).
type SourceOffsets struct {
	name            string
	primary, worker *store.Offsets
	cl              *client.Client // for its own topic, or nil
}

// OpenSourceOffsets returns the offsets of a source. The caller must close them.
func OpenSourceOffsets(ctx context.Context, c *spec.Connector, worker *store.Offsets) (o *SourceOffsets, err error) {
	o = &SourceOffsets{name: c.Name, primary: worker, worker: worker}
	topic, own := c.Worker.Topic("offset"), c.Config.String("offsets.storage.topic")
	elsewhere := c.ClientProperties("producer")["bootstrap.servers"] != c.Worker.Client["bootstrap.servers"]
	if own == "" && !(elsewhere && c.ExactlyOnce) {
		return o, nil
	}
	if o.cl, err = dial(ctx, c, "producer", 0, kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))); err != nil {
		return nil, err
	}
	topic.Name = cmp.Or(own, topic.Name)
	o.primary = store.NewOffsets(o.cl, topic)
	return o, nil
}

// Close releases the connection.
func (o *SourceOffsets) Close() {
	if o.cl != nil {
		o.cl.Close()
	}
}

// Read returns the committed offsets.
func (o *SourceOffsets) Read(ctx context.Context) (*store.Positions, error) {
	positions, err := o.primary.Read(ctx, o.name)
	if err != nil || o.primary == o.worker {
		return positions, err
	}
	inherited, err := o.worker.Read(ctx, o.name)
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
		positions, err := s.Read(ctx, o.name)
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
	return nil
}
