package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/bench/internal/webserver"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// warmUpLookups are not measured.
const warmUpLookups = 200

// topic is a compacted topic with one record for each key, and what was measured in it.
type topic struct {
	name string
	keys int

	// first is how long the lookup without an index took, and built how long after its start the index was complete.
	first, built time.Duration
	scan         time.Duration
	indexBytes   int64
	latencies    []time.Duration
}

func keyOf(n int) []byte { return fmt.Appendf(nil, "customer-%08d", n) }

// valueOf returns a value that begins with its key's number, and that compresses about as well as text.
func valueOf(n int) []byte {
	r := rand.NewPCG(uint64(n), 0)
	value := fmt.Appendf(make([]byte, 0, *valueBytes+32), "value-%08d", n)
	for len(value) < *valueBytes {
		value = fmt.Appendf(value, " field=%08x", uint32(r.Uint64()))
	}
	return value[:max(*valueBytes, len("value-00000000"))]
}

// prepare fills the topic, has its index built, and measures all but the latencies.
func (t *topic) prepare(ctx context.Context, s *setup) error {
	if err := t.fill(ctx, s); err != nil {
		return err
	}

	began := time.Now()
	if err := t.measure(ctx, s); err != nil {
		return err
	}
	t.first = t.latencies[0]

	for pending := 1.0; pending > 0 && client.Sleep(ctx, 20*time.Millisecond); {
		var err error
		if pending, err = s.metric(ctx, "klamm_key_index_pending_partitions"); err != nil {
			return err
		}
	}
	t.built = time.Since(began)

	for range warmUpLookups {
		if err := t.measure(ctx, s); err != nil {
			return err
		}
	}
	t.latencies = nil

	files, _ := filepath.Glob(filepath.Join(s.data, t.name+"-*", "*"+layout.KeysExtension)) // the pattern is valid
	for _, name := range files {
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		t.indexBytes += info.Size()
	}

	return t.measureScan(ctx, s)
}

func (t *topic) fill(ctx context.Context, s *setup) error {
	codec, err := client.Codec(*compression)
	if err != nil {
		return err
	}

	cl, err := kgo.NewClient(
		kgo.SeedBrokers(s.broker),
		kgo.DefaultProduceTopic(t.name),
		kgo.ProducerBatchCompression(codec),
		kgo.ProducerBatchMaxBytes(int32(*batchBytes)),
		kgo.MaxBufferedRecords(100_000),
	)
	if err != nil {
		return err
	}
	defer cl.Close()

	config := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, config, t.name); err != nil {
		return err
	}

	failure := kgo.AbortingFirstErrPromise(cl)
	for n := range t.keys {
		cl.Produce(ctx, kgo.KeySliceRecord(keyOf(n), valueOf(n)), failure.Promise())
	}
	return failure.Err()
}

// measure looks up a random key, and checks the answer.
func (t *topic) measure(ctx context.Context, s *setup) error {
	n := rand.IntN(t.keys)
	url := fmt.Sprintf("http://%s/topics/%s/keys/%s", s.proxy, t.name, keyOf(n))

	began := time.Now()
	answer, err := webserver.Request(ctx, http.MethodGet, url, "", nil)
	t.latencies = append(t.latencies, time.Since(began))

	if err == nil && !bytes.Contains(answer, valueOf(n)) {
		err = fmt.Errorf("%s has the wrong value: %.300s", url, answer)
	}
	return err
}

// measureScan finds a key as people do without a lookup. The time is the best of three.
func (t *topic) measureScan(ctx context.Context, s *setup) error {
	const script = `"$0" -b "$1" -C -t "$2" -o beginning -e -q -f '%k %s\n' | grep -F "$3 "`

	var times []time.Duration
	for range 3 {
		n := rand.IntN(t.keys)
		cmd := exec.CommandContext(ctx, "sh", "-c", script, *kcat, s.broker, t.name, string(keyOf(n)))
		cmd.Stderr = os.Stderr

		began := time.Now()
		found, err := cmd.Output()
		times = append(times, time.Since(began))

		if !bytes.Contains(found, valueOf(n)) {
			return fmt.Errorf("kcat has not found the key %s: %v", keyOf(n), err)
		}
	}

	t.scan = slices.Min(times)
	return nil
}

func (t *topic) percentile(percent int) time.Duration {
	slices.Sort(t.latencies)
	return t.latencies[(len(t.latencies)-1)*percent/100]
}

func (t *topic) scanRatio() float64 { return float64(t.scan) / float64(t.percentile(99)) }

func (t *topic) bytesPerRecord() float64 { return float64(t.indexBytes) / float64(t.keys) }
