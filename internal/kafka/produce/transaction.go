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

	"github.com/klamm/klamm/internal/protocol/record"
)

var errAborted = errors.New("the writer has aborted its transaction")

// transaction is what a writer knows about its current transaction.
type transaction struct {
	identity
	// isVersion2 says that brokers add partitions and groups by themselves, and that each transaction has a new epoch (KIP-890).
	isVersion2 bool
	open       bool
}

// identity is how brokers know a writer.
type identity struct {
	TransactionalID string // or empty
	ProducerID      int64  // record.NoProducerID if the writer is not idempotent
	Epoch           int16
}

// InTransaction reports whether a transaction is open.
func (w *Writer) InTransaction() bool { return w.txn.open }

// Begin begins a transaction if none is open. Append does that too, so only a transaction without records needs it.
func (w *Writer) Begin() { w.txn.open = w.isTransactional() }

// Commit waits for all records and commits them. After an error, they may or may not be committed.
func (w *Writer) Commit(ctx context.Context) error {
	if err := w.Flush(ctx); err != nil || !w.txn.open {
		return err
	}

	return w.endTransaction(ctx, kgo.TryCommit)
}

// Abort aborts the open transaction, so that readers need not wait for the next writer or for its timeout. The writer takes more
// records only if all earlier ones were acknowledged. It is closed if ctx ends first. A transaction that Commit has left in doubt
// stays as it is.
func (w *Writer) Abort(ctx context.Context) error {
	if !w.txn.open {
		return nil
	}

	defer context.AfterFunc(ctx, w.Close)()

	w.mu.Lock()
	if w.bufferedBytes > 0 {
		w.fail(errAborted) // the dropped records leave a gap in the sequences
	}
	err := w.drainTo(ctx, 0)
	hasStrayBatch := w.hasStrayBatch
	w.mu.Unlock()
	if err != nil {
		return err
	}

	// Without a new epoch, a batch that arrives after the marker becomes part of the next transaction. The next writer and the
	// timeout both abort with a new one.
	if hasStrayBatch && !w.txn.isVersion2 {
		return errors.New("the transaction stays open, because a batch may still arrive")
	}

	return w.endTransaction(ctx, kgo.TryAbort)
}

func (w *Writer) isTransactional() bool { return w.o.TransactionalID != "" }

// connect creates a client for the cluster's version of transactions.
func (w *Writer) connect(ctx context.Context) (err error) {
	if w.o.Client != nil {
		w.cl = w.o.Client
		return nil
	}
	if !w.isTransactional() {
		w.cl, err = w.o.Connect()
		return err
	}

	acksAll := kgo.RequiredAcks(kgo.AllISRAcks())
	if w.cl, err = w.o.Connect(acksAll); err != nil {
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

	w.cl, err = w.o.Connect(acksAll, kgo.MaxVersions(versions))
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
	if !w.isTransactional() && w.cl.OptValue(kgo.DisableIdempotentWrite).(bool) {
		w.txn.ProducerID = record.NoProducerID
		return nil
	}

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

		w.txn.identity = identity{
			TransactionalID: w.o.TransactionalID,
			ProducerID:      resp.ProducerID,
			Epoch:           resp.ProducerEpoch,
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// addPartitions reports whether the transaction has the partitions of a request. Otherwise it gives each batch an error.
func (w *Writer) addPartitions(q *request) bool {
	if !w.isTransactional() || w.txn.isVersion2 {
		return true
	}

	// The coordinator takes one change at a time. The first request adds the partitions of the other leaders too.
	w.adding <- struct{}{}
	defer func() { <-w.adding }()

	missing := w.missingPartitions(q)
	if len(missing) == 0 {
		return true
	}
	results, err := w.requestPartitions(w.ctx, missing)

	w.mu.Lock()
	defer w.mu.Unlock()

	for _, p := range w.pending {
		if refusal, answered := results[topicPartition{p.topic.name, p.index}]; answered && refusal == nil {
			p.inTransaction = true
		}
	}

	hasAll := true
	for at, b := range q.batches {
		hasAll = hasAll && b.partition.inTransaction
		b.result = failed(cmp.Or[error](err, results[at], kerr.OperationNotAttempted))
	}
	return hasAll
}

// missingPartitions returns all partitions with batches that the transaction lacks, by topic, or nil if a request needs none.
func (w *Writer) missingPartitions(q *request) map[string][]int32 {
	w.mu.Lock()
	defer w.mu.Unlock()

	missing := map[string][]int32{}
	isNeeded := false
	for _, p := range w.pending {
		if !p.inTransaction {
			missing[p.topic.name] = append(missing[p.topic.name], p.index)
			isNeeded = isNeeded || q.batches[topicPartition{p.topic.name, p.index}] != nil
		}
	}

	if !isNeeded {
		return nil
	}
	return missing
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
