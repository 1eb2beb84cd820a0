package node

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/quota"
)

// TestQuotasOfHostsHoldUpNothing gives a host a quota while no name can be looked up.
func TestQuotasOfHostsHoldUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var applied atomic.Pointer[quota.Quotas]
		l := newQuotas(slog.New(slog.DiscardHandler), func(q *quota.Quotas) { applied.Store(q) })
		var up atomic.Bool
		l.lookup = func(ctx context.Context, host string) ([]string, error) {
			if up.Load() && host == "db.example" {
				return []string{"10.0.0.7"}, nil
			}
			<-ctx.Done()
			return nil, errors.New("no answer")
		}
		done := make(chan error)
		go func() { done <- l.run(ctx) }()

		image := metadata.New("c")
		set := func(host string, value float64) {
			record := &wire.ClientQuotaRecord{Entity: []wire.ClientQuotaRecordEntityData{{EntityType: quota.IP, EntityName: &host}}, KeyField: quota.Connections.String(), Value: value}
			at, _ := image.Offset()
			next, delta, err := image.Apply([]metadata.Record{record}, at+1, 1)
			if err != nil {
				t.Fatal(err)
			}
			image = next
			l.Observe(delta, image)
		}
		limit := func(ip string) float64 {
			var u quota.Usage
			u.Set(applied.Load()[quota.Connections], quota.Window{Samples: 2, Size: time.Second})
			if a := u.Of(quota.Client{User: ip}, time.Now()); a != nil {
				return u.Most(a)
			}
			return 0
		}
		began := time.Now()
		set("db.example", 5)
		set("10.0.0.1", 6)
		if d := time.Since(began); d != 0 || limit("10.0.0.1") != 6 {
			t.Fatalf("the quota of an address is %v after %v", limit("10.0.0.1"), d)
		}
		time.Sleep(time.Minute)
		up.Store(true)
		set("10.0.0.1", 7)
		synctest.Wait()
		if limit("10.0.0.7") != 5 || limit("10.0.0.1") != 7 {
			t.Fatalf("%v and %v", limit("10.0.0.7"), limit("10.0.0.1"))
		}
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}
