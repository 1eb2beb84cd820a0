package records

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
)

func TestReadersThatDoNotFitTogetherTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, responseBytes = 50, 1 << 20
		pool := budget.New(256 << 20)

		var reading sync.WaitGroup
		for range readers {
			reading.Go(func() {
				reader := &turns{ctx: t.Context(), pool: pool}
				reader.await(responseBytes)
				defer reader.handOver()()

				account := pool.Open()
				defer account.Close()
				if err := account.Charge("records", responseExpansion*responseBytes); err != nil {
					t.Error(err)
				}

				<-time.After(turnTimeout / readers) // the query processes them
			})
		}
		reading.Wait()
	})
}

func TestStalledReadersLoseTheirTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.New(256 << 20)

		began := time.Now()
		for range 4 { // these take all turns, and end none
			stalled := &turns{ctx: t.Context(), pool: pool}
			stalled.await(4 << 20)
			stalled.await(4 << 20)
		}

		reader := &turns{ctx: t.Context(), pool: pool}
		for range 100 {
			reader.await(1 << 20)
			reader.handOver()()
		}

		if waited := time.Since(began); waited != budget.MaxTurn {
			t.Errorf("it has waited %v", waited)
		}
	})
}
