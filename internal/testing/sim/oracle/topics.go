package oracle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxMessageBytes is the brokers' limit, which has room for the large record.
const maxMessageBytes = 10_000_000

// topics writes the input, and administers the cluster.
type topics struct {
	client *kgo.Client
	admin  *kadm.Client
	// sizes has the partitions of the topics that it has created. A deleted one has none.
	sizes map[string]int32
	// encode returns the value of an input record.
	encode func(record) ([]byte, error)
}

func newTopics(connect func(...kgo.Opt) *kgo.Client) *topics {
	client := connect(
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(maxMessageBytes),
		kgo.UnknownTopicRetries(-1),
	)
	return &topics{client: client, admin: kadm.NewClient(client), sizes: map[string]int32{}, encode: record.encode}
}

// create returns when all partitions have leaders. configs are written as key=value.
func (t *topics) create(topic string, partitions int32, configs ...string) error {
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}

	t.sizes[topic] = partitions
	err := retry(func(ctx context.Context) error {
		_, err := t.admin.CreateTopic(ctx, partitions, -1, values, topic)
		return unless(err, kerr.TopicAlreadyExists)
	})
	if err != nil {
		return err
	}

	_, err = t.ends(topic)
	return err
}

func (t *topics) delete(topic string) error {
	t.sizes[topic] = 0
	defer t.client.PurgeTopicsFromClient(topic)

	return retry(func(ctx context.Context) error {
		_, err := t.admin.DeleteTopic(ctx, topic)
		return unless(err, kerr.UnknownTopicOrPartition)
	})
}

// grow gives a topic more partitions, in a number that closers cover.
func (t *topics) grow(topic string) error {
	size := t.sizes[topic] + 1
	for maxPartitions%size != 0 {
		size++
	}

	t.sizes[topic] = size
	err := retry(func(ctx context.Context) error {
		grown, err := t.admin.UpdatePartitions(ctx, int(size), topic)
		return unless(errors.Join(err, grown.Error()), kerr.InvalidPartitions)
	})
	if err != nil {
		return err
	}

	// The producer refuses a partition that it does not know yet, and so may the broker that it asks.
	time.Sleep(time.Second)
	t.client.ForceMetadataRefresh()
	time.Sleep(time.Second)
	return nil
}

// names returns all topics, sorted.
func (t *topics) names() (names []string, err error) {
	err = retry(func(ctx context.Context) error {
		all, err := t.admin.ListTopics(ctx)
		names = all.Names()
		return err
	})
	return names, err
}

// ends returns the end offset of each partition.
func (t *topics) ends(topic string) (map[int32]int64, error) {
	ends := map[int32]int64{}
	return ends, retry(func(ctx context.Context) error {
		listed, err := t.admin.ListEndOffsets(ctx, topic)
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
		delete(ends, -1) // stands for a topic that was not found
		return errors.Join(err, listed.Error())
	})
}

// committed returns the offsets of all groups. Only one reads each topic.
func (t *topics) committed() (offsets kadm.Offsets, err error) {
	err = retry(func(ctx context.Context) error {
		groups, err := t.admin.ListGroups(ctx)
		if err != nil {
			return err
		}

		for group := range groups {
			fetched, err := t.admin.FetchOffsets(ctx, group)
			if err != nil {
				return err
			}
			fetched.Offsets().Each(offsets.Add)
		}
		return nil
	})
	return offsets, err
}

// write returns when the brokers have some records of an input. It does nothing if the topic was deleted.
func (t *topics) write(in *input, records []record) error {
	size := t.sizes[in.topic]
	if size == 0 {
		return nil
	}

	var batch []*kgo.Record
	for _, r := range records {
		value, err := t.encode(r)
		if err != nil {
			return err
		}

		partition := javaPartition(r.key, size)
		if in.crc32 {
			partition = int32(crc32.ChecksumIEEE([]byte(r.key)) % uint32(size))
		}
		batch = append(batch, &kgo.Record{
			Topic:     in.topic,
			Partition: partition,
			Key:       []byte(r.key),
			Value:     value,
			Timestamp: time.UnixMilli(r.time),
		})
	}

	if err := t.client.ProduceSync(context.Background(), batch...).FirstErr(); err != nil {
		return fmt.Errorf("write to %s: %w", in.topic, err)
	}
	return nil
}

// encode returns the value of an input record, with the columns that only SQL reads.
func (r record) encode() ([]byte, error) {
	if r.deleted {
		return nil, nil
	}

	columnTime := r.time
	if r.key == oddKey {
		columnTime = bubbleStart + 3*hour
	}
	return json.Marshal(struct {
		row
		Ref  string `json:"ref"`
		Time int64  `json:"t"`
	}{r.row, regroup(referenceKeys)(r.key, r.row), columnTime})
}

// retry calls f until it succeeds, for up to a minute.
func retry(f func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		err := f(ctx)
		cancel()

		if err == nil || time.Since(began) > time.Minute {
			return err
		}
	}
}

// unless returns nil for an error that says that an earlier attempt has succeeded.
func unless(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}
