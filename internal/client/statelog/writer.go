package statelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/kafka/smallcluster"
)

// transactionTimeout limits one write.
const transactionTimeout = 10 * time.Second

// writer is a transactional producer that has fenced all earlier ones.
type writer struct {
	*produce.Writer
	topic *produce.Topic
	first int64 // the offset of the transaction's first record, or -1
}

// openWriter creates the topic if necessary, and fences all other writers. That also ends their open transactions.
func openWriter(ctx context.Context, o Options, guard *Guard) (*writer, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	if err := prepareTopic(ctx, o, guard); err != nil {
		return nil, err
	}

	opened, err := produce.Open(ctx, produce.Options{
		Connect: func(opts ...kgo.Opt) (*kgo.Client, error) {
			return o.Client.ConnectPlain(ctx, append(opts, kgo.RequestTimeoutOverhead(requestTimeout))...)
		},
		TransactionalID: o.TransactionalID,
		Timeout:         transactionTimeout,
	})
	if err != nil {
		return nil, fmt.Errorf("transactional id %s: %w (a cluster needs as many brokers as transaction.state.log.replication.factor says)",
			o.TransactionalID, err)
	}

	w := &writer{Writer: opened}
	w.topic = w.Topic(o.Topic, int(o.MaxRecordBytes), func(_ int32, offset int64, _ []int64) {
		if w.first < 0 {
			w.first = offset
		}
	})
	return w, nil
}

// prepareTopic calls ensureTopic with a client of its own.
func prepareTopic(ctx context.Context, o Options, guard *Guard) error {
	cl, err := o.Client.Connect(ctx, kgo.RequestTimeoutOverhead(requestTimeout))
	if err != nil {
		return err
	}
	closeClient := sync.OnceFunc(cl.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)()

	err = ensureTopic(ctx, cl, o, guard)
	if err == nil || IsTopicError(err) || mirrored.IsError(err) {
		return err
	}
	return fmt.Errorf("topic %s: %w", o.Topic, err)
}

// produce begins a transaction with the records, and returns the first and the last offset.
func (w *writer) produce(ctx context.Context, records []Record) (first, last int64, err error) {
	w.first = -1
	for _, r := range records {
		w.Append(ctx, w.topic, &kgo.Record{Key: r.Key, Value: r.Value})
	}

	err = w.Flush(ctx)
	if failed, ok := errors.AsType[*produce.WriteError](err); ok {
		err = failed.Err // Update names the topic
	}

	switch {
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return 0, 0, ErrTooLarge
	case err != nil:
		return 0, 0, err
	}
	return w.first, w.topic.End(0) - 1, nil
}

// ensureTopic creates the topic if it has never existed, or checks that the existing one keeps its records.
func ensureTopic(ctx context.Context, cl *client.Client, o Options, guard *Guard) error {
	_, err := guard.Describe(ctx, cl)
	if errors.Is(err, ErrNoTopic) {
		err = createAndAwait(ctx, cl, o, guard)
	}
	if err != nil {
		return err
	}

	// The guard does not need this right, but a writer has to know.
	if _, err := describeConfigs(ctx, cl, o.Topic); errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("a writer needs the right describe-configs, to check cleanup.policy: %w", err)
	}

	return cmp.Or(guard.CheckCompaction(ctx, cl), guard.Mirror())
}

// createAndAwait returns once the guard has seen the new topic. Until then, a used transactional id would look like a deletion.
func createAndAwait(ctx context.Context, cl *client.Client, o Options, guard *Guard) error {
	if err := createTopic(ctx, cl, o); err != nil {
		return err
	}

	for {
		_, err := guard.Describe(ctx, cl)
		if !errors.Is(err, ErrNoTopic) || !client.Sleep(ctx, confirmationDelay) {
			return err
		}
	}
}

func createTopic(ctx context.Context, cl *client.Client, o Options) error {
	configs := map[string]*string{"cleanup.policy": new("compact"), "max.message.bytes": new(strconv.Itoa(int(o.MaxRecordBytes)))}
	if o.SegmentBytes > 0 {
		configs["segment.bytes"] = new(strconv.Itoa(int(o.SegmentBytes)))
	}

	_, err := cl.Admin.CreateTopic(ctx, 1, o.ReplicationFactor, configs, o.Topic)
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		err = smallcluster.CreateTopic(ctx, cl.Client, 1, o.ReplicationFactor, configs, o.Topic)
	}
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		// Not wrapped, because this one passes: the next attempt counts the brokers again.
		return fmt.Errorf("a broker has just left the cluster: %s", err.Error())
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}
