package iceberg

import (
	"strings"
	"testing"
)

func TestTheCheckSaysWhatAnExistingTableKeeps(t *testing.T) {
	for _, test := range []struct{ topics, types, want string }{
		{topics: topicName, types: "n:long,price:double"},
		{topics: topicName, types: "N:string", want: "column=n, type=long"},
		{topics: "refunds", want: "topic=" + topicName},
	} {
		inBubble(t, 1, "delete", func(f *fixture) {
			f.copyNumbers(1)

			f.config[keyTables], f.config[keyTypes], f.config["topics"] = tableName.String(), test.types, test.topics
			f.must(f.sink(f.memory).Check(f.Context(), f.env()))

			if got := strings.Join(f.warnings, "\n"); !strings.Contains(got, test.want) || test.want == "" && got != "" {
				f.Errorf("%+v: the warnings are %q", test, got)
			}
		})
	}
}
