//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/reconcile"
)

const schemasTopic = "_schemas"

var (
	deletion = regexp.MustCompile(`klamm (topic|queue) delete|(?i)DELETE TOPIC`)
	// indirect matches a deletion that may not spell out the names of its topics.
	indirect = regexp.MustCompile(`[*$|]|--regex|queue delete|(?i)DELETE TOPIC`)
	// serviceTopic matches the state and the logs of services. internal/testing/released tests that their state opens.
	serviceTopic = regexp.MustCompile(`^(_|(klamm-)?connect-)|ksql_processing_log$`)
	moment       = regexp.MustCompile(`\b\d{13}\b|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?`)
)

// noteBeforeDeletion notes the topics that a command may delete, if any. Most cases delete all that they create.
func (t *trial) noteBeforeDeletion(ctx context.Context, place, command string) {
	if !deletion.MatchString(command) {
		return
	}

	t.noteStored(ctx, place, func(topic string) bool {
		return !serviceTopic.MatchString(topic) && (indirect.MatchString(command) || strings.Contains(command, topic))
	})
}

// noteFinalState notes the remaining topics, and all schemas that were ever registered.
func (t *trial) noteFinalState(ctx context.Context) {
	t.noteStored(ctx, "end", func(topic string) bool { return topic == schemasTopic || !serviceTopic.MatchString(topic) })
}

func (t *trial) noteStored(ctx context.Context, place string, selected func(topic string) bool) {
	if t.cl == nil {
		return
	}

	prefix := place + ": "
	t.await(ctx, func(name string) bool { return strings.HasPrefix(name, prefix) }, func() results {
		found, err := t.readStored(ctx, prefix, selected)
		if err != nil {
			return results{prefix + "error": err.Error()}
		}
		return found
	})
}

// readStored returns the settings and records of topics, under names with a prefix.
func (t *trial) readStored(ctx context.Context, prefix string, selected func(topic string) bool) (results, error) {
	ctx, cancel := context.WithTimeout(ctx, failureTime)
	defer cancel()

	state := reconcile.Read(ctx, t.cl, reconcile.Scope{Topics: selected})
	if len(state.Unread) > 0 {
		return nil, state.Unread[0].Failure("")
	}
	records, err := t.readRecords(ctx, slices.Collect(maps.Keys(state.Topics)))
	if err != nil {
		return nil, err
	}

	found := results{}
	for name, topic := range state.Topics {
		if name == schemasTopic {
			addSchemas(found, prefix, records[name])
			continue
		}

		found[prefix+"settings of "+name] = strings.TrimSpace(fmt.Sprintf("partitions=%d %s", topic.Partitions, topic.Configs))
		if len(records[name]) > 0 {
			found[prefix+"records of "+name] = describeRecords(topic, records[name])
		}
	}
	return found, nil
}

// readRecords returns the committed records of topics.
func (t *trial) readRecords(ctx context.Context, topics []string) (map[string][]*kgo.Record, error) {
	if len(topics) == 0 {
		return nil, nil
	}

	// A new client has no cached metadata, which could be that of a deleted topic with the same name.
	cl, err := t.cl.Config.Connect(ctx, kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	starts, startErr := cl.Admin.ListStartOffsets(ctx, topics...)
	ends, endErr := cl.Admin.ListCommittedOffsets(ctx, topics...)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return nil, err
	}

	unread := 0
	for topic, partitions := range ends {
		for p, end := range partitions {
			if starts[topic][p].Offset < end.Offset {
				unread++
			}
		}
	}

	records := map[string][]*kgo.Record{}
	for unread > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}

		for r := range fetches.RecordsAll() {
			if r.Offset == ends[r.Topic][r.Partition].Offset-1 {
				unread--
			}
			if !r.Attrs.IsControl() {
				records[r.Topic] = append(records[r.Topic], r)
			}
		}
	}
	return records, nil
}

func addSchemas(found results, prefix string, records []*kgo.Record) {
	for _, r := range records {
		var v struct {
			Subject, Schema string
			Version         int
		}
		if json.Unmarshal(r.Value, &v) == nil && v.Schema != "" {
			found[fmt.Sprintf("%sschema %d of %s", prefix, v.Version, v.Subject)] = v.Schema
		}
	}
}

// describeRecords leaves out what is up to chance: the order of different keys, the partitions of records without a key,
// and the earlier values of a key in a compacted topic, which queries may merge.
func describeRecords(topic reconcile.Topic, records []*kgo.Record) string {
	byKey := map[string][]string{}
	for _, r := range records {
		key := quote(r.Key)
		if r.Key != nil && topic.Partitions > 1 {
			key += fmt.Sprint(" in ", r.Partition)
		}

		if strings.Contains(topic.Configs["cleanup.policy"], "compact") {
			delete(byKey, key)
		}
		byKey[key] = append(byKey[key], key+" "+describeRecord(r))
	}
	if topic.Partitions > 1 {
		slices.Sort(byKey[quote(nil)])
	}

	var lines []string
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		lines = append(lines, byKey[key]...)
	}
	return abridge(strings.Join(lines, "\n"))
}

func describeRecord(r *kgo.Record) string {
	const firstYearOfReleases = 2026 // an earlier timestamp cannot come from the clock

	text := quote(r.Value)
	for _, h := range r.Headers {
		text += fmt.Sprintf(" %s=%s", h.Key, quote(h.Value))
	}
	if r.Timestamp.Year() < firstYearOfReleases {
		text += fmt.Sprint(" at ", r.Timestamp.UnixMilli())
	}
	return withoutNow(text)
}

func quote(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%#q", b)
}

// withoutNow replaces the times that come from the clock, and keeps all others.
func withoutNow(text string) string {
	return moment.ReplaceAllStringFunc(text, func(written string) string {
		at, _ := time.Parse("2006-01-02T15:04:05", written)
		if ms, err := strconv.ParseInt(written, 10, 64); err == nil {
			at = time.UnixMilli(ms)
		}

		if time.Since(at).Abs() < jobTimeout {
			return "NOW"
		}
		return written
	})
}

// abridge replaces the end of a long text with a hash, which keeps the recordings small.
func abridge(text string) string {
	if len(text) <= 800 {
		return text
	}

	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%.200s... %d lines, %x", text, strings.Count(text, "\n")+1, sum[:8])
}
