package sqlserver

import (
	"bytes"
	"context"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/engine"
)

// Load writes each line of a file as a record, and returns how many there were. A line is a value, or a key and a value
// with a tab between them. An empty value is a tombstone.
func Load(ctx context.Context, cluster engine.Cluster, topic, path string) (int, error) {
	const recordsPerCall = 5000

	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}

	var records []*kgo.Record
	for line := range bytes.Lines(data) {
		key, value, hasKey := bytes.Cut(line, []byte("\t"))
		if !hasKey {
			key, value = nil, line
		}

		r := &kgo.Record{Topic: topic, Key: key}
		if value = bytes.TrimSpace(value); len(value) > 0 {
			r.Value = value
		}
		records = append(records, r)
	}

	for chunk := range slices.Chunk(records, recordsPerCall) {
		if err := cluster.Produce(ctx, chunk...); err != nil {
			return 0, err
		}
	}

	return len(records), nil
}
