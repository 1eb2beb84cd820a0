package produce

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/kafka/transact"
)

var errAborted = errors.New("the writer has aborted its transaction")

// transaction is what a writer knows about its current transaction.
type transaction struct {
	transact.Identity
	// isVersion2 says that brokers add partitions and groups by themselves, and that each transaction has a new epoch (KIP-890).
	isVersion2 bool
	open       bool
}

// InTransaction reports whether a transaction is open.
func (w *Writer) InTransaction() bool { return w.txn.open }

// AddOffsets makes offsets part of the open transaction. It tries once, and may be called again after an error.
func (w *Writer) AddOffsets(ctx context.Context, o transact.Offsets) error {
	if !w.txn.open {
		return transact.ErrNoTransaction
	}

	if !w.txn.isVersion2 {
		if err := w.txn.AddGroup(ctx, w.cl, o.Group); err != nil {
			return err
		}
	}
	return w.txn.CommitOffsets(ctx, w.cl, o)
}

// Commit waits for all records and commits them. After an error, they may or may not be committed.
func (w *Writer) Commit(ctx context.Context) error {
	if err := w.Flush(ctx); err != nil || !w.txn.open {
		return err
	}

	return w.endTransaction(ctx, kgo.TryCommit)
}

// Abort aborts the open transaction, so that readers need not wait for the next writer or for its timeout. The writer takes no
// more records. A transaction that Commit has left in doubt stays as it is.
func (w *Writer) Abort(ctx context.Context) error {
	if !w.txn.open {
		return nil
	}

	w.mu.Lock()
	w.fail(errAborted)
	err := w.drainTo(ctx, 0)
	w.mu.Unlock()
	if err != nil {
		return err
	}

	// Without a new epoch, a batch that arrives after the marker becomes part of the next transaction. The next writer and the
	// timeout both abort with a new one.
	if w.hasStrayBatch && !w.txn.isVersion2 {
		return errors.New("the transaction stays open, because a batch may still arrive")
	}

	return w.endTransaction(ctx, kgo.TryAbort)
}

func (w *Writer) isTransactional() bool { return w.o.TransactionalID != "" }

// connect creates a client for the cluster's version of transactions.
func (w *Writer) connect(ctx context.Context) (err error) {
	if w.cl, err = w.o.Connect(); err != nil || !w.isTransactional() {
		return err
	}

	if w.txn.isVersion2, err = hasTransactionVersion2(ctx, w.cl); w.txn.isVersion2 {
		return nil
	}
	w.cl.Close()
	if err != nil {
		return err
	}

	// Brokers take later versions of these requests as a sign of the new protocol, whatever the cluster's level.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)

	w.cl, err = w.o.Connect(kgo.MaxVersions(versions))
	return err
}

func hasTransactionVersion2(ctx context.Context, cl *kgo.Client) (bool, error) {
	q := kmsg.NewPtrApiVersionsRequest()
	software := cl.OptValues(kgo.SoftwareNameAndVersion)
	q.ClientSoftwareName, q.ClientSoftwareVersion = software[0].(string), software[1].(string)

	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}

	isVersion2 := func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	}
	return slices.ContainsFunc(resp.FinalizedFeatures, isVersion2), kerr.ErrorForCode(resp.ErrorCode)
}

func (w *Writer) initProducerID(ctx context.Context) error {
	q := kmsg.NewPtrInitProducerIDRequest()
	if w.isTransactional() {
		q.TransactionalID = &w.o.TransactionalID
		q.TransactionTimeoutMillis = int32(w.o.Timeout.Milliseconds())
	}

	return w.retry(ctx, func() error {
		resp, err := q.RequestWith(ctx, w.cl)
		if err != nil {
			return err
		}

		w.txn.Identity = transact.Identity{
			TransactionalID: w.o.TransactionalID,
			ProducerID:      resp.ProducerID,
			Epoch:           resp.ProducerEpoch,
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// addPartitions reports whether the transaction has the partitions of all batches. Otherwise it gives each batch an error.
func (w *Writer) addPartitions(ctx context.Context, batches []*batch) bool {
	if !w.isTransactional() || w.txn.isVersion2 {
		return true
	}

	missing := map[string][]int32{}
	for _, b := range batches {
		if p := b.partition; !p.inTransaction {
			missing[p.topic.name] = append(missing[p.topic.name], p.index)
		}
	}
	if len(missing) == 0 {
		return true
	}

	results, err := w.requestPartitions(ctx, missing)
	hasAll := true
	for _, b := range batches {
		p := b.partition
		refusal, answered := results[topicPartition{p.topic.name, p.index}]
		if answered && refusal == nil {
			p.inTransaction = true
		}

		hasAll = hasAll && p.inTransaction
		b.err = cmp.Or[error](err, refusal, kerr.OperationNotAttempted)
	}
	return hasAll
}

// requestPartitions sends AddPartitionsToTxn, and returns the result of each partition.
func (w *Writer) requestPartitions(ctx context.Context, byTopic map[string][]int32) (map[topicPartition]error, error) {
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.TransactionalID = w.txn.TransactionalID
	q.ProducerID = w.txn.ProducerID
	q.ProducerEpoch = w.txn.Epoch
	for topic, partitions := range byTopic {
		q.Topics = append(q.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: partitions})
	}

	resp, err := q.RequestWith(ctx, w.cl)
	if err != nil {
		return nil, err
	}

	results := map[topicPartition]error{}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			results[topicPartition{topic.Topic, p.Partition}] = kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return results, nil
}

// endTransaction needs an empty buffer. The coordinator recognizes a request that is repeated.
func (w *Writer) endTransaction(ctx context.Context, outcome kgo.TransactionEndTry) error {
	q := kmsg.NewPtrEndTxnRequest()
	q.TransactionalID = w.txn.TransactionalID
	q.ProducerID = w.txn.ProducerID
	q.ProducerEpoch = w.txn.Epoch
	q.Commit = outcome == kgo.TryCommit

	var resp *kmsg.EndTxnResponse
	err := w.retry(ctx, func() (err error) {
		if resp, err = q.RequestWith(ctx, w.cl); err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})

	w.mu.Lock()
	defer w.mu.Unlock()

	w.txn.open = false
	if err != nil {
		w.fail(err) // more records could end up in the transaction that is in doubt
		return err
	}

	hasNewEpoch := w.txn.isVersion2 && resp.ProducerID >= 0
	if hasNewEpoch {
		w.txn.ProducerID, w.txn.Epoch = resp.ProducerID, resp.ProducerEpoch
	}

	for _, t := range w.topics {
		for _, p := range t.partitions {
			p.inTransaction = false
			if hasNewEpoch {
				p.sequence = 0
			}
		}
	}
	return nil
}
