package streams_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
					b.start(counting())
					b.awaitWarning("streams_output_deleted", "")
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
