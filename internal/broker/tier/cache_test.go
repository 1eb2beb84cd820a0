package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
)

func TestManyReadersOfASmallCacheLoadEachChunkOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, chunks, chunkBytes, limit = 20, 5, 1000, 3000
		running := newTasks()
		defer running.stop()
		c := newCache(limit, running)

		loads, done := make(chan itemKey, 10*readers*chunks), make(chan error)
		chunk := func(reader, n int) request {
			key := itemKey{object: string(rune('a' + reader)), position: int64(n)}
			return request{key: key, bytes: chunkBytes, load: func(_ context.Context, into []byte) (any, int64, error) {
				loads <- key
				time.Sleep(50 * time.Millisecond)
				into[0] = byte(reader)
				return into, 0, nil
			}}
		}

		// A reader comes back to each chunk several times, as a consumer with small fetches does.
		read := func(reader int) error {
			w := replica.NewWaiter()
			for i := range chunks * 4 {
				it, err := await(t.Context(), w, func() (*item, error) { return c.get(chunk(reader, i/4), w) })
				if err != nil {
					return err
				}
				if it.value.([]byte)[0] != byte(reader) || c.bytes() > limit {
					return errors.New("the cache is too large, or has another reader's bytes")
				}
				if i%4 == 3 {
					it.finish()
				}
				it.Release()
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		}
		for reader := range readers {
			go func() { done <- read(reader) }()
		}
		for range readers {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}

		if len(loads) != readers*chunks {
			t.Errorf("%d chunks took %d loads", readers*chunks, len(loads))
		}
		if c.expire(time.Now().Add(cacheLinger)) || c.bytes() != 0 || c.unread != 0 {
			t.Errorf("an unused cache keeps %d bytes, %d of them unread", c.bytes(), c.unread)
		}
	})
}

func TestASlowReaderCannotKeepTheOnlyChunkOfACache(t *testing.T) {
	// If the store takes longer than the protection lasts, a chunk must still stay until its reader has had it.
	for _, latency := range []time.Duration{50 * time.Millisecond, 2 * protection} {
		synctest.Test(t, func(t *testing.T) {
			running := newTasks()
			defer running.stop()
			c := newCache(1, running)

			// Neither reader ever reaches the end of its chunk.
			reads := map[string]int{}
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
				c.expire(time.Now())
				for _, object := range []string{"first", "second"} {
					r := request{key: itemKey{object: object}, bytes: 1000}
					r.load = func(context.Context, []byte) (any, int64, error) {
						time.Sleep(latency)
						return nil, 0, nil
					}

					if it, err := c.get(r, replica.NewWaiter()); err == nil {
						reads[object]++
						it.Release()
					}
				}
			}

			if reads["first"] < 10 || reads["second"] < 10 {
				t.Errorf("with a latency of %s, the readers were served %v times", latency, reads)
			}
		})
	}
}

func TestThePacerKeepsToItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		began := time.Now()
		for range 11 {
			if err := p.wait(t.Context(), 500, 1000); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("the eleventh transfer of half a second began after %s", took)
		}
	})
}

func TestADiskLastsAsLongAsItsRoomAtTheRecentRate(t *testing.T) {
	var d disk
	now := time.Now()
	for minute, room := range []int64{9000, 9000, 9000, 9000, 8000, 7000, 6000, 5000, 4000} {
		d.add(sample{now.Add(time.Duration(minute) * time.Minute), room})
		if minute == 3 && d.fullInMs() != -1 {
			t.Errorf("a disk that does not fill is full in %d ms", d.fullInMs())
		}
	}
	if got := d.fullInMs(); got != (4 * time.Minute).Milliseconds() {
		t.Errorf("4000 bytes at 1000 a minute last for %d ms", got)
	}
}
