package aws

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCredentialsServeUntilTheyExpireWhileOneCallerRefreshes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache
		for _, step := range []struct {
			after           time.Duration
			hangs           bool
			lookups, served int32
		}{
			{0, false, 1, 10},
			{40 * time.Minute, true, 1, 10},
			{time.Second, true, 0, 10},
			{20 * time.Minute, true, 1, 0},
			{time.Second, false, 1, 10},
		} {
			time.Sleep(step.after)
			var lookups, served atomic.Int32
			lookUp := func(ctx context.Context) (Credentials, error) {
				lookups.Add(1)
				time.Sleep(time.Second)
				if step.hangs {
					<-ctx.Done()
				}
				return Credentials{AccessKeyID: "a", SecretAccessKey: "b", Expiration: time.Now().Add(time.Hour)}, ctx.Err()
			}

			var wg sync.WaitGroup
			for range 10 {
				wg.Go(func() {
					if found, err := c.get(t.Context(), lookUp); err == nil && found.AccessKeyID == "a" {
						served.Add(1)
					}
				})
			}
			wg.Wait()

			if lookups.Load() != step.lookups || served.Load() != step.served {
				t.Errorf("%+v: %d lookups served %d callers", step, lookups.Load(), served.Load())
			}
		}
	})
}
