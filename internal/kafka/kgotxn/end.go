// Package kgotxn ends a transaction of franz-go's own producer, for tools and tests that need an ordinary client. Services write
// with package produce.
package kgotxn

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// End waits for the records of cl's transaction, and commits or aborts it. Nobody may produce during the call, and the
// caller has to check the result of each record.
//
// Use it instead of the library's method. The library sends the first records of a topic before it stores the topic's partitions.
// If it is asked to commit in between, it finds no partition, leaves the transaction uncommitted, and reports success.
func End(ctx context.Context, cl *kgo.Client, commit bool) error {
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	// Nothing is buffered now. This call only waits for the lock that the library holds until it has stored the partitions.
	if err := cl.AbortBufferedRecords(ctx); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}
