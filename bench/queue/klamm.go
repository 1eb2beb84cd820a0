package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/testing/launcher"
)

func (b *bench) startKlamm(ctx context.Context) (s side, err error) {
	dev := launcher.DevCommand(*klamm, address(0), "admin.listener=", "klamm.services=scheduler")
	s.pid, err = b.start(ctx, address(0), append(dev, "--data-dir", filepath.Join(b.dir, "klamm"))...)
	if err != nil {
		return s, err
	}

	config, err := client.NewConfig(map[string]string{"bootstrap.servers": address(0), "compression.type": "none"}, nil)
	if err != nil {
		return s, err
	}
	cl, err := config.Connect(ctx, sharemember.ClientOption())
	if err != nil {
		return s, err
	}

	s.send = func(ctx context.Context, l load) error { return sendToKlamm(ctx, config, l) }
	s.work = func(ctx context.Context, l load) error { return workOnKlamm(ctx, cl, l) }
	if _, err := queues.Create(ctx, cl, name, queues.Spec{}); err != nil || !*ids {
		return s, err
	}

	window := []kadm.AlterConfig{{Name: dedup.KeyWindow, Value: new(fmt.Sprint(time.Hour.Milliseconds()))}}
	altered, err := cl.Admin.AlterTopicConfigs(ctx, window, name)
	if err != nil {
		return s, err
	}
	return s, altered[0].Err
}

func sendToKlamm(ctx context.Context, config *client.Config, l load) error {
	opts := []kgo.Opt{kgo.ProducerLinger(0), kgo.MaxBufferedRecords(l.window)}
	if *ids {
		opts = append(opts, records.FixedPartitioner())
	}

	cl, err := config.Connect(ctx, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()

	job := make([]byte, jobBytes)
	var results kgo.FirstErrPromise
	pass := rand.Text() // no id may come back in a later pass
	for i := range l.jobs {
		r := &kgo.Record{Topic: name, Value: job}
		if *ids {
			r.Partition = -1
			r.Headers = []kgo.RecordHeader{{Key: queue.HeaderID, Value: strconv.AppendInt([]byte(pass), int64(i), 10)}}
		}
		cl.Produce(ctx, r, results.Promise())
	}

	return results.Err()
}

func workOnKlamm(ctx context.Context, cl *client.Client, l load) error {
	tally, err := queues.Work(ctx, cl, name, queues.WorkOptions{
		Parallel: l.window,
		Limit:    int64(l.jobs),
		Handle:   func(*kgo.Record) (sharemember.Verdict, error) { return sharemember.Accept, nil },
		Note:     log.Printf,
	})
	if err == nil && tally.Done != int64(l.jobs) {
		return fmt.Errorf("only %d of %d jobs are done", tally.Done, l.jobs)
	}

	return err
}
