package task

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/process/budget"
)

func TestSinksTakeTurnsWithLargeBatchesAndReportAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, share := budget.New(600_000), func() int64 { return 1000 }
		stuck, other := newFetchLimit(t.Context(), pool, share), newFetchLimit(t.Context(), pool, share)
		read := func(l *fetchLimit, bytes int) error {
			_, err := l.Decompress(s2.EncodeSnappy(nil, make([]byte, bytes)), kgo.CodecSnappy)
			return err
		}

		if err := errors.Join(read(stuck, 90_000), read(other, 1000), other.large.check()); err != nil {
			t.Fatal(err)
		}

		stuck.large.polled(1)()
		for range maxMissedTurns + 1 {
			if err := read(other, 90_000); !errors.Is(err, errPostponed) {
				t.Fatalf("beside another large batch: %v", err)
			}
		}
		if !connect.IsRetriable(other.large.check()) {
			t.Fatal("the stall is silent")
		}

		stuck.large.polled(0)()
		if err := errors.Join(read(other, 90_000), other.large.check()); err != nil {
			t.Fatal(err)
		}

		other.close()
		if pool.Used() != 0 {
			t.Errorf("%d bytes stay charged", pool.Used())
		}
	})
}
