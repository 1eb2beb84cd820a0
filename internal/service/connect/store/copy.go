package store

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// CopyTo makes the offsets of a connector in target equal to these. It keeps their bytes, which Java's worker compares.
func (o *Offsets) CopyTo(ctx context.Context, target *Offsets, connector string) error {
	want, err := o.stored(ctx, connector)
	if err != nil {
		return err
	}
	have, err := target.stored(ctx, connector)
	if err != nil {
		return err
	}

	var records []*kgo.Record
	for key, value := range want {
		if !bytes.Equal(value, have[key]) {
			records = append(records, &kgo.Record{Topic: target.topic.Name, Key: []byte(key), Value: value})
		}
	}
	for key := range have {
		if want[key] == nil {
			records = append(records, &kgo.Record{Topic: target.topic.Name, Key: []byte(key)})
		}
	}

	return target.Write(ctx, records)
}

// stored returns the values of a connector's offsets by their keys.
func (o *Offsets) stored(ctx context.Context, connector string) (map[string][]byte, error) {
	positions, err := o.Read(ctx, connector)
	if err != nil {
		return nil, err
	}

	if err := o.turn.take(ctx); err != nil {
		return nil, err
	}
	defer o.turn.release()

	values := map[string][]byte{}
	for _, p := range positions.partitions {
		for _, key := range p.keys {
			values[key] = o.entries[key].value
		}
	}

	return values, nil
}
