package erasures

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// This file has what a mirror needs to repeat erasures in its copies, and what the original's cluster shows of that.

// Supported reports whether a cluster is a release of Klamm that can list erasures. It needs no rights.
func Supported(ctx context.Context, cl *client.Client) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	response, err := client.Checked(client.VersionsRequest().RequestWith(ctx, cl))
	if err != nil {
		return false, err
	}

	return slices.ContainsFunc(response.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == releases.Feature && f.MaxVersion >= releases.Level08
	}), nil
}

// PartsOf returns the records and keys of an erasure. It needs read on its topic.
func PartsOf(ctx context.Context, cl *client.Client, id erasing.ID) ([]erasure.Part, error) {
	answer, err := askAny(ctx, cl, erasing.Query{List: &erasing.Filter{After: id - 1, WithRecords: true}})
	if err != nil {
		return nil, err
	}
	if len(answer.Erasures) == 0 || answer.Erasures[0].ID != id || len(answer.Erasures[0].Parts) == 0 {
		return nil, fmt.Errorf("the records of the erasure of %s are not listed; that needs read on the topic",
			humanize.Time(int64(id)))
	}
	return answer.Erasures[0].Parts, nil
}

// Locate returns the records that a partition has at the offsets of a set, with their own leader epochs.
func Locate(ctx context.Context, cl *client.Client, topic string, partition int32, at erasure.Set) (erasure.Set, error) {
	positions := client.Map(at.Records(), func(r erasure.Record) records.Position {
		return records.Position{Partition: partition, Offset: r.Offset}
	})

	var found []erasure.Record
	err := readPositions(ctx, cl, topic, positions, records.ReadOptions{}, func(r *kgo.Record) error {
		found = append(found, erasure.Record{Offset: r.Offset, Epoch: r.LeaderEpoch})
		return nil
	})
	return erasure.NewSet(found...), err
}

// runningMirror is how long a mirror counts as running after its last question.
const runningMirror = 10 * time.Second

// mirrorsBehind returns the mirrors that any broker knows, and that have not applied an erasure, sorted by name. A mirror may
// have asked several brokers, so their best news counts.
func mirrorsBehind(answers map[int32]*erasing.Answer, id erasing.ID) []erasing.Mirror {
	byID := map[string]erasing.Mirror{}
	for _, answer := range answers {
		for _, m := range client.Deref(answer).Mirrors {
			if known, ok := byID[m.ID]; ok {
				m.Applied, m.SilentMs = max(m.Applied, known.Applied), min(m.SilentMs, known.SilentMs)
			}
			byID[m.ID] = m
		}
	}

	maps.DeleteFunc(byID, func(_ string, m erasing.Mirror) bool { return m.Applied >= id })
	return slices.SortedFunc(maps.Values(byID), func(a, b erasing.Mirror) int { return cmp.Compare(a.Name, b.Name) })
}

func isRunning(m erasing.Mirror) bool { return m.SilentMs < runningMirror.Milliseconds() }

func copyIn(m erasing.Mirror) Copy {
	c := Copy{
		Kind:   InMirror,
		Name:   m.Name,
		Detail: "it is erasing them in its cluster; klamm mirror describe there shows if that fails",
	}
	if !isRunning(m) {
		silent := humanize.Duration((time.Duration(m.SilentMs) * time.Millisecond).Round(time.Second))
		c.Detail = fmt.Sprintf("it has not run for %s; if it copies the topic, it erases them when it continues", silent)
	}
	return c
}
