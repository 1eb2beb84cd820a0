//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/protocol/record"
)

// This file has the healthy traffic, and the faults of applications.

// recordAge is how old the records of groups that are behind seem, so that the shipped thresholds for ages can stay.
const recordAge = 2 * time.Hour

// startTraffic starts a producer, and a group that keeps up. They run to the end, and give the dashboards data.
func (c *cluster) startTraffic(ctx context.Context) error {
	err := c.do(ctx,
		"topic create orders -p 6 -r 3 -c remote.storage.enable=true --wait",
		"quota set --client-id-default --produce 1GB --consume 1GB --request-time 1000",
	)
	if err != nil {
		return err
	}

	consumer, err := c.connect(ctx, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.AutoCommitInterval(time.Second))
	if err != nil {
		return err
	}
	repeat(ctx, func() { consumer.PollFetches(ctx) })

	return c.keepProducing(ctx, "orders", 0, 100)
}

// keepProducing sends records of some age and size until ctx ends. Faults make some of them fail.
func (c *cluster) keepProducing(ctx context.Context, topic string, age time.Duration, size int) error {
	cl, err := c.connect(ctx, kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}

	repeat(ctx, func() {
		cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, size), Timestamp: time.Now().Add(-age)})
	})
	return nil
}

// produce sends count records of some size, each in a batch of its own.
func (c *cluster) produce(ctx context.Context, topic string, count, size int) error {
	cl, err := c.connect(ctx, kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}

	for range count {
		r := &kgo.Record{Topic: topic, Key: []byte("key"), Value: make([]byte, size), Timestamp: time.Now().Add(-recordAge)}
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// running returns a remedy that runs some commands.
func (c *cluster) running(lines ...string) remedy {
	return func(ctx context.Context) error { return c.do(ctx, lines...) }
}

func (c *cluster) sendLargeRecords(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "topic create narrow -p 1 -r 3 -c max.message.bytes=1000 --wait"); err != nil {
		return nil, err
	}
	return c.running(), c.keepProducing(ctx, "narrow", 0, 2000)
}

// sendHTTP is a probe that is pointed at the port for Kafka's protocol.
func (c *cluster) sendHTTP(ctx context.Context) (remedy, error) {
	repeat(ctx, func() {
		if conn, err := net.Dial("tcp", c.address(clientPorts, victim)); err == nil {
			_, _ = fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: klamm\r\n\r\n") // the alert shows whether it has arrived
			_ = conn.Close()
		}
	})
	return c.running(), nil
}

// hangTransaction sends records of a transaction that no coordinator knows, as a late request of an old client does.
func (c *cluster) hangTransaction(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "topic create ledger --assign 1:2:3 --wait"); err != nil {
		return nil, err
	}
	cl, err := c.connect(ctx, kgo.MaxVersions(kversion.V3_9_0()))
	if err != nil {
		return nil, err
	}

	builder := record.NewBuilder(nil, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: 1 << 40}})
	builder.Append(time.Now().UnixMilli(), nil, []byte("late"))
	batch, err := builder.Finish()
	if err != nil {
		return nil, err
	}

	request := kmsg.NewPtrProduceRequest()
	request.TransactionID = new("gone")
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      "ledger",
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	response, err := request.RequestWith(ctx, cl.Broker(1))
	if err != nil {
		return nil, err
	}

	return c.running("txn abort --hanging ledger -y"), kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// beginGroup creates a topic with old records, and a group of the same name that has read the first.
func (c *cluster) beginGroup(ctx context.Context, name string) error {
	if err := c.do(ctx, "topic create "+name+" -p 1 -r 3 --wait"); err != nil {
		return err
	}
	if err := c.produce(ctx, name, 3, 10); err != nil {
		return err
	}
	return c.do(ctx, fmt.Sprintf("consume %[1]s -g %[1]s -o start -n 1", name))
}

// hangConsumer is a member that sends heartbeats, but never commits again.
func (c *cluster) hangConsumer(ctx context.Context) (remedy, error) {
	if err := c.beginGroup(ctx, "hung"); err != nil {
		return nil, err
	}

	_, err := c.connect(ctx, kgo.ConsumerGroup("hung"), kgo.ConsumeTopics("hung"), kgo.DisableAutoCommit())
	return c.running("consume hung -g hung -n 2"), err
}

// neverCommit is a member that hangs before its first commit.
func (c *cluster) neverCommit(ctx context.Context) (remedy, error) {
	if err := errors.Join(c.do(ctx, "topic create new -p 1 -r 3 --wait"), c.produce(ctx, "new", 3, 10)); err != nil {
		return nil, err
	}

	_, err := c.connect(ctx, kgo.ConsumerGroup("new"), kgo.ConsumeTopics("new"), kgo.DisableAutoCommit())
	return c.running("consume new -g new -o start -n 3"), err
}

// stopConsumer is an application that has stopped while its producers go on.
func (c *cluster) stopConsumer(ctx context.Context) (remedy, error) {
	if err := c.beginGroup(ctx, "stopped"); err != nil {
		return nil, err
	}
	return c.running("group delete stopped -y"), c.keepProducing(ctx, "stopped", recordAge, 10)
}

// stopWorker is a queue whose only worker has gone after one job.
func (c *cluster) stopWorker(ctx context.Context) (remedy, error) {
	const work = "queue work emails -n 1 -- true"

	if err := c.do(ctx, "queue create emails -p 1"); err != nil {
		return nil, err
	}
	err := errors.Join(c.produce(ctx, "emails", 1, 10), c.do(ctx, work), c.produce(ctx, "emails", 1, 10))
	return c.running(work), err
}

// holdPartitions is a queue that grows while it has a job, and no worker yet.
func (c *cluster) holdPartitions(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "queue create refunds -p 1"); err != nil {
		return nil, err
	}

	err := errors.Join(c.produce(ctx, "refunds", 1, 10), c.do(ctx, "topic add-partitions refunds --to 2"))
	return c.running("queue work refunds -n 1 -- true"), err
}

func (c *cluster) failJob(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "queue create payments -p 1 --attempts 2"); err != nil {
		return nil, err
	}
	if err := c.produce(ctx, "payments", 1, 10); err != nil {
		return nil, err
	}

	stopped := repeat(ctx, func() { _ = c.do(ctx, "queue work payments -- false") }) // it ends with the fault
	return func(ctx context.Context) error {
		stopped()
		return c.do(ctx, "queue retry payments", "queue work payments -n 1 -- true")
	}, nil
}
