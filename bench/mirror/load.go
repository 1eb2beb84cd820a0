//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
)

const (
	recordSize = 1024
	// recordsPerBatch fill a batch of the size that Java's producer has by default.
	recordsPerBatch = 15
	batchSize       = 16 << 10
)

// write writes records that look like JSON to all partitions, with an idempotent producer.
func (c *clusters) write(ctx context.Context, r row, topic string, records int) error {
	codec, err := client.Codec(r.codec)
	if err != nil {
		return err
	}

	producer, err := kgo.NewClient(kgo.SeedBrokers(c.from), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchSize),
		kgo.MaxBufferedRecords(50_000))
	if err != nil {
		return err
	}
	defer producer.Close()

	values := sampleValues()
	var failure kgo.FirstErrPromise
	for i := range records {
		record := &kgo.Record{Partition: int32(i/recordsPerBatch) % r.partitions, Value: values[i%len(values)]}
		producer.Produce(ctx, record, failure.Promise())
	}
	return failure.Err()
}

func sampleValues() (values [][]byte) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var value []byte
		for len(value) < recordSize {
			value = fmt.Appendf(value, `{"order":%d,"customer":"c-%x","status":"shipped","cents":%d},`,
				random.IntN(1e9), random.Uint32(), random.IntN(1e5))
		}
		values = append(values, value[:recordSize])
	}
	return values
}

// relay returns what it costs to read a pass from one socket and write it to another, which no copier can avoid.
func relay() (cost, error) {
	sender, in, err := socketPair()
	if err != nil {
		return cost{}, err
	}
	defer in.Close()

	out, receiver, err := socketPair()
	if err != nil {
		return cost{}, err
	}
	defer receiver.Close()

	var ends errgroup.Group
	ends.Go(func() error { return pump(sender, zeros{}) })
	ends.Go(func() error { _, err := io.Copy(io.Discard, receiver); return err })

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	before := threadTime()
	if err := pump(out, in); err != nil {
		return cost{}, err
	}
	return cost{cpu: threadTime() - before}, ends.Wait()
}

// pump copies a pass through a buffer, and closes to.
func pump(to net.Conn, from io.Reader) error {
	defer to.Close()

	_, err := io.CopyBuffer(struct{ io.Writer }{to}, io.LimitReader(from, int64(*size)<<20), make([]byte, 1<<20))
	return err
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

func socketPair() (dialed, accepted net.Conn, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()

	if dialed, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		return nil, nil, err
	}
	accepted, err = listener.Accept()
	return dialed, accepted, err
}

func threadTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_THREAD, &used) // it fails only for wrong arguments
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
