package integration_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// metadataBytes counts the bytes of Metadata requests.
type metadataBytes struct{ atomic.Int64 }

func (m *metadataBytes) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == kmsg.Metadata {
		m.Add(int64(written))
	}
}

func TestDescribingManyGroupsDoesNotLookUpATopicForEachOffset(t *testing.T) {
	const groupCount, topicCount = 50, 40

	ctx := t.Context()
	broker := apptest.Broker(t)
	writer := testclient.Connect(t, broker)

	var topics []string
	var offsets kadm.Offsets
	for i := range topicCount {
		topics = append(topics, fmt.Sprintf("t%02d", i))
		offsets.AddOffset(topics[i], 0, int64(i), -1)
	}
	if _, err := writer.Admin.CreateTopics(ctx, 1, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}

	var names []string
	for i := range groupCount {
		names = append(names, fmt.Sprint("g", i))
		if err := writer.Admin.CommitAllOffsets(ctx, names[i], offsets); err != nil {
			t.Fatal(err)
		}
	}

	var sent metadataBytes
	found, fails := groups.Describe(ctx, testclient.Connect(t, broker, kgo.WithHooks(&sent)), names, groups.WithOffsets)
	if len(fails) > 0 || len(found) != groupCount {
		t.Fatalf("found %d groups: %v", len(found), fails)
	}

	for _, g := range found {
		if len(g.Offsets) != topicCount {
			t.Fatalf("group %s has %d offsets", g.Group, len(g.Offsets))
		}
		for i, o := range g.Offsets {
			if o.Topic != topics[i] || o.Committed != int64(i) {
				t.Fatalf("offset %d of group %s is %+v", i, g.Group, o)
			}
		}
	}

	// A topic takes about 20 bytes of a request.
	if limit := int64(10 * topicCount * 20); sent.Load() > limit {
		t.Errorf("the Metadata requests had %d bytes, more than %d", sent.Load(), limit)
	}
}
