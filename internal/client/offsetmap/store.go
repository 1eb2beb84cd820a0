package offsetmap

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
)

const (
	// Topic has a record for each Piece, with its TopicID as the key.
	Topic = "_klamm-imports"
	// retention is how long after an import its groups can be restored.
	retention = 30 * 24 * time.Hour
)

// ID returns a topic id as pieces and exports have it, or "" if the cluster has no topic ids.
func ID(id kadm.TopicID) string {
	if id == (kadm.TopicID{}) {
		return ""
	}

	return base64.RawURLEncoding.EncodeToString(id[:])
}

// Save adds a map to Topic, which it creates if necessary.
func Save(ctx context.Context, cl *client.Client, m Map) error {
	if err := createTopic(ctx, cl); err != nil {
		return err
	}

	w := records.NewWriter(ctx, cl, nil, nil)
	defer w.Close()

	w.FitBatchesTo(ctx, Topic)
	for _, p := range m {
		value, err := json.Marshal(p)
		if err != nil {
			return err
		}
		w.Write(&kgo.Record{Topic: Topic, Key: []byte(p.TopicID), Value: value}, nil)
	}

	w.Flush()
	return w.Err()
}

// Load returns the pieces of the topics with some ids. There are none if Topic is missing.
func Load(ctx context.Context, cl *client.Client, ids []string) (m Map, err error) {
	q := records.Query{Topics: []string{Topic}, Range: records.Whole()}
	err = records.Scan(ctx, cl, q, func(r *kgo.Record) error {
		if len(r.Key) == 0 || !slices.Contains(ids, string(r.Key)) {
			return nil
		}

		var p Piece
		if err := json.Unmarshal(r.Value, &p); err != nil {
			return fmt.Errorf("offset %d: %w", r.Offset, err)
		}
		m = append(m, p)
		return nil
	})
	if err == nil {
		return m, nil
	}

	f := failure.Wrap(err, "could not read the offsets of imported records from topic %s", Topic)
	if f.Code == failure.CodeNotFound {
		return nil, nil
	}
	return nil, f
}

func createTopic(ctx context.Context, cl *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	// A user who may write to the topic need not be allowed to create it.
	found, err := cl.Admin.ListTopics(ctx, Topic)
	if err := cmp.Or(err, found[Topic].Err); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}

	configs := map[string]*string{
		"cleanup.policy":  new("delete"),
		"retention.ms":    new(fmt.Sprint(retention.Milliseconds())),
		"retention.bytes": new("-1"),
	}
	if _, err := cl.Admin.CreateTopic(ctx, 1, -1, configs, Topic); !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return nil
}
