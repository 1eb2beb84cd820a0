package budget

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkThatDoesNotFitTogetherIsAllServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(256 << 20)

		var working sync.WaitGroup
		for i := range int64(300) {
			working.Go(func() {
				account := pool.Open()
				defer account.Close()

				granted, err := account.AwaitStart(t.Context(), "a response", 1<<20, 32<<20)
				if need := (i % 60) << 20; err == nil && need > granted {
					account.Release(granted)
					err = account.Await(t.Context(), "its records", need)
				}
				if err != nil {
					t.Error(err)
				}

				<-time.After(time.Second) // the last ones wait far longer than StallTimeout
			})
		}
		working.Wait()

		if pool.Used() != 0 || pool.Refusals() != 0 || pool.Contended() {
			t.Errorf("%d bytes are charged, after %d refusals", pool.Used(), pool.Refusals())
		}
	})
}

func TestWorkThatWaitsForEachOtherIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(256 << 20)
		began := time.Now()

		var working sync.WaitGroup
		for range 2 {
			account := pool.Open()
			if err := account.Charge("rows", 100<<20); err != nil {
				t.Fatal(err)
			}

			working.Go(func() {
				defer account.Close()
				<-time.After(time.Second)
				if err := account.Await(t.Context(), "records", 100<<20); err != nil && !IsTemporary(err) {
					t.Error(err)
				}
			})
		}
		working.Wait()

		if waited := time.Since(began); waited != time.Second+StallTimeout || pool.Refusals() == 0 {
			t.Errorf("%d refusals after %v", pool.Refusals(), waited)
		}
	})
}

func TestALoneReaderIsQuickBesideWorkThatKeepsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(256 << 20)
		if err := pool.Open().Charge("cursors", 215<<20); err != nil {
			t.Fatal(err)
		}

		began := time.Now()
		granted, err := pool.Open().AwaitStart(t.Context(), "a response", 1<<20, 32<<20)
		if waited := time.Since(began); err != nil || granted == 0 || waited > 5*retryInterval {
			t.Errorf("got %d extra bytes after %v: %v", granted, waited, err)
		}
	})
}
