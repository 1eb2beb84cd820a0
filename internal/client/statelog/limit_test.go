package statelog_test

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
)

// sizes is a state with the size of each key's value.
type sizes map[string]int

func (s sizes) Apply(key, value []byte) error {
	s[string(key)] = len(value)
	return nil
}

func (s sizes) Reset() { clear(s) }

func TestARecordIsEitherRefusedOrReadBack(t *testing.T) {
	const limit, batchOverhead = 16 << 20, 200 // no service has a higher limit

	broker, err := klamm.Start(t.Context(), klamm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Close() })

	config, err := client.NewConfig(map[string]string{"bootstrap.servers": broker.Addr()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	state := sizes{}
	log := statelog.New(statelog.Options{
		Client:            config,
		Topic:             "state",
		ReplicationFactor: 1,
		MaxRecordBytes:    limit,
		Logger:            slog.New(slog.DiscardHandler),
	}, state)

	var running sync.WaitGroup
	running.Go(func() { log.Run(t.Context()) })
	t.Cleanup(running.Wait)

	write := func(key string, size int) error {
		r := statelog.Record{Key: []byte(key), Value: make([]byte, size)}
		_, _ = rand.NewChaCha8([32]byte{}).Read(r.Value)
		return log.Update(t.Context(), func() ([]statelog.Record, error) { return []statelog.Record{r}, nil })
	}
	if err := write("above", limit+1); !errors.Is(err, statelog.ErrTooLarge) {
		t.Errorf("above the limit: %v", err)
	}
	if err := write("below", limit-batchOverhead); err != nil {
		t.Errorf("below the limit: %v", err)
	}

	log.View(func() {
		if len(state) != 1 || state["below"] != limit-batchOverhead {
			t.Errorf("the state is %v", state)
		}
	})
}
