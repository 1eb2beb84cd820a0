//go:build synctests

package sim

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/testing/skew"
)

// Under other faults, a transaction may be aborted for many reasons. Here only the clocks jump, so none has an excuse.
func TestAJumpOfTheClocksMovesTimestampsButNoTimeout(t *testing.T) {
	for _, jump := range []time.Duration{maxClockError, -maxClockError} {
		synctest.Test(t, func(t *testing.T) {
			for _, problem := range transactAcross(1, jump, (*skew.Clock).Now) {
				t.Errorf("after a jump of %s: %s", jump, problem)
			}
		})
	}
}

func TestClockMutantsAreCaught(t *testing.T) {
	withoutMonotonic := func(c *skew.Clock) time.Time { return c.Now().Round(0) }
	ignored := func(*skew.Clock) time.Time { return time.Now() }
	for name, m := range map[string]struct {
		jump    time.Duration
		now     func(*skew.Clock) time.Time
		anomaly string
	}{
		"timeouts follow a clock that jumps forward": {maxClockError, withoutMonotonic, "early-abort"},
		"timeouts follow a clock that jumps back":    {-maxClockError, withoutMonotonic, "open-transaction"},
		"a node does not read its clock":             {time.Minute, ignored, "wrong-time"},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{m.anomaly}, func(seed uint64) []string { return transactAcross(seed, m.jump, m.now) })
		})
	}
}

// transactAcross lets the clocks of a healthy cluster jump while two transactions are open. One is abandoned and must time
// out; the other must be committed. It returns what went wrong.
func transactAcross(seed uint64, jump time.Duration, now func(*skew.Clock) time.Time) []string {
	r := newRun(seed, true)
	r.skewClocks()
	r.c.setClocks(0)
	r.c.now = now
	defer r.c.Net.Wait()
	defer r.c.Close()
	defer r.load.closeClients()

	for _, m := range r.c.Machines[:3] {
		m.revive()
	}
	if err := r.create(paid, 1, "message.timestamp.type=LogAppendTime"); err != nil {
		return []string{"no topic: " + err.Error()}
	}

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	abandoned, err := r.openTransaction(ctx, "abandoned", txnTimeout)
	if err != nil {
		return []string{err.Error()}
	}
	healthy, err := r.openTransaction(ctx, "healthy", patience)
	if err != nil {
		return []string{err.Error()}
	}

	r.c.setClocks(jump)
	time.Sleep(2 * txnTimeout)

	described, err := kadm.NewClient(abandoned).DescribeTransactions(ctx, "abandoned")
	if state := described["abandoned"].State; state != "CompleteAbort" {
		r.problem("open-transaction: after twice its timeout, a transaction is in the state %q (%v)", state, err)
	}

	before := time.Now().Add(jump).Truncate(time.Millisecond)
	record, err := healthy.ProduceSync(ctx, &kgo.Record{Topic: paid}).First()
	if err == nil {
		r.checkAppendTime(ctx, record.Offset, before, time.Now().Add(jump))
		err = kgotxn.End(ctx, healthy, true)
	}
	if err != nil {
		r.problem("early-abort: a transaction fails long before its timeout: %v", err)
	}
	return r.problems
}

// checkAppendTime checks that the leader has given a record a time within bounds.
func (r *run) checkAppendTime(ctx context.Context, offset int64, earliest, latest time.Time) {
	from := map[string]map[int32]kgo.Offset{paid: {0: kgo.NewOffset().At(offset)}}
	fetches := r.load.client("reader", kgo.ConsumePartitions(from)).PollRecords(ctx, 1)
	if fetches.NumRecords() == 0 {
		r.problem("offset %d cannot be read: %v", offset, fetches.Err())
		return
	}

	if got := fetches.Records()[0].Timestamp; got.Before(earliest) || got.After(latest) {
		r.problem("wrong-time: a record that was written between %s and %s has the time %s", earliest, latest, got)
	}
}

// openTransaction returns a client whose transaction has one record.
func (r *run) openTransaction(ctx context.Context, id string, timeout time.Duration) (*kgo.Client, error) {
	cl := r.load.client(id, kgo.TransactionalID(id), kgo.TransactionTimeout(timeout), kgo.SeedBrokers(r.c.Servers()[:3]...))
	err := cl.BeginTransaction()
	if err == nil {
		err = cl.ProduceSync(ctx, &kgo.Record{Topic: paid}).FirstErr()
	}
	if err != nil {
		return nil, fmt.Errorf("no transaction for %s: %w", id, err)
	}
	return cl, nil
}
