package machine

import (
	"bytes"
	"slices"
	"sort"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAValueIsPaddedOnlyIfItCouldNotBeDecoded(t *testing.T) {
	for name, of := range map[string]func(n int) wire.Message{
		"topics": func(n int) wire.Message {
			return &wire.ConsumerGroupRegularExpressionValue{Topics: slices.Repeat([]string{"t"}, n)}
		},
		"subtopologies": func(n int) wire.Message {
			return &wire.StreamsGroupTopologyValue{Subtopologies: make([]wire.StreamsGroupTopologyValueSubtopology, n)}
		},
		"a transaction's topics": func(n int) wire.Message {
			return &wire.TransactionLogValue{TransactionPartitions: make([]wire.TransactionLogValuePartitionsSchema, n)}
		},
	} {
		decode := func(b []byte) error {
			d := wire.NewDecoder(b)
			of(0).Decode(&d, 0)
			return d.Err()
		}

		const most = 20_000
		tooMany := sort.Search(most, func(n int) bool { return decode(of(n).Append(nil, 0)) != nil })

		for _, n := range []int{tooMany - 1, tooMany, most} {
			plain, value := of(n).Append(nil, 0), Value(of(n), 0)[versionBytes:]
			if err := decode(value); err != nil || !bytes.HasPrefix(value, plain) || len(value) > len(plain) != (n >= tooMany) {
				t.Errorf("%d %s: %d bytes became %d: %v", n, name, len(plain), len(value), err)
			}
		}
	}
}
