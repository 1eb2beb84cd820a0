package rewind

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

const (
	// SidePrefix begins the name of every side topic. Mirrors leave out such names by default.
	SidePrefix = "__klamm_set_aside."
	// sideWriter is the mirroring.KeyName of a side topic until it is complete.
	sideWriter = mirroring.ImportPrefix + "set-aside"
	// maxTopicName is the length of the longest name of a topic.
	maxTopicName = 249
)

// SideTopic returns the name of the topic for what a failover at some time has removed from another.
func SideTopic(topic string, at time.Time) string {
	name := SidePrefix + at.UTC().Format("20060102-150405") + "." + topic
	if len(name) <= maxTopicName {
		return name
	}

	sum := fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(topic)))
	return name[:maxTopicName-len(sum)] + sum
}

// SetAside copies the records of a topic's partitions from some offsets on into a side topic, where they keep their partitions
// and offsets. from may have other topics too.
//
// open has where the transactions begin that are open at those offsets, by partition. The copy begins there instead. Readers may
// have seen such a transaction committed, but the truncation removes its marker. It is then aborted, and a cleaner drops its
// records.
//
// The side topic is a mirror topic until it is complete. So a repeated call continues at its ends, or else copies nothing.
func (t Topics) SetAside(ctx context.Context, topic, side string, from Offsets, open map[int32]int64) error {
	if err := t.createSideTopic(ctx, topic, side); err != nil {
		return fmt.Errorf("cannot create topic %s: %w", side, err)
	}

	described, err := mirrored.Describe(ctx, t.Client, side)
	switch {
	case err != nil:
		return err
	case len(described) == 0:
		return fmt.Errorf("topic %s cannot be described yet", side)
	case described[0].Mirror == "":
		return nil
	}

	sides, err := layout.Of(ctx, t.Client, []string{side})
	if err != nil {
		return err
	}

	ids := slices.DeleteFunc(t.Partitions(topic), func(id mirrors.PartitionID) bool { _, ok := from[id]; return !ok })
	ends, err := t.ends(ctx, ids)
	if err != nil {
		return err
	}

	starts := t.Offsets(ctx, ids, layout.Start)
	if err := starts.FirstError(); err != nil {
		return err
	}

	for _, id := range ids {
		first := from[id]
		if begins, ok := open[id.Index]; ok {
			first = min(first, max(begins, starts[id].Value))
		}

		if err := t.copyTail(ctx, id, first, ends[id], sides, side); err != nil {
			return fmt.Errorf("cannot set the records of %s aside: %w", id, err)
		}
	}

	complete := []settings.Change{{Key: mirroring.KeyName, Op: kmsg.IncrementalAlterConfigOpDelete}}
	outcome := settings.Alter(ctx, t.Client, kmsg.ConfigResourceTypeTopic, []string{side}, complete, false)[0]
	if outcome.Err != nil {
		return fmt.Errorf("cannot complete topic %s: %w", side, failure.WithMessage(outcome.Err, outcome.Message))
	}
	return nil
}

// createSideTopic denies everybody to read the topic before it exists. No rule could give it exactly the original's readers,
// since prefixes and the setting allow.everyone.if.no.acl.found depend on the name.
func (t Topics) createSideTopic(ctx context.Context, topic, side string) error {
	denial := acl.Entry{
		ResourceType:   int8(kmsg.ACLResourceTypeTopic),
		ResourceName:   side,
		PatternType:    acl.Literal,
		Principal:      "User:*",
		Host:           "*",
		Operation:      int8(kmsg.ACLOperationRead),
		PermissionType: acl.Deny,
	}
	if err := acls.Create(ctx, t.Client, []acl.Entry{denial}); err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return err
	}

	configs := map[string]*string{
		mirroring.KeyName: new(sideWriter),
		"cleanup.policy":  new("delete"),
		"retention.ms":    new("-1"),
		"retention.bytes": new("-1"),
	}
	_, err := t.Client.Admin.CreateTopic(ctx, int32(len(t.Topics[topic].Leaders)), -1, configs, side)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// copyTail copies the offsets of a partition from from up to end, as far as the side topic lacks them.
func (t Topics) copyTail(ctx context.Context, id mirrors.PartitionID, from, end int64, sides *layout.Layout, side string) error {
	target := mirrors.PartitionID{Topic: side, Index: id.Index}
	has := sides.Offsets(ctx, []mirrors.PartitionID{target}, layout.End)[target]
	if has.Err != nil {
		return has.Err
	}

	for copied := has.Value; max(copied, from) < end; {
		fetched, err := t.Fetch(ctx, id, max(copied, from))
		if err != nil {
			return err
		}

		a := layout.Append{Append: mirroring.Append{Mirror: sideWriter, End: copied, Start: from}}
		a.Batches = slices.Concat(fetched.Batches...)
		if err := sides.Append(ctx, map[mirrors.PartitionID]layout.Append{target: a}).FirstError(); err != nil {
			return err
		}
		copied = fetched.Batches[len(fetched.Batches)-1].NextOffset()
	}
	return nil
}
