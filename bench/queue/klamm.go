package main

import (
	"context"
	"fmt"
	"log"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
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
	_, err = queues.Create(ctx, cl, name, queues.Spec{})
	return s, err
}

func sendToKlamm(ctx context.Context, config *client.Config, l load) error {
	cl, err := config.Connect(ctx, kgo.ProducerLinger(0), kgo.MaxBufferedRecords(l.window))
	if err != nil {
		return err
	}
	defer cl.Close()

	job := make([]byte, jobBytes)
	var results kgo.FirstErrPromise
	for range l.jobs {
		cl.Produce(ctx, &kgo.Record{Topic: name, Value: job}, results.Promise())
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
