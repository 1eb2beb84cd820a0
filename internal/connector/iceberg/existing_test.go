package iceberg

import (
	"strings"
	"testing"
)

func TestTheCheckSaysWhatAnExistingTableKeeps(t *testing.T) {
	for _, test := range []struct{ topics, types, want string }{
		{topics: topicName, types: "n:long,price:double"},
		{topics: topicName, types: "N:string", want: "column=n, type=long"},
		{topics: "refunds," + topicName},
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

func TestATableOfAnotherTopicIsNotContinued(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)

		f.config[keyTables], f.config["topics"] = tableName.String(), "refunds"
		f.wantError(f.sink(f.memory).Check(f.Context(), f.env()), "with the rows of topic orders")
	})
}

func TestADeclaredTypeStartsANewColumnForAValueThatDoesNotFit(t *testing.T) {
	inBubble(t, 1, "compact", func(f *fixture) {
		f.produce(0, "a", number(10))
		f.must(f.run())
		f.produce(0, "b", map[string]any{"n": 10.99})
		f.wantError(f.run(), "starts a new column")

		f.config[keyTypes] = "n:double"
		f.must(f.run())
		f.wantRows("_key=a n_old=10", "_key=b n=10.99")

		f.produce(0, "c", map[string]any{"n": map[string]any{"x": true}})
		f.wantError(f.run(), "starts a new column")

		clear(f.files)
		f.config[keyTypes] = "n:string,_key:long"
		f.must(f.run())
		f.wantRows("_key=a n_old=10", "_key=b n_old2=10.99", `_key=c n={"x":true}`)

		f.produce(0, int64(1), number(1))
		f.wantError(f.run(), `field "_key"`)
	})
}
