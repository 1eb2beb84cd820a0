package dedup

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func headersOf(pairs string) record.Headers {
	var list []record.Header
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		list = append(list, record.Header{Key: []byte(key), Value: []byte(value)})
	}
	return record.AppendHeaders(nil, list...)
}

func TestARecordHasOneIDUnlessItIsExempt(t *testing.T) {
	for _, c := range []struct{ headers, id, problem string }{
		{headers: ""},
		{headers: "x-message-ids=a"},
		{headers: "a=b x-message-id=7", id: "7"},
		{headers: "X-Message-ID=7", id: "7"},
		{headers: "x-message-id=7 x-message-id=7", id: "7"},
		{headers: "x-message-id=7 klamm-origin-t=t:0:1:2"},
		{headers: "x-message-id= klamm-origin-t=t:0:1:2"},
		{headers: "x-message-id=7 klamm-origin-other=other:0:1:2", id: "7"},
		{headers: "x-message-id=", problem: "is empty"},
		{headers: "x-message-id=7 x-message-id=8", problem: `"7" and "8"`},
	} {
		id, err := ID(headersOf(c.headers), "klamm-origin-t")
		if string(id) != c.id || (err != nil) != (c.problem != "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: got %q and %v, want %q and %q", c.headers, id, err, c.id, c.problem)
		}
	}
}

func FuzzID(f *testing.F) {
	mutate.Add(f, 500, []byte(headersOf("a=b x-message-id=7 x-message-id=7")))
	f.Fuzz(func(t *testing.T, headers []byte) {
		if id, err := ID(headers, "klamm-origin-t"); id != nil && (len(id) == 0 || err != nil) {
			t.Errorf("got %q and %v", id, err)
		}
	})
}

func TestAnIDBelongsWhereJavaPutsThatKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	java := kgo.StickyKeyPartitioner(nil).ForTopic("t")

	for range 2000 {
		id := make([]byte, 1+random.IntN(40))
		for i := range id {
			id[i] = byte(random.Uint32())
		}

		partitions := 1 + random.IntN(1000)
		if got, want := Partition(id, partitions), java.Partition(&kgo.Record{Key: id}, partitions); got != want {
			t.Fatalf("id %x goes to partition %d of %d, want %d", id, got, partitions, want)
		}
	}
}
