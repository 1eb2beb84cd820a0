package streams_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
)

var writersOfANewTopic = map[string]func(streams.Stream[string, string]){
	"named":  func(s streams.Stream[string, string]) { s.To("new") },
	"chosen": func(s streams.Stream[string, string]) { s.ToFunc(func(_, _ string) string { return "new" }) },
	"with a partitioner": func(s streams.Stream[string, string]) {
		s.To("new", streams.PartitionFunc(func(_, _ string, _ int32) int32 { return 0 }))
	},
}

func TestBrokersCreateAMissingOutput(t *testing.T) {
	for name, write := range writersOfANewTopic {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				builder := streams.NewBuilder()
				write(streams.From[string, string](builder, "in"))
				b.start(builder)
				b.expectCopyInNewTopic("a")
			})
		})
	}
}

func TestARequiredOutputIsNotCreated(t *testing.T) {
	for name, write := range writersOfANewTopic {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				builder := streams.NewBuilder()
				write(streams.From[string, string](builder, "in"))
				b.write("in", 0, "a")

				b.config.RequireOutputs = true
				expectError(b.T, b.runToEnd(builder), "klamm topic create new")
			})
		})
	}
}

func TestACreatedOutputThatIsDeletedIsReportedAndCreatedAgain(t *testing.T) {
	for name, write := range writersOfANewTopic {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				builder := streams.NewBuilder()
				write(streams.From[string, string](builder, "in"))
				b.start(builder)
				b.expectCopyInNewTopic("a")

				b.deleteTopic("new")
				b.expectCopyInNewTopic("b")
				if !strings.Contains(b.log.String(), "deleted") {
					b.Errorf("the deletion was not logged:\n%s", b.log)
				}
			})
		})
	}
}

func (b *bubble) expectCopyInNewTopic(value string) {
	b.Helper()
	b.write("in", 0, value)
	b.output = b.cluster.Client(b, kgo.ConsumeTopics("new"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	b.expect(value)
}
