package kafka_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

func TestARecreatedTopicIsReportedAndNotRead(t *testing.T) {
	withBothReaders(t, func(w *world) {
		w.writeAll("old")
		w.expectAll("old")

		_, err := w.admin.DeleteTopic(w.Context(), topicName)
		w.must(err)
		w.until("the deletion is reported", func() bool {
			return slices.ContainsFunc(w.reported(), func(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) })
		})

		w.createTopic()
		w.writeAll("new", "newer") // longer than the old one, so that the offsets look right
		for p := range int32(partitions) {
			if err := w.awaitEnd(p); !errors.Is(err, fetch.ErrRecreated) || len(w.values[p]) != 1 {
				w.Errorf("partition %d has %q, and ends with %v", p, w.values[p], err)
			}
		}
	})
}

func TestAddedPartitionsAreReported(t *testing.T) {
	withBothReaders(t, func(w *world) {
		w.writeAll("a")
		w.expectAll("a")

		added, err := w.admin.CreatePartitions(w.Context(), 2, topicName)
		w.must(err)
		w.must(added.Error())

		w.until("a partition ends", func() bool { return errors.Join(w.ended[:]...) != nil })
		err = errors.Join(w.ended[:]...)
		if grown := as[*fetch.GrownError](err); grown == nil || *grown != (fetch.GrownError{From: 3, To: 5}) {
			w.Errorf("got %v", err)
		}
	})
}

func TestTrimmedRecordsAreReportedAndNotSkipped(t *testing.T) {
	withBothReaders(t, func(w *world) {
		w.writeAll("a")
		w.expectAll("a")

		w.unseen(func() {
			w.writeAll("b", "c", "d")

			var starts kadm.Offsets
			starts.AddOffset(topicName, 0, 1, -1) // only what was read
			starts.AddOffset(topicName, 2, 3, -1)
			deleted, err := w.admin.DeleteRecords(w.Context(), starts)
			w.must(err)
			w.must(deleted.Error())
		})

		err := w.awaitEnd(2)
		if trimmed := as[*fetch.TrimmedError](err); trimmed == nil || *trimmed != (fetch.TrimmedError{Offset: 1, Start: 3}) {
			w.Errorf("got %v", err)
		}

		w.expect(0, "a", "b", "c", "d")
		w.expect(1, "a", "b", "c", "d")
		if len(w.values[2]) != 1 {
			w.Errorf("the trimmed partition has %q", w.values[2])
		}
	})
}

func TestAnUncleanElectionIsReportedWhereItHasLostRecords(t *testing.T) {
	// A reader that starts at the end has fetched no batch that tells it an epoch.
	for name, reopen := range map[string]bool{"after reading": false, "after starting at the end": true} {
		t.Run(name, func(t *testing.T) {
			withBothReaders(t, func(w *world) {
				w.writeAll("a")
				w.cluster.Stop(3)
				w.write(0, "lost", "lost")
				w.write(1, "lost", "lost")
				w.expect(0, "a", "lost", "lost")
				w.expect(1, "a", "lost", "lost")
				w.expect(2, "a")
				if reopen {
					w.reopen(3, 3, 1)
				}

				// Partition 0 stays shorter than it was, and partition 1 grows past the reader's offset.
				w.unseen(func() {
					w.cluster.Stop(2)
					w.cluster.Start(3)
					w.write(0, "x")
					w.write(1, "x", "y", "z")
					w.write(2, "x")
				})

				for p := range int32(2) {
					err := w.awaitEnd(p)
					truncated := as[*fetch.TruncatedError](err)
					if truncated == nil || *truncated != (fetch.TruncatedError{Offset: 3, Lost: 1}) || len(w.values[p]) != 3 {
						w.Errorf("partition %d has %q, and ends with %v", p, w.values[p], err)
					}
				}
				w.expect(2, "a", "x")
			})
		})
	}
}

func TestACleanChangeOfLeadersIsNoLoss(t *testing.T) {
	withBothReaders(t, func(w *world) {
		w.writeAll("a")
		w.expectAll("a")

		w.cluster.Stop(2)
		w.writeAll("b")
		w.expectAll("a", "b")

		// The readers now know only the epoch of a leader that writes nothing.
		w.cluster.Start(2)
		w.cluster.InSync(w, topicName)
		w.cluster.Stop(3)
		w.reopen(2, 2, 2)

		w.cluster.Start(3)
		w.cluster.InSync(w, topicName)
		w.cluster.Kill(2)
		w.writeAll("c")
		w.expectAll("a", "b", "c")
	})
}

func TestASlowLinkIsReportedAndEverythingArrives(t *testing.T) {
	for name, c := range map[string]struct{ batches, bytes int }{
		"many batches":                   {batches: 20, bytes: 50_000},
		"a batch that outlasts timeouts": {batches: 1, bytes: 900_000},
	} {
		t.Run(name, func(t *testing.T) {
			withBothReaders(t, func(w *world) {
				var values []string
				for i := range c.batches {
					values = append(values, fmt.Sprint(i, strings.Repeat("x", c.bytes)))
				}

				w.unseen(func() { w.writeAll(values...) })
				w.rate.Store(30_000)
				w.expectAll(values...)

				if !slices.ContainsFunc(w.reported(), func(err error) bool { return errors.Is(err, fetch.ErrSlow) }) {
					w.Errorf("the reports are %v", w.reported())
				}

				// A slow link still brings what is written later.
				w.writeAll("later")
				w.expectAll(append(values, "later")...)
			})
		})
	}
}
