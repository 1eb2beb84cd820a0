package guide_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// patience is how long a test waits. Only one that fails takes that long.
const patience = 2 * time.Minute

// work is the program of docs/build/share-groups.md.

// work handles records until ctx ends. Other workers can run the same code.
func work(ctx context.Context, client *kgo.Client, handle func(*kgo.Record) error) {
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if err := handle(r); err != nil {
				r.Ack(kgo.AckRelease) // another worker gets it; AckReject gives up on it
				return
			}
			r.Ack(kgo.AckAccept)
		})
	}
}

// share starts a broker, configures a share group, and writes records. It returns a function that makes clients.
func share(t *testing.T, group string, config map[string]string, records []*kgo.Record) (client func(...kgo.Opt) *kgo.Client) {
	broker, err := klamm.Start(t.Context(), klamm.Options{Config: map[string]string{ // however long a busy machine needs for a record
		"group.share.record.lock.duration.ms": "600000", "group.share.max.record.lock.duration.ms": "600000"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Close() })
	client = func(opts ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()), kgo.AllowAutoTopicCreation()}, opts...)...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	producer := client()
	defer producer.Close()
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": kadm.StringPtr("true")}, "dlq.thumbnails"); err != nil {
		t.Fatal(err)
	}
	settings := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for key, value := range config {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	settings.Resources = append(settings.Resources, r)
	if a, err := settings.RequestWith(t.Context(), producer); err != nil || a.Resources[0].ErrorCode != 0 {
		t.Fatal(err, a)
	}
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return client
}

// Four workers share a topic of one partition. One picture cannot be handled at first, and another one never.
func TestWorkersShareATopic(t *testing.T) {
	const pictures = 200
	var records []*kgo.Record
	for i := range pictures {
		records = append(records, &kgo.Record{Topic: "pictures", Value: fmt.Append(nil, i)})
	}
	client := share(t, "thumbnails", map[string]string{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.thumbnails",
		"errors.deadletterqueue.copy.record.enable": "true", "klamm.share.redelivery.delay.ms": "1"}, records)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var mu sync.Mutex
	tries, done := map[string]int{}, 0
	handle := func(r *kgo.Record) error {
		mu.Lock()
		defer mu.Unlock()
		picture := string(r.Value)
		if tries[picture]++; picture == "13" || picture == "42" && tries[picture] < 3 {
			return errors.New("the picture cannot be read")
		}
		done++
		return nil
	}
	var workers sync.WaitGroup
	for range 4 {
		c := client(kgo.ShareGroup("thumbnails"), kgo.ConsumeTopics("pictures"), kgo.ShareMaxRecords(10))
		workers.Go(func() {
			defer c.Close()
			work(ctx, c, handle)
		})
	}
	letters := client(kgo.ConsumeTopics("dlq.thumbnails"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer letters.Close()
	letters.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
		if string(r.Value) != "13" || len(r.Headers) != 6 {
			t.Errorf("the dead letter is %s with %v", r.Value, r.Headers)
		}
	})
	testcluster.Until(t, "the other pictures are done", func(context.Context) bool {
		mu.Lock()
		defer mu.Unlock()
		return done == pictures-1
	})
	cancel()
	workers.Wait()
	for i := range pictures {
		want := map[int]int{13: 5, 42: 3}[i]
		if got := tries[fmt.Sprint(i)]; got != max(want, 1) {
			t.Errorf("picture %d was tried %d times, want %d", i, got, max(want, 1))
		}
	}
}

// Four workers share the orders of some customers. Those of a customer come in order, and to one worker at a time. An order that
// is released comes again after a while, before the customer's next one.
func TestWorkersGetTheRecordsOfAKeyInOrder(t *testing.T) {
	const customers, orders, delay = 20, 30, 50 * time.Millisecond
	var records []*kgo.Record
	for i := range customers * orders {
		records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "customer ", i%customers), Value: fmt.Append(nil, i/customers)})
	}
	client := share(t, "billing", map[string]string{"share.auto.offset.reset": "earliest", "klamm.share.ordering": "key", "klamm.share.redelivery.delay.ms": fmt.Sprint(delay.Milliseconds())}, records)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var mu sync.Mutex // guards the variables below
	billed, done := map[string]int{}, 0
	holder, released := map[string]int{}, map[string]time.Time{}
	bill := func(r *kgo.Record) kgo.AckStatus {
		customer, order := string(r.Key), string(r.Value)
		if want := fmt.Sprint(billed[customer]); order != want {
			t.Errorf("%s: order %s comes before order %s", customer, order, want)
		}
		if at, ok := released[customer]; ok && time.Since(at) < delay {
			t.Errorf("%s: order %s comes again after %s", customer, order, time.Since(at))
		}
		delete(released, customer)
		if order == "7" && r.DeliveryCount() == 1 {
			return kgo.AckRelease
		}
		billed[customer]++
		if done++; done == customers*orders {
			cancel()
		}
		return kgo.AckAccept
	}
	var workers sync.WaitGroup
	for worker := range 4 {
		c := client(kgo.ShareGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ShareMaxRecords(50), kgo.ShareMaxRecordsStrict())
		workers.Go(func() {
			defer c.Close()
			for ctx.Err() == nil {
				got := c.PollFetches(ctx).Records()
				mu.Lock()
				for _, r := range got {
					if other, ok := holder[string(r.Key)]; ok && other != worker {
						t.Errorf("the workers %d and %d have orders of %s", other, worker, r.Key)
					}
					holder[string(r.Key)] = worker
				}
				mu.Unlock()
				time.Sleep(time.Millisecond)
				mu.Lock()
				status := make([]kgo.AckStatus, len(got))
				back := map[string]bool{}
				for i, r := range got {
					if status[i] = kgo.AckRelease; !back[string(r.Key)] {
						status[i] = bill(r)
					}
					back[string(r.Key)] = status[i] == kgo.AckRelease
				}
				for _, r := range got {
					if delete(holder, string(r.Key)); back[string(r.Key)] {
						released[string(r.Key)] = time.Now()
					}
				}
				mu.Unlock()
				for i, r := range got {
					r.Ack(status[i])
				}
			}
		})
	}
	workers.Wait()
	if done != customers*orders {
		t.Errorf("%d of %d orders are billed", done, customers*orders)
	}
}

// One job fails and waits for an hour. The jobs behind it are more than the group may lock, and all jobs with other
// keys get done.
func TestOtherJobsAreDoneWhileOneWaitsForItsRetry(t *testing.T) {
	for _, ordering := range []string{"none", "key_strict"} {
		t.Run(ordering, func(t *testing.T) {
			const others = 6000
			records := []*kgo.Record{{Topic: "jobs", Key: []byte("bad"), Value: []byte("first")}}
			for i := range others {
				records = append(records, &kgo.Record{Topic: "jobs", Key: fmt.Append(nil, i%1000)})
			}
			records = slices.Insert(records, 1, &kgo.Record{Topic: "jobs", Key: []byte("bad"), Value: []byte("second")})
			client := share(t, "workers", map[string]string{
				"share.auto.offset.reset": "earliest", "klamm.share.ordering": ordering,
				"klamm.share.redelivery.delay.ms": "3600000",
			}, records)

			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			worker := client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
			defer worker.Close()

			done, failed := 0, []string{}
			work(ctx, worker, func(r *kgo.Record) error {
				if string(r.Key) == "bad" {
					failed = append(failed, string(r.Value))
					return errors.New("it fails")
				}
				if done++; done == others {
					cancel()
				}
				return nil
			})

			want := map[string][]string{"none": {"first", "second"}, "key_strict": {"first"}}[ordering]
			if done != others || !slices.Equal(failed, want) {
				t.Errorf("%d of %d jobs are done, and %v have failed, want %v", done, others, failed, want)
			}
		})
	}
}
