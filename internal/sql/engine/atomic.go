package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// markerPause is the time between two questions whether a transaction is complete.
const markerPause = 2 * time.Millisecond

// ProduceAtomically implements Cluster.
func (r remote) ProduceAtomically(ctx context.Context, id string, rs ...*kgo.Record) error {
	// If this process dies, the transaction holds up readers until its timeout.
	timeout := 2 * r.client.Timeout
	producer, err := kgo.NewClient(append(r.client.Opts(),
		records.FixedPartitioner(), kgo.TransactionalID(id), kgo.TransactionTimeout(min(timeout, time.Minute)))...)
	if err != nil {
		return err
	}
	defer producer.Close()

	writing, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	// BeginTransaction would ask for the producer id too, but it cannot be canceled.
	if _, _, err = producer.ProducerID(writing); err == nil {
		err = producer.BeginTransaction()
	}
	if err != nil {
		return fmt.Errorf("begin a transaction: %w; nothing was written", err)
	}

	err = produceAll(writing, producer, rs)

	// The transaction must end even if the client has left.
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.client.Timeout)
	defer cancel()

	if err != nil {
		r.fence(ending, id)
		return fmt.Errorf("%w; nothing was written", err)
	}

	err = kgotxn.End(ending, producer, true)
	r.fence(ending, id)
	if err != nil {
		return sqlstate.TransactionResolutionUnknown.Errorf(
			"the brokers have not confirmed the commit: %v; either all rows were written or none, so look before you repeat them", err)
	}

	return nil
}

// produceAll returns the error of the first record that has failed.
func produceAll(ctx context.Context, producer *kgo.Client, rs []*kgo.Record) error {
	for _, result := range producer.ProduceSync(ctx, rs...) {
		if result.Err != nil {
			return explain(result.Err, "write", result.Record.Topic)
		}
	}

	return nil
}

// fence starts the next epoch of a transactional id. That aborts an open transaction, and succeeds only once all partitions have
// their markers. A commit is confirmed before that, so without this the session's next query could miss its rows.
func (r remote) fence(ctx context.Context, id string) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = &id
	req.TransactionTimeoutMillis = int32(time.Minute.Milliseconds())

	// After any other error, the coordinator still ends the transaction by itself.
	for {
		resp, err := req.RequestWith(ctx, r.client)
		if err != nil || !errors.Is(kerr.ErrorForCode(resp.ErrorCode), kerr.ConcurrentTransactions) || !client.Sleep(ctx, markerPause) {
			return
		}
	}
}
