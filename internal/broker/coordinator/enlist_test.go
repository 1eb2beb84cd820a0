package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestTheNextTransactionBeginsTheMomentThatTheLastHasItsMarkers(t *testing.T) {
	for markersTake, want := range map[time.Duration]code.Error{337 * time.Millisecond: code.None, time.Minute: code.ConcurrentTransactions} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.topic, c.reg = TransactionsTopic, prometheus.NewRegistry()
			cfg := c.config()
			cfg.Send = func(ctx context.Context, _ int32, q wire.Message) (wire.Message, error) {
				backoff.Sleep(ctx, markersTake)
				return new(Router).WriteMarkers(ctx, q.(*wire.WriteTxnMarkersRequest), code.UnsupportedForMessageFormat), nil // it counts as written
			}
			x := NewTransactions(txn.Options{MaxTimeout: time.Hour, Expiration: time.Hour}, cfg)
			c.observe = x.Observe
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- x.Run(ctx) }()
			defer func() { cancel(); <-done }()
			c.elect(self, 1)
			synctest.Wait()

			id := "x"
			init := &wire.InitProducerIdRequest{TransactionalId: &id, TransactionTimeoutMs: 600_000, ProducerId: -1, ProducerEpoch: -1}
			if _, err := x.Call(ctx, id, txn.Init(init, 9)); err != nil {
				t.Fatal(err)
			}
			p, parts := txn.Producer{TransactionalID: id, ID: 9}, []txn.Partition{{Topic: TransactionsTopic}}
			if got := x.Add(ctx, p, txn.Classic, parts)[0]; got != code.None {
				t.Fatal(got)
			}
			if _, err := x.Call(ctx, id, txn.End(&wire.EndTxnRequest{TransactionalId: id, ProducerId: 9, Committed: true}, txn.Classic, -1)); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			got := x.Add(ctx, p, txn.Classic, parts)[0]
			if waited := time.Since(began); got != want || waited != min(markersTake, markerWait) {
				t.Errorf("markers take %s, and the next transaction gets %v after %s", markersTake, got, waited)
			}
		})
	}
}
