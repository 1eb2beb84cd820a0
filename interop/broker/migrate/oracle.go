//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// accounts is the divisor in Shop.java.
const accounts = 17

// history is the values of each partition in their order. Its keys are "TOPIC PARTITION".
type history map[string][]string

// journal is a file with a line "TOPIC PARTITION VALUE" for each record.
type journal struct{ path string }

func (s *site) journal(name string) *journal { return &journal{s.path(name + ".journal")} }

func (j *journal) add(records []*kgo.Record) error {
	file, err := os.OpenFile(j.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	var lines strings.Builder
	for _, r := range records {
		fmt.Fprintln(&lines, r.Topic, r.Partition, valueOf(r))
	}

	_, err = file.WriteString(lines.String())
	return errors.Join(err, file.Close())
}

func (j *journal) size() int64 {
	info, err := os.Stat(j.path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// read returns an empty history if there is no file yet.
func (j *journal) read() history {
	text, _ := os.ReadFile(j.path)
	h := history{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 {
			partition := fields[0] + " " + fields[1]
			h[partition] = append(h[partition], fields[2])
		}
	}
	return h
}

// valueOf has the key too in the compacted topic.
func valueOf(r *kgo.Record) string {
	if r.Topic == "prices" {
		return string(r.Key) + "=" + string(r.Value)
	}
	return string(r.Value)
}

// of returns the partitions of a topic.
func (h history) of(topic string) history {
	part := maps.Clone(h)
	maps.DeleteFunc(part, func(partition string, _ []string) bool { return !strings.HasPrefix(partition, topic+" ") })
	return part
}

// compacted returns the last value of each key, including tombstones.
func (h history) compacted() history {
	result := history{}
	for partition, values := range h {
		last := map[string]string{}
		for _, value := range values {
			key, _, _ := strings.Cut(value, "=")
			last[key] = value
		}
		result[partition] = slices.Sorted(maps.Values(last))
	}
	return result
}

func (h history) count() (n int) {
	for _, values := range h {
		n += len(values)
	}
	return n
}

// same returns the first difference between what somebody has and what was acknowledged.
func same(who string, got, want history) error {
	if want.count() == 0 {
		return fmt.Errorf("nothing was written for %s", who)
	}

	for partition, wanted := range want {
		values := got[partition]
		for i := range min(len(values), len(wanted)) {
			if values[i] != wanted[i] {
				return fmt.Errorf("%s has %s instead of %s as record %d of %s", who, values[i], wanted[i], i, partition)
			}
		}
	}

	if !maps.EqualFunc(got, want, slices.Equal) {
		return fmt.Errorf("%s has %d records instead of %d", who, got.count(), want.count())
	}
	return nil
}

// addsUp checks that each account's results count from 1 to the number of its payments, and end with their sum.
func addsUp(who string, totals, payments history) error {
	type total struct{ count, sum int }

	want := map[int]total{}
	for _, value := range slices.Concat(slices.Collect(maps.Values(payments))...) {
		payment, err := strconv.Atoi(value)
		if err != nil {
			return err
		}
		t := want[payment%accounts]
		want[payment%accounts] = total{t.count + 1, t.sum + payment}
	}

	got := map[int]total{}
	for _, value := range slices.Concat(slices.Collect(maps.Values(totals))...) {
		var account int
		var t total
		if _, err := fmt.Sscanf(value, "%d:%d:%d", &account, &t.count, &t.sum); err != nil {
			return err
		}
		if t.count != got[account].count+1 {
			return fmt.Errorf("%s has the count %d after %d for account %d", who, t.count, got[account].count, account)
		}
		got[account] = t
	}

	if !maps.Equal(got, want) {
		return fmt.Errorf("%s has the totals %v instead of %v", who, got, want)
	}
	return nil
}

// checkReaders compares what the consumers have read with what the producers have written.
func (h *shop) checkReaders() error {
	orders, payments, billed := h.orders.journal.read(), h.payments.journal.read(), h.billing.journal.read()
	return errors.Join(
		same("the group billing", billed.of("orders"), orders),
		same("the group billing", billed.of("payments"), payments),
		addsUp("the group billing", billed.of("totals"), payments),
		same("the Avro consumer", h.shipping.journal.read(), h.shipments.journal.read()),
		same("the consumer with its own offsets", h.archive.journal.read(), orders),
	)
}

// checkTopics compares the committed records of a cluster with what the producers have written. No transaction may be open.
func (h *shop) checkTopics(ctx context.Context, c *cluster) error {
	stored, err := readTopics(ctx, c, "orders", "payments", "prices", "totals")
	if err != nil {
		return err
	}

	who, payments := "the "+c.name+" cluster", h.payments.journal.read()
	return errors.Join(
		same(who, stored.of("orders"), h.orders.journal.read()),
		same(who, stored.of("payments"), payments),
		same(who, stored.of("prices").compacted(), h.prices.journal.read().compacted()),
		addsUp(who, stored.of("totals"), payments),
	)
}

// checkCompacted returns an error until compaction has removed some prices from a cluster.
func (h *shop) checkCompacted(ctx context.Context, c *cluster) error {
	written := h.prices.journal.read().count()
	stored, err := readTopics(ctx, c, "prices")
	if err == nil && stored.count() >= written {
		return fmt.Errorf("the %s cluster has not compacted its %d prices", c.name, written)
	}
	return err
}

// readTopics reads the committed records up to where the topics end now.
func readTopics(ctx context.Context, c *cluster, topics ...string) (history, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	cl, err := c.connect(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}

	unread := map[string]int64{}
	ends.Each(func(end kadm.ListedOffset) { unread[fmt.Sprint(end.Topic, " ", end.Partition)] = end.Offset })
	maps.DeleteFunc(unread, func(_ string, end int64) bool { return end == 0 })

	stored := history{}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read the %s cluster up to %v: %w", c.name, unread, err)
		}

		fetches.EachRecord(func(r *kgo.Record) {
			partition := fmt.Sprint(r.Topic, " ", r.Partition)
			if !r.Attrs.IsControl() {
				stored[partition] = append(stored[partition], valueOf(r))
			}
			if r.Offset+1 >= unread[partition] {
				delete(unread, partition)
			}
		})
	}
	return stored, nil
}
