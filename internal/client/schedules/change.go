package schedules

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// Options configure Add and Remove.
type Options struct {
	// Force lets Add replace another schedule with the name, and Remove succeed without one. Neither then needs the right to
	// read the schedules.
	Force bool
	// DryRun changes nothing.
	DryRun bool
}

// Added is the result of Add.
type Added struct {
	// Changed is false if the schedule existed as it is.
	Changed bool `json:"changed"`
	// NextRun is its next time, with the zone's offset.
	NextRun string `json:"next_run_time"`
}

// Check returns an error if brokers would refuse a schedule for its name, its times or its headers.
func Check(name string, d Definition) error {
	if err := recurring.CheckName(name); err != nil {
		return err
	}
	if _, err := recurring.ParseCalendar(d.Cron, d.Zone); err != nil {
		return err
	}

	var ttl queue.TTL
	for _, h := range d.Headers {
		if recurring.IsHeader(strings.ToLower(h.Key)) {
			return fmt.Errorf("the header %s is a part of the schedule itself; leave it out of the job", h.Key)
		}
		if err := cmp.Or(recurring.CheckHeader(h.Key), ttl.Add(h.Key, h.Value)); err != nil {
			return err
		}
	}
	return nil
}

// CheckCluster returns an error if a cluster cannot have schedules yet.
func CheckCluster(ctx context.Context, cl *client.Client) error {
	if err := release.Require08(ctx, cl); err != nil {
		return failure.Wrap(err, "schedules need release 0.8")
	}
	return nil
}

// Add gives a queue a schedule. If another one has the name, that is a failure with CodeExists.
func Add(ctx context.Context, cl *client.Client, queue, name string, d Definition, o Options) (Added, error) {
	if err := Check(name, d); err != nil {
		return Added{}, failure.Invalid("%v", err)
	}
	if err := checkQueue(ctx, cl, queue); err != nil {
		return Added{}, err
	}

	calendar, _ := recurring.ParseCalendar(d.Cron, d.Zone) // Check has parsed it
	added := Added{Changed: true, NextRun: calendar.Next(cl.Now()).Format(time.RFC3339)}
	if !o.Force {
		all, err := Definitions(ctx, cl, queue)
		if err != nil {
			return Added{}, orWith(err, "--replace, which does not look for a schedule with that name")
		}

		old, exists := all[name]
		if exists && !old.Equal(d) {
			why := fmt.Sprintf("that one has the times %q in %s", old.Cron, old.Zone)
			if old.Cron == recurring.Normalize(d.Cron) && old.Zone == cmp.Or(d.Zone, recurring.DefaultZone) {
				why = "that one has the same times, and another job"
			}

			return Added{}, &failure.Error{
				Code: failure.CodeExists,
				What: fmt.Sprintf("queue %s has another schedule named %s", queue, name),
				Why:  why,
				Try:  "another name, or --replace",
			}
		}
		added.Changed = !exists
	}

	if o.DryRun || !added.Changed {
		return added, nil
	}
	return added, Put(ctx, cl, queue, name, d)
}

// Remove takes a schedule off a queue. The jobs that it has sent stay.
func Remove(ctx context.Context, cl *client.Client, queue, name string, o Options) error {
	if err := recurring.CheckName(name); err != nil {
		return failure.Invalid("%v", err)
	}
	if err := checkQueue(ctx, cl, queue); err != nil {
		return err
	}

	if !o.Force {
		table, err := read(ctx, cl, queue, cl.Timeout, func(recurring.Schedule, *kgo.Record) {})
		if err != nil {
			return orWith(readFailure(err, queue), "--if-exists, which does not look for the schedule")
		}
		if _, exists := table[name]; !exists {
			list := "klamm queue schedule list " + humanize.Quote(queue)
			return failure.Missing("schedule", name, list, slices.Sorted(maps.Keys(table)))
		}
	}

	if o.DryRun {
		return nil
	}
	return Put(ctx, cl, queue, name, Definition{Cron: recurring.Never})
}

// Put appends the record that adds or replaces a schedule, or removes it with recurring.Never. It leaves all checks to the
// brokers.
func Put(ctx context.Context, cl *client.Client, queue, name string, d Definition) error {
	r := &kgo.Record{Topic: queues.DelayTopic(queue), Partition: recurring.Partition, Key: d.Key, Value: d.Value}
	r.Headers = append(slices.Clone(d.Headers),
		kgo.RecordHeader{Key: recurring.HeaderName, Value: []byte(name)},
		kgo.RecordHeader{Key: delay.HeaderDeliverAt, Value: []byte(d.Cron)})
	if d.Zone != "" {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: recurring.HeaderZone, Value: []byte(d.Zone)})
	}

	producer, err := cl.Config.Connect(ctx, records.FixedPartitioner(), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()

	w := records.NewWriter(ctx, producer, nil, nil)
	w.Write(r, nil)
	w.Flush()
	w.Close()

	if f := w.Failure(r.Topic); f != nil {
		f.What = fmt.Sprintf("could not change schedule %s of queue %s", name, queue)
		if strings.Contains(f.Try, "--encode") { // the writer's remedy is for klamm produce
			f.Try = "klamm queue schedule add --encode, which converts JSON with the queue's schema"
		}
		return f
	}
	return nil
}

// checkQueue returns an error if a queue is known to be unable to have schedules. Their record must not go to an ordinary topic.
func checkQueue(ctx context.Context, cl *client.Client, queue string) error {
	if err := queues.Check(ctx, cl, queue); err != nil {
		return err
	}
	if err := CheckCluster(ctx, cl); err != nil {
		return err
	}

	topic, err := delays.Describe(ctx, cl, queues.DelayTopic(queue))
	switch {
	case err == nil && topic.Target == queue:
		return nil
	case err == nil || failure.From(err).Code == failure.CodeNotFound:
		return &failure.Error{
			Code: failure.CodeNotFound, What: "queue " + queue + " has no delay topic",
			Try: "klamm queue create " + humanize.Quote(queue),
		}
	case failure.From(err).Code == failure.CodeAuth: // a sender need not be allowed to see how a queue is set up
		return nil
	}

	return err
}

// orWith adds a second remedy to a failure to read the schedules.
func orWith(err error, remedy string) error {
	f := failure.From(err)
	if f.Code == failure.CodeAuth || f.Code == failure.CodeTimeout {
		f.Try += "; or " + remedy
	}
	return f
}
