package streams_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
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
	sourceID := [16]byte{0xab, 0xcd, 0xef, 0x01}
	for _, listed := range []bool{true, false} {
		t.Run(fmt.Sprint(listed), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.write("in", 0, "a", "a")
				b.must(b.runToEnd(counting()))
				b.renameTopicIDs(b.Context(), "abcdef01")

				if !listed {
					b.start(counting())
					b.awaitWarning("streams_output_deleted", "")
					return
				}

				text := base64.RawURLEncoding.EncodeToString(sourceID[:])
				ids := kadm.AlterConfig{Name: mirroring.KeySourceIDs, Value: &text}
				testclient.AlterTopic(b, b.admin, "out", ids)
				testclient.AlterTopic(b, b.admin, changelog, ids)

				b.write("in", 0, "a")
				b.must(b.runToEnd(counting()))
				b.expect("a3")
				b.expectNoWarnings()
			})
		})
	}
}

// renameTopicIDs makes the application's offsets look like copies of another cluster's.
func (b *bubble) renameTopicIDs(ctx context.Context, shortID string) {
	committed, err := b.admin.FetchOffsets(ctx, "app")
	b.must(err)

	var copies kadm.Offsets
	committed.Offsets().Each(func(o kadm.Offset) {
		m, _ := taskmeta.Parse(o.Metadata)
		for i, e := range m.Entries {
			if prefix, _, found := strings.Cut(e.Name, ":"); found && strings.HasPrefix(prefix, "klamm#") {
				m.Entries[i].Name = prefix + ":" + shortID
			}
		}

		o.Metadata, o.LeaderEpoch = m.Encode(), -1
		copies.Add(o)
	})
	b.must(b.admin.CommitAllOffsets(ctx, "app", copies))
}
