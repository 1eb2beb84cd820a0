package streams_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAnApplicationJoinsItsGroupOnlyOnceItsTopicsArePromoted(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		b.write("in", 0, "a")

		testclient.MakeMirror(b, b.admin, changelog)
		b.start(counting())
		time.Sleep(time.Minute)

		groups, err := b.admin.ListGroups(b.Context())
		if err != nil || groups["app"].State != "Empty" || !strings.Contains(b.log.String(), "klamm mirror promote old") {
			b.Errorf("the groups are %v, %v:\n%s", groups, err, b.log)
		}

		testclient.Promote(b, b.admin, changelog)
		b.expect("a2")
		b.expectNoWarnings()
	})
}

func TestOffsetsMayNameTheIDsThatTopicsWereMirroredFrom(t *testing.T) {
	for _, listed := range []bool{true, false} {
		t.Run(fmt.Sprint(listed), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.write("in", 0, "a", "a")
				b.must(b.runToEnd(counting()))

				if !listed {
					testclient.MakeOffsetsForeign(b, b.admin, "app")
					b.stopAndAccept(counting, "topic out: it was deleted or replaced")
					return
				}

				testclient.MakeOffsetsForeign(b, b.admin, "app", "out", changelog)
				b.write("in", 0, "a")
				b.must(b.runToEnd(counting()))
				b.expect("a3")
				b.expectNoWarnings()
			})
		})
	}
}

func TestAnApplicationStopsIfAFailoverHasLeftItsStateAhead(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		copied, err := b.admin.FetchOffsets(b.Context(), "app")
		b.must(err)

		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		b.must(b.admin.CommitAllOffsets(b.Context(), "app", copied.Offsets()))
		testclient.MakeOffsetsForeign(b, b.admin, "app", "out", changelog)

		for range 2 {
			if err := b.runToEnd(counting()); err == nil || !strings.Contains(err.Error(), "accept-failover app") {
				b.Fatalf("it has ended with %v", err)
			}
		}
	})
}

// returnTo does what the reversal after a failover does to the old primary, and promotes it again.
func (b *bubble) returnTo(changelogEnd int64, offsets kadm.Offsets) {
	b.Helper()
	testclient.MakeMirror(b, b.admin, changelog)
	testclient.AlterTopic(b, b.admin, changelog, kadm.AlterConfig{Name: mirroring.KeyStandby, Value: new("true")})

	cl := &client.Client{Client: b.cluster.Client(b), Admin: b.admin}
	refused, err := standby.Truncate(b.Context(), cl, "old", "reversal", []standby.Target{{Topic: changelog, End: changelogEnd}})
	if err != nil || len(refused) > 0 {
		b.Fatal(refused, err)
	}
	b.must(b.admin.CommitAllOffsets(b.Context(), "app", offsets))

	testclient.AlterTopic(b, b.admin, changelog, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: mirroring.KeyStandby})
	testclient.Promote(b, b.admin, changelog)
}

func TestAnOldPrimaryForgetsTheStateFromAfterTheCut(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		atTheCut, err := b.admin.FetchOffsets(b.Context(), "app")
		b.must(err)
		ends, err := b.admin.ListEndOffsets(b.Context(), changelog)
		b.must(err)

		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		b.expect("a2")

		// The standby never got that record. It goes on with others, until the changelog is longer than it was.
		lost := atTheCut["in"][0].Offset
		lost.At++
		offsets := atTheCut.Offsets()
		offsets["in"][0] = lost
		b.returnTo(ends[changelog][0].Offset, offsets)

		inThePrimary := b.config.StateDir
		b.config.StateDir = b.TempDir()
		for range 3 {
			b.write("in", 0, "b")
			b.must(b.runToEnd(counting()))
		}

		b.config.StateDir = inThePrimary
		b.write("in", 0, "a", "end")
		b.must(b.runToEnd(counting()))
		if b.expect("end1"); b.got["a2"] != 2 || b.got["a3"] != 0 {
			b.Errorf("it has counted the record that the failover has lost: %v", b.got)
		}
	})
}

func TestAnInstanceThatWaitsInTheOldPrimaryForgetsItsStateToo(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))
		offsets, err := b.admin.FetchOffsets(b.Context(), "app")
		b.must(err)
		ends, err := b.admin.ListEndOffsets(b.Context(), changelog)
		b.must(err)

		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))

		testclient.MakeMirror(b, b.admin, changelog)
		b.start(counting())
		b.awaitLog("klamm mirror promote old")

		b.returnTo(ends[changelog][0].Offset, offsets.Offsets())
		b.awaitLog("streams_state_outdated")
	})
}
