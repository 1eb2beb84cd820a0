package sasl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/outage"
)

// Each step is a login with a token of a new key, which the broker has to fetch. The wrong password is a forged token.
func TestTheFetchOfKeysKeepsTheContractForOutages(t *testing.T) {
	genuine, forger := newProvider(t), newProvider(t)

	start := func(t *testing.T, network *outage.Network) outage.Site {
		var latest atomic.Int64
		publish := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, genuine.keySet(fmt.Sprint(latest.Load())))
		})

		return outage.HTTPSite(t, network, publish, func(t *testing.T, login outage.Login) outage.Client {
			o := OAuth{URL: "http://" + login.Address, Refresh: time.Hour, Retry: time.Second, MostRetry: 10 * time.Second}
			k := &keyring{
				o:        o,
				log:      slog.New(slog.DiscardHandler),
				provider: Provider{Dial: network.Dial},
				wake:     make(chan struct{}, 1),
			}

			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			run := sync.OnceFunc(func() { running.Go(func() { k.run(t.Context()) }) })

			signer := genuine
			if login.WrongPassword {
				signer = forger
			}

			return outage.Client{Step: func(_ context.Context, n int) error {
				run()
				<-time.After(k.o.MostRetry + time.Millisecond)

				latest.Store(int64(n))
				claims := map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
				_, err := k.check(signer.sign(fmt.Sprint(n), claims), time.Now())
				return err
			}}
		})
	}

	isOutage := func(err error) bool { return errors.Is(err, ErrLater) }
	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}
