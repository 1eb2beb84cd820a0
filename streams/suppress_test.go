package streams_test

import (
	"testing"

	"github.com/klamm/klamm/streams"
)

func TestSuppress(t *testing.T) {
	suppressed := func(opts ...streams.Option) func(*streams.Builder) {
		return func(b *streams.Builder) { table(b, "in").Suppress(10*ms, opts...).ToStream().To("out") }
	}
	runScenarios(t, []scenario{
		{"the wait begins with the first update", suppressed(), []string{
			"in a=1@0", "in b=1@4", "in a=2@9", "in c=1@10 -> a=2@9", "in a=3@11", "in b=null@12",
			"in d=1@20 -> b=null@12 c=1@10", "in e=1@2 -> e=1@2", "finish -> a=3@11 d=1@20", "finish",
		}},
		{"a full buffer emits early", suppressed(streams.MaxKeys(2)), []string{
			"in b=1@1", "in a=1@2", "in b=2@3", "in c=1@4 -> b=2@3",
		}},
		{"watermarks end the wait without a record", func(b *streams.Builder) {
			from(b, "in", streams.Watermarks(0, 5*ms)).ToTable().Suppress(10 * ms).ToStream().To("out")
		}, []string{"in a=1@1", "in a=2@2", "8ms", "1ms -> a=2@2"}},
		{"a join sees the value before", func(b *streams.Builder) {
			streams.LeftJoinTable(from(b, "l"), table(b, "r").Suppress(10*ms), func(_, l string, r *string) string {
				if r == nil {
					return l
				}
				return l + *r
			}).To("out")
		}, []string{"r a=1@0", "l a=x@1 -> a=x@1", "r a=2@10", "r a=3@11", "r a=4@12", "l a=x@13 -> a=x2@13"}},
		{"regrouping subtracts what was emitted", func(b *streams.Builder) {
			byValue := streams.GroupTableBy(table(b, "in").Suppress(10*ms), func(key, value string) (string, string) {
				return value, key
			})
			byValue.Reduce(concat, func(all, key string) string { return all + "-" + key }).ToStream().To("out")
		}, []string{"in a=x@0", "in a=y@10 -> y=a@10", "in a=x@11", "in a=z@21 -> y=a-a@21 z=a@21"}},
	})
}
