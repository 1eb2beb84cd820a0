package streams_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

func TestAPrunedTableGetsItsValuesBackWhenItsConditionChanges(t *testing.T) {
	c := startCluster(t)
	cl, config := testclient.Connect(t, c.broker.Addr()), c.config()
	if _, err := cl.Admin.CreateTopic(t.Context(), 4, 1, nil, "table"); err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ rows, keep, want string }{
		{"a=x b=y c=x", "x", "a=x c=x"},
		{"a=y d=y", "x", "c=x"},
		{"", "y", "a=y b=y d=y"},
	} {
		var records []*kgo.Record
		for row := range strings.FieldsSeq(step.rows) {
			records = append(records, &kgo.Record{Topic: "table", Key: []byte(row[:1]), Value: []byte(row[2:]), Timestamp: at(1e12 + int64(2*i))})
		}
		for _, key := range "abcd" {
			records = append(records, &kgo.Record{Topic: "lines", Key: []byte{byte(key)}, Value: []byte("-"), Timestamp: at(1e12 + int64(2*i+1))})
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		var found []string
		b := streams.NewBuilder()
		pruned := table(b, "table", streams.Prune(step.keep, func(v string) bool { return v == step.keep }))
		streams.JoinTable(from(b, "lines"), pruned, func(key, _, value string) string {
			found = append(found, key+"="+value)
			return value
		})
		err := c.run(b, config)
		if slices.Sort(found); err != nil || strings.Join(slices.Compact(found), " ") != step.want {
			t.Errorf("step %d: got %v, %v; want %s", i, found, err, step.want)
		}
	}
}
