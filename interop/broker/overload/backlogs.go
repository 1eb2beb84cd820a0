//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// backlog is work that does not fit into the memory at once, and must be done all the same. It runs alone.
type backlog struct {
	name string
	run  func(context.Context, *node) (figures string, _ error)
}

func allBacklogs() []backlog {
	all := []backlog{
		{"backlog-of-compressed-lines", streams("lines", *readers, 2000**depth)},
		{"backlog-of-large-records", streams("large", *readers, *depth)},
		{"backlog-of-huge-batches", streams("compressed", *readers/10, *depth)},
		{"backlog-of-jobs", takeJobs},
		{"backlog-of-sinks", runSinks},
		{"backlog-of-delays", deliverDelayed},
	}
	if *depth > 1 { // they take a minute
		all = append(all, backlog{"backlog-of-tasks", runTasks}, backlog{"backlog-of-a-query", runQuery})
	}

	return all
}

// streams returns a backlog's function in which each of many event streams must get the first records of a topic.
func streams(topic string, readers, records int) func(context.Context, *node) (string, error) {
	return func(ctx context.Context, _ *node) (string, error) {
		reading, ctx := errgroup.WithContext(ctx)
		for range readers {
			reading.Go(func() error { return readEvents(ctx, topic, records) })
		}

		return fmt.Sprintf("%d readers got %d records each", readers, records), reading.Wait()
	}
}

func readEvents(ctx context.Context, topic string, records int) error {
	url := fmt.Sprintf("http://%s/topics/%s/events?from=start&limit=%d", address(restPort), topic, records)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, keptBytes)
	next := 0
	for lines.Scan() {
		switch line := lines.Bytes(); {
		case bytes.HasPrefix(line, []byte(`data: {"topic"`)):
			if !bytes.Contains(line, fmt.Appendf(nil, `"offset":%d,`, next)) {
				return fmt.Errorf("instead of offset %d came %.200s", next, line)
			}
			next++
		case bytes.Contains(line, []byte(`"message"`)):
			return fmt.Errorf("after %d records: %s", next, line)
		}
	}

	if next != records {
		return fmt.Errorf("a stream ended after %d records: %v", next, lines.Err())
	}
	return nil
}

// takeJobs has members of a share group take one job each, from batches of 15 MB.
func takeJobs(ctx context.Context, n *node) (string, error) {
	members := *readers / 4
	if err := n.command(ctx, "queue", "create", "jobs"); err != nil {
		return "", err
	}
	job := kgo.Record{Value: bytes.Repeat([]byte("x"), 100_000)}
	if err := produceCopies(ctx, n, job, members+150, 15_000_000, "jobs"); err != nil {
		return "", err
	}

	var taken atomic.Int64
	var working errgroup.Group
	for i := range members {
		working.Go(func() error {
			instance := fmt.Sprint("/consumers/jobs/instances/m", i)
			defer request(http.MethodDelete, restPort, instance, nil)(ctx, n)

			settings := fmt.Appendf(nil, `{"name":"m%d","group.type":"share","format":"text","max.poll.records":1}`, i)
			err := succeeded(inTurn(
				post(restPort, "/consumers/jobs", settings),
				post(restPort, instance+"/subscription", []byte(`{"topics":["jobs"]}`)),
			)(ctx, n))

			var jobs []struct{}
			for err == nil && len(jobs) == 0 {
				var text string
				_, text, err = exchange(ctx, http.MethodGet, restPort, instance+"/records?timeout=1000", nil)
				if err == nil && json.Unmarshal([]byte(text), &jobs) != nil {
					err = fmt.Errorf("a poll was refused: %.400s", text)
				}
			}
			if err != nil {
				return err
			}

			taken.Add(int64(len(jobs)))
			return succeeded(post(restPort, instance+"/acks", nil)(ctx, n))
		})
	}

	err := working.Wait()
	return fmt.Sprintf("%d members took %d jobs", members, taken.Load()), err
}

// runSinks has a sink read topics that fit into one fetch, and decompress to more than the process has.
func runSinks(ctx context.Context, n *node) (string, error) {
	const records = 500
	topics := []string{"sunk0", "sunk1", "sunk2"}
	if err := n.command(ctx, append([]string{"topic", "create"}, topics...)...); err != nil {
		return "", err
	}
	large := kgo.Record{Value: bytes.Repeat([]byte("x"), 900_000)}
	if err := produceCopies(ctx, n, large, records, 4<<20, topics...); err != nil {
		return "", err
	}

	if err := startSink(ctx, n, "sunk", topics...); err != nil {
		return "", err
	}

	total := records * len(topics)
	return fmt.Sprint(total, " records"), awaitSinks(ctx, n, "sunk", total)
}

// startSink starts a sink that drops its records.
func startSink(ctx context.Context, n *node, name string, topics ...string) error {
	config := map[string]string{
		"connector.class":      "FileStreamSink",
		"file":                 name,
		"topics":               strings.Join(topics, ","),
		"value.converter":      "org.apache.kafka.connect.converters.ByteArrayConverter",
		"transforms":           "drop",
		"transforms.drop.type": "org.apache.kafka.connect.transforms.Filter",
	}
	return succeeded(request(http.MethodPut, connectPort, "/connectors/"+name+"/config", config)(ctx, n))
}

// awaitSinks waits until the sinks whose names have a prefix have dropped some records together.
func awaitSinks(ctx context.Context, n *node, prefix string, records int) error {
	return n.awaitCount(ctx, `klamm_connect_filtered_records_total{connector="`+prefix, records)
}

// deliverDelayed makes jobs of many delay topics due at the same moment.
func deliverDelayed(ctx context.Context, n *node) (string, error) {
	const jobs = 150
	topics := strings.Split(numbered("later%d", min(40**depth, 100)), ",")
	if err := n.command(ctx, "topic", "create", "due"); err != nil {
		return "", err
	}
	if err := n.command(ctx, append([]string{"topic", "create", "-c", "klamm.delay.target=due"}, topics...)...); err != nil {
		return "", err
	}

	due := fmt.Append(nil, time.Now().Add(4*time.Second).UnixMilli())
	job := kgo.Record{Value: bytes.Repeat([]byte("x"), 100_000), Headers: []kgo.RecordHeader{{Key: "x-deliver-at", Value: due}}}
	if err := produceCopies(ctx, n, job, jobs, 1_000_000, topics...); err != nil {
		return "", err
	}

	total := jobs * len(topics)
	return fmt.Sprint(total, " jobs"), n.awaitCount(ctx, "klamm_scheduler_delivered_records_total", total)
}

// produceCopies writes copies of a record to each of some topics, in batches of up to batchBytes before compression.
func produceCopies(ctx context.Context, n *node, r kgo.Record, count int, batchBytes int32, topics ...string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.brokers()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.MaxBufferedRecords(count*len(topics)))
	if err != nil {
		return err
	}
	defer client.Close()

	var records []*kgo.Record
	for _, topic := range topics {
		r.Topic = topic
		for range count {
			records = append(records, new(r))
		}
	}

	return client.ProduceSync(ctx, records...).FirstErr()
}
