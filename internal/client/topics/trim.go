package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/dedup"
)

// Trim says where the logs of a topic are to start.
type Trim struct {
	End    bool
	Offset int64           // if no other field is set; -1 for none
	Time   *time.Time      // the first record at or after this time
	Only   map[int32]int64 // partitions with their own offset or -1; nil for all partitions
}

// ParseTrim parses an offset, a time, a duration ago or "end". A number is an offset, unless it follows @.
func ParseTrim(before string, now time.Time) (Trim, error) {
	if before == "" || before == "end" {
		return Trim{End: before == "end", Offset: -1}, nil
	}
	if n, err := strconv.ParseInt(before, 10, 64); err == nil && n >= 0 {
		return Trim{Offset: n}, nil
	}

	t, err := humanize.ParseTime(strings.TrimPrefix(before, "@"), now)
	if err != nil && !errors.Is(err, text.ErrAmbiguousDate) {
		err = errors.New("expected an offset (1000), a time (2026-01-31T15:04), a duration ago (-1h) or end")
	}
	return Trim{Offset: -1, Time: &t}, err
}

// PartitionTrim is what is deleted from a partition.
type PartitionTrim struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	NewStart  int64  `json:"new_start_offset"`
	End       int64  `json:"end_offset"`
	Records   int64  `json:"records"` // upper bound
}

// Plan returns the new start of each partition's log, which is never before the current start or after the end.
func (to Trim) Plan(ctx context.Context, cl *client.Client, t kadm.TopicDetail) ([]PartitionTrim, error) {
	one := []kadm.TopicDetail{t}
	for p := range to.Only {
		if _, ok := t.Partitions[p]; !ok {
			return nil, failure.MissingPartition(t.Topic, p, len(t.Partitions))
		}
	}
	starts, err := ListOffsets(ctx, cl, one, AtStart)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the start offsets of topic %s", t.Topic)
	}
	ends, err := ListOffsets(ctx, cl, one, AtEnd)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the end offsets of topic %s", t.Topic)
	}
	if err := to.checkNumbers(ends, cl.Now()); err != nil {
		return nil, err
	}

	var times map[kadm.Partition]kadm.ListedOffset
	if to.Time != nil {
		if times, err = ListOffsets(ctx, cl, one, to.Time.UnixMilli()); err != nil {
			err = tiers.ExplainSearch(ctx, cl, err, t.Topic)
			return nil, failure.Wrap(err, "could not read the offsets of topic %s at %s", t.Topic,
				humanize.Time(to.Time.UnixMilli()))
		}
	}
	var deletions []PartitionTrim
	for _, d := range t.Partitions.Sorted() {
		own, wanted := to.Only[d.Partition]
		if to.Only != nil && !wanted {
			continue
		}
		key := Key(d)
		start, ok := starts[key]
		end, too := ends[key]
		if !ok || !too {
			return nil, &failure.Error{
				Code: failure.CodeBroker,
				What: fmt.Sprintf("partition %d of topic %s has no leader; nothing was deleted", d.Partition, t.Topic),
				Try:  "klamm topic describe " + t.Topic,
			}
		}
		at := end.Offset
		switch {
		case wanted && own >= 0:
			at = own
		case to.End:
		case to.Time != nil:
			if o := times[key]; o.Offset >= 0 {
				at = o.Offset
			}
		default:
			at = to.Offset
		}
		at = max(start.Offset, min(at, end.Offset))
		deletions = append(deletions, PartitionTrim{t.Topic, d.Partition, start.Offset, at, end.Offset, at - start.Offset})
	}
	return deletions, nil
}

// checkNumbers refuses a time that was written as an offset, which would delete everything.
func (to Trim) checkNumbers(ends map[kadm.Partition]kadm.ListedOffset, now time.Time) error {
	var last int64
	for p, end := range ends {
		if own, isNamed := to.Only[p.Partition]; isNamed {
			if err := failure.TimeAsOffset(own, end.Offset, now); err != nil {
				return err
			}
		}
		last = max(last, end.Offset)
	}

	if to.Time != nil {
		return failure.SecondsAsMillis(*to.Time, now)
	}
	return failure.TimeAsOffset(to.Offset, last, now)
}

// Undeletable returns the failure for a topic whose cleanup.policy does not allow deleting records.
func Undeletable(name string, of *settings.Resource) *failure.Error {
	policy, ok := of.Row("cleanup.policy")
	if !ok || policy.Value == nil || strings.Contains(*policy.Value, "delete") {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeBroker, What: fmt.Sprintf("records of topic %s cannot be deleted", name),
		Why: fmt.Sprintf("its cleanup.policy is %q, which does not include delete", *policy.Value),
		Try: fmt.Sprintf("klamm topic alter %s --append cleanup.policy=delete   # or delete keys by producing null values", name),
	}
}

// DeleteRecords carries out deletions. It returns those that were made, and a failure for each other one that has records.
func DeleteRecords(ctx context.Context, cl *client.Client, deletions []PartitionTrim) (made []PartitionTrim, fails []*failure.Error) {
	var ask kadm.Offsets
	for _, c := range deletions {
		if c.Records > 0 {
			ask.Add(kadm.Offset{Topic: c.Topic, Partition: c.Partition, At: c.NewStart, LeaderEpoch: -1})
		}
	}
	if len(ask) == 0 {
		return nil, nil
	}

	results, err := cl.Admin.DeleteRecords(ctx, ask)
	for _, c := range deletions {
		got, answered := results.Lookup(c.Topic, c.Partition)
		if !answered {
			got.Err = cmp.Or(err, context.DeadlineExceeded)
		}

		switch {
		case c.Records == 0:
		case got.Err != nil:
			fails = append(fails, deletionFailure(ctx, cl, c, got.Err))
		default:
			made = append(made, c)
		}
	}
	return made, fails
}

// deletionFailure explains why a partition's records were not deleted. The response has only a code.
func deletionFailure(ctx context.Context, cl *client.Client, c PartitionTrim, err error) *failure.Error {
	f := failure.Wrap(err, "could not delete records of partition %d of topic %s", c.Partition, c.Topic)
	if !errors.Is(err, kerr.PolicyViolation) {
		return f
	}

	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{c.Topic}, Keys: []string{dedup.KeyWindow}}
	if window := settings.Describe(ctx, cl, query)[c.Topic].Value(dedup.KeyWindow); window != "" && window != "0" {
		f.What = fmt.Sprintf("could not delete all those records of partition %d of topic %s", c.Partition, c.Topic)
		f.Why = fmt.Sprintf("it keeps its records from the oldest id within %s=%s on, to recognize duplicates; "+
			"those before it were deleted", dedup.KeyWindow, window)
		f.Try = fmt.Sprintf("again after the window, or: klamm topic alter %s --set %s=0", c.Topic, dedup.KeyWindow)
	}
	return f
}
