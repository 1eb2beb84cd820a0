//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// client is a library that can run a pipeline until ctx ends.
type client struct {
	name string
	run  func(ctx context.Context, j job) error
}

// job is what a client needs to run its pipeline.
type job struct {
	addrs        []string
	source, sink string
	producing    context.Context // the producer stops when it ends
	out, log     io.Writer       // for the lines that pipeline describes, and for everything else
}

// pipelinesDir has the programs of the other languages. Like the launcher of Apache Kafka, it is found from the
// repository's root.
const pipelinesDir = "interop/broker/nemesis/pipelines/"

func runJava(ctx context.Context, j job) error {
	classes, err := launcher.KafkaClassPath(ctx, "broker")
	if err != nil {
		return fmt.Errorf("find the Java client: %w", err)
	}
	return j.runProgram(ctx, "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", classes, pipelinesDir+"Pipeline.java")
}

func runLibrdkafka(ctx context.Context, j job) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	return j.runProgram(ctx, filepath.Join(cache, "klamm-interop/new-clients/venv/bin/python"), pipelinesDir+"pipeline.py")
}

// runProgram runs a pipeline as a process, whose producer stops when its standard input ends.
func (j job) runProgram(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program,
		append(args, strings.Join(j.addrs, ","), j.source, j.sink, strconv.Itoa(partitions))...)
	cmd.Stdout, cmd.Stderr = j.out, j.log
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer context.AfterFunc(j.producing, func() { input.Close() })()
	return cmd.Run()
}

func runFranzGo(ctx context.Context, j job) error {
	var producer sync.WaitGroup
	defer producer.Wait()
	producer.Go(func() {
		if err := j.produce(ctx); err != nil {
			fmt.Fprintln(j.out, "refused:", err)
		}
		fmt.Fprintln(j.out, "flushed")
	})
	for ctx.Err() == nil {
		fmt.Fprintln(j.log, "the copier starts again:", j.copy(ctx))
	}
	return ctx.Err()
}

func (j job) options(more ...kgo.Opt) []kgo.Opt {
	opts := append(dial(j.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5*time.Second))
	return append(opts, more...)
}

func (j job) produce(ctx context.Context) error {
	cl, err := kgo.NewClient(j.options(kgo.DefaultProduceTopic(j.source), kgo.UnknownTopicRetries(-1),
		kgo.MaxBufferedRecords(1<<20))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for n := 0; pause(j.producing, 10*time.Millisecond) == nil; n++ {
		cl.Produce(ctx, &kgo.Record{Partition: int32(n % partitions), Value: fmt.Append(nil, n)}, func(r *kgo.Record, err error) {
			if err != nil {
				fmt.Fprintf(j.out, "refused %s: %v\n", r.Value, err)
				return
			}
			fmt.Fprintf(j.out, "acked %d %d %s\n", r.Partition, r.Offset, r.Value)
		})
	}
	return cl.Flush(ctx)
}

// copy copies until ctx ends or something fails. After an abort, the session goes back to the committed offsets by itself.
func (j job) copy(ctx context.Context) error {
	s, err := kgo.NewGroupTransactSession(j.options(
		kgo.TransactionalID(j.sink),
		kgo.TransactionTimeout(30*time.Second),
		kgo.ConsumerGroup(j.sink),
		kgo.SessionTimeout(10*time.Second),
		kgo.ConsumeTopics(j.source),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(500*time.Millisecond),
	)...)
	if err != nil {
		return err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, s.Close)() // a record that may have been written is sent again without end otherwise
	for n := 1; ; n++ {
		var copies []*kgo.Record
		for len(copies) == 0 {
			if err := pause(ctx, 100*time.Millisecond); err != nil {
				return err
			}
			s.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				copies = append(copies, &kgo.Record{Topic: j.sink, Partition: r.Partition, Value: r.Value})
			})
		}
		if err := s.Begin(); err != nil {
			return err
		}
		commit := s.ProduceSync(ctx, copies...).FirstErr() == nil && n%5 != 0
		committed, err := s.End(ctx, kgo.TransactionEndTry(commit))
		switch {
		case err != nil:
			return err
		case committed:
			fmt.Fprintln(j.out, "committed")
		default:
			fmt.Fprintln(j.out, "aborted")
		}
	}
}
