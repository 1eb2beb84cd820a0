package streams_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

// stopAndAccept expects the same stop from two runs, and accepts its loss.
func (b *bubble) stopAndAccept(build func() *streams.Builder, cause string) {
	b.Helper()

	var err error
	for range 2 {
		if err = b.runToEnd(build()); err == nil || !strings.Contains(err.Error(), cause) {
			b.Fatalf("got %v, want a stop because of %q", err, cause)
		}
	}
	testclient.AcceptLoss(b, b.cluster.Client(b), err.Error())
}

// trimInput deletes all records of the input.
func (b *bubble) trimInput() {
	ends, err := b.admin.ListEndOffsets(b.Context(), "in")
	b.must(err)

	deleted, err := b.admin.DeleteRecords(b.Context(), ends.Offsets())
	b.must(errors.Join(err, deleted.Error()))
}

func TestOneAcceptanceCoversTheDeletedRecordsOfAllPartitions(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))

		for round := range 2 {
			b.write("in", 0, "a", "a")
			b.write("in", 1, "b")
			b.trimInput()
			b.stopAndAccept(counting, "were deleted before they were read")
			if stops := testclient.Stops(b, b.cluster.Client(b)); len(stops) > 0 {
				b.Errorf("the loss has other stops: %v", stops)
			}

			// Retention goes on until the application starts again.
			b.write("in", 0, "a")
			b.trimInput()

			b.write("in", 0, "a")
			b.must(b.runToEnd(counting()))
			b.expect(fmt.Sprint("a", round+2))
		}

		if stops := testclient.Stops(b, b.cluster.Client(b)); len(stops) > 0 {
			b.Errorf("stops are left: %v", stops)
		}
	})
}

func TestASettingSkipsDeletedRecords(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.config.SkipDeletedRecords = true
		b.must(b.runToEnd(counting()))

		b.write("in", 0, "a")
		b.trimInput()
		b.write("in", 0, "a")

		b.start(counting())
		b.expect("a1")
		b.expectEvent("streams_offset_reset", "offset_resets_total")
	})
}

func TestStateThatDoesNotFitItsOffsetsStopsUntilItIsAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		harm        func(b *bubble, older kadm.Offsets)
		cause, next string
	}{
		"deleted offsets": {
			harm: func(b *bubble, _ kadm.Offsets) {
				_, err := b.admin.DeleteGroup(b.Context(), "app")
				b.must(err)
			},
			cause: "has expired, was reset",
			next:  "a5",
		},
		"older offsets": {
			harm:  func(b *bubble, older kadm.Offsets) { b.must(b.admin.CommitAllOffsets(b.Context(), "app", older)) },
			cause: "from after the task's last commit",
			next:  "a4",
		},
		"an offset beyond the end": {
			harm: func(b *bubble, _ kadm.Offsets) {
				now, err := b.admin.FetchOffsets(b.Context(), "app")
				b.must(err)

				offsets := now.Offsets()
				beyond := offsets["in"][0]
				beyond.At = 100
				offsets["in"][0] = beyond
				b.must(b.admin.CommitAllOffsets(b.Context(), "app", offsets))
			},
			cause: "ends before the committed offset",
			next:  "a5",
		},
		"a deleted changelog": {
			harm:  func(b *bubble, _ kadm.Offsets) { b.deleteTopic(changelog) },
			cause: "klamm topic restore " + changelog,
			next:  "a1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				round := func() {
					b.write("in", 0, "a")
					b.write("in", 1, "b")
					b.must(b.runToEnd(counting()))
				}

				round()
				older, err := b.admin.FetchOffsets(b.Context(), "app")
				b.must(err)
				round()
				b.expect("a2", "b2")
				clear(b.got)

				c.harm(b, older.Offsets())
				b.stopAndAccept(counting, c.cause)

				b.write("in", 0, "a")
				b.must(b.runToEnd(counting()))
				b.expect(c.next)
			})
		})
	}
}

func TestADeletedOutputStopsUntilItsLossIsAccepted(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.write("in", 1, "b")
		b.must(b.runToEnd(counting()))

		b.deleteTopic("out")
		b.cluster.CreateTopic(b, "out", 1, 1)
		b.output = b.cluster.Client(b, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		b.stopAndAccept(counting, "topic out: it was deleted or replaced")

		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		b.expect("a2")
	})
}

func TestAJoinOfTopicsWithDifferentPartitionersStops(t *testing.T) {
	joining := func() *streams.Builder {
		builder := streams.NewBuilder()
		streams.JoinTable(from(builder, "in"), table(builder, "users"), inner).To("out")
		return builder
	}

	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "users", 2, 1)
		for topic, partitioner := range map[string]streams.Partitioner{"users": streams.CRC32, "in": streams.Murmur2} {
			var keys [2][]string
			for i := range 60 {
				key := fmt.Sprint("user", i)
				partition := partitioner([]byte(key), 2)
				keys[partition] = append(keys[partition], key)
			}

			b.write(topic, 0, keys[0]...)
			b.write(topic, 1, keys[1]...)
		}

		b.stopAndAccept(joining, "topics in and users: they are joined")
		b.must(b.runToEnd(joining()))
	})
}

func TestANewStoreStopsUntilItMayStartEmpty(t *testing.T) {
	inBubble(t, func(b *bubble) {
		copying := streams.NewBuilder()
		from(copying, "in").To("out")
		b.write("in", 0, "a")
		b.must(b.runToEnd(copying))

		b.stopAndAccept(counting, "store counts: it is new")
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		b.expect("a1")
	})
}

func TestAnAcceptanceSkipsOnlyItsBadRecord(t *testing.T) {
	picky := func() *streams.Builder {
		builder := streams.NewBuilder()
		from(builder, "in").Peek(func(_, value string) {
			if value == "secret" {
				panic("cannot use " + value)
			}
		}).To("out")
		return builder
	}

	inBubble(t, func(b *bubble) {
		b.write("in", 0, "x", "secret", "y", "secret", "z")

		err := b.runToEnd(picky())
		if _, ok := errors.AsType[*streams.RecordError](err); !ok {
			b.Errorf("got %v", err)
		}
		if stored := fmt.Sprint(testclient.Stops(b, b.cluster.Client(b))); strings.Contains(stored, "secret") {
			b.Errorf("the stop quotes the record: %s", stored)
		}

		b.stopAndAccept(picky, "offset 1: panic")
		b.stopAndAccept(picky, "offset 3: panic")
		b.must(b.runToEnd(picky()))
		b.expect("x", "y", "z")
	})
}

func TestAStopGoesWithItsCause(t *testing.T) {
	inBubble(t, func(b *bubble) {
		failing := streams.NewBuilder()
		from(failing, "in").Peek(func(string, string) { panic("a bug") }).To("out")
		b.write("in", 0, "a")

		cl := b.cluster.Client(b)
		if b.runToEnd(failing) == nil || len(testclient.Stops(b, cl)) != 1 {
			b.Fatal("it has not stopped")
		}

		b.startCopying()
		b.expect("a")
		b.cluster.Until(b, "the stop is gone", func(context.Context) bool { return len(testclient.Stops(b, cl)) == 0 })
	})
}

func TestTheOffsetsOfAnApplicationOutlastThoseOfAPlainGroup(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var seen []string
		printing := func() *streams.Builder {
			builder := streams.NewBuilder()
			from(builder, "in").Peek(func(_, value string) { seen = append(seen, value) })
			return builder
		}
		b.write("in", 0, "a")
		b.must(b.runToEnd(printing()))

		var offsets kadm.Offsets
		offsets.AddOffset("in", 0, 1, -1)
		for _, group := range []string{"plain", "connect-sink", "_klamm-sql-default_query_Q", "team._klamm-sql-default_query_Q"} {
			b.must(b.admin.CommitAllOffsets(b.Context(), group, offsets))
		}

		time.Sleep(3 * time.Minute) // on the bubble's virtual clock
		groups, err := b.admin.ListGroups(b.Context())
		b.must(err)
		if got := fmt.Sprint(groups.Groups()); got != "[_klamm-sql-default_query_Q app connect-sink team._klamm-sql-default_query_Q]" {
			b.Errorf("the groups are %s", got)
		}

		b.must(b.runToEnd(printing()))
		if len(seen) != 1 {
			b.Errorf("it has seen %v", seen)
		}
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000")
}
