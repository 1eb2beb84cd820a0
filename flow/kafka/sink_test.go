package kafka_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/flow"
)

// noise returns text that does not compress.
func noise(bytes int) func() string {
	source := rand.NewChaCha8([32]byte{})
	return func() string {
		text := make([]byte, bytes)
		_, _ = source.Read(text)
		return string(text)
	}
}

func (f *fixture) limitBatches(bytes int) {
	limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(bytes))}}
	_, err := f.admin.AlterTopicConfigs(f.Context(), limit, "in")
	f.must(err)
}

func (f *fixture) expectEnd(want int64) {
	f.Helper()
	ends, err := f.admin.ListEndOffsets(f.Context(), "in")
	f.must(err)
	if got := ends["in"][0].Offset; got != want {
		f.Errorf("the topic has %d records, want %d", got, want)
	}
}

func TestASinkWritesRecordsAsLargeAsItsTopicAllows(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.limitBatches(5_000_000)
		f.produce(3, noise(4_999_000))
		f.expectEnd(3)

		err := flow.Of(record{Value: noise(5_000_000)()}).To(f.Context(), f.sink("in"))
		if !errors.Is(err, kerr.MessageTooLarge) || !strings.Contains(err.Error(), "raise the topic's max.message.bytes") {
			f.Errorf("got %v", err)
		}
	})
}

func TestASinkFitsItsBatchesToASmallLimit(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.limitBatches(2000)
		f.produce(500, noise(500))
		f.expectEnd(500)
	})
}

func TestASinkGoesOnWhenTheBrokersHaveLostTrackOfIt(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		_, err := f.broker.Inject(klamm.Fault{API: "Produce", Error: "UNKNOWN_PRODUCER_ID", Times: 1})
		f.must(err)
		f.produce(10, small)
		f.expectEnd(10)
	})
}
