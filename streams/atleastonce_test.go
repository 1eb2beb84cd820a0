package streams_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
)

// update writes a record that is given as "topic second key value", or without a value for a deletion. Then it lets
// the application come to rest.
func (b *bubble) update(record string) {
	words := strings.Fields(record)
	r := &kgo.Record{Topic: words[0], Timestamp: second(int(words[1][0] - '0')), Key: []byte(words[2])}
	if len(words) > 3 {
		r.Value = []byte(words[3])
	}

	b.must(b.cluster.Client(b).ProduceSync(b.Context(), r).FirstErr())
	time.Sleep(10*time.Second + 7*time.Millisecond) // not on a tick, so that the next record is committed at once
}

// setMaxAge makes a topic refuse records that are older.
func (b *bubble) setMaxAge(topic string, age time.Duration) {
	limit := kadm.AlterConfig{Name: "message.timestamp.before.max.ms", Value: new(fmt.Sprint(age.Milliseconds()))}
	altered, err := b.admin.AlterTopicConfigs(b.Context(), []kadm.AlterConfig{limit}, topic)
	b.must(err)
	b.must(altered[0].Err)
}

func TestAtLeastOnceLeavesNoRowBehindAfterAFailedWrite(t *testing.T) {
	type table = streams.Table[string, string]
	isOpen := func(_, value string) bool { return value == "open" }
	rightValue := func(_, _, right string) string { return right }

	filter := func(l, _ table) table { return l.Filter(isOpen) }
	join := func(l, r table) table { return streams.JoinTables(l, r, rightValue) }
	joinByValue := func(l, r table) table {
		return streams.JoinForeignKey(l, r, func(_, value string) (string, bool) { return value, true }, rightValue,
			streams.As("joined"))
	}

	// The first record is committed, the second one fails, and the third arrives before the restart.
	for name, c := range map[string]struct {
		result   func(left, right table) table
		refusing string
		records  [3]string
	}{
		"the output is behind": {filter, "out", [3]string{"left 1 k open", "left 2 k closed", "left 3 x y"}},
		"a later store is behind": {
			func(l, r table) table { return join(filter(l, r).Materialize(streams.As("open")), r) },
			"app-open-changelog", [3]string{"left 1 k open", "left 2 k closed", "right 3 k y"},
		},
		"a join repeats in another order": {
			join, "app-left-changelog", [3]string{"right 1 k open", "left 3 k k", "right 2 k"},
		},
		"a filtered join repeats in another order": {
			func(l, r table) table { return join(l, r).Filter(isOpen) },
			"app-left-changelog", [3]string{"right 1 k open", "left 3 k k", "right 2 k closed"},
		},
		"a subscription repeats in another order": {
			joinByValue,
			"app-joined-subscription-store-changelog", [3]string{"right 1 k open", "left 3 k k", "right 2 k"},
		},
		"a response is overtaken when it repeats": {
			func(l, r table) table { return joinByValue(l, r).Filter(isOpen) },
			"app-joined-changelog", [3]string{"right 1 k open", "left 3 k k", "left 2 k other"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.cluster.CreateTopic(b, "left", 1, 1)
				b.cluster.CreateTopic(b, "right", 1, 1)
				b.config.AtLeastOnce = true
				b.config.CommitInterval = time.Millisecond
				b.config.Registerer = nil
				start := func() {
					builder := streams.NewBuilder()
					left := streams.FromTable[string, string](builder, "left", streams.As("left"))
					var right table
					if strings.Contains(fmt.Sprint(c.records), "right") { // an idle task would take the commit's turn
						right = streams.FromTable[string, string](builder, "right", streams.As("right"))
					}
					c.result(left, right).ToStream().To("out")
					b.start(builder)
				}

				start()
				b.update(c.records[0])
				b.setMaxAge(c.refusing, 0)
				b.update(c.records[1])
				if len(b.ended) == 0 {
					b.Fatal("no write has failed")
				}

				b.setMaxAge(c.refusing, math.MaxInt64)
				b.update(c.records[2])
				start()
				time.Sleep(20 * time.Second)

				if row := b.lastOutput(); row != nil || len(b.ended) > 0 {
					b.Errorf("the result has %q\n%s", row, b.log)
				}
			})
		})
	}
}

// lastOutput returns the value of the last record in the output, or nil.
func (b *bubble) lastOutput() (value []byte) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Second)
	defer cancel()

	for ctx.Err() == nil {
		b.output.PollFetches(ctx).EachRecord(func(r *kgo.Record) { value = r.Value })
	}
	return value
}
