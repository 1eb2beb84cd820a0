package schedules

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// listWait is how long List waits for an open transaction, and pollInterval how often it looks.
	listWait     = 2 * time.Second
	pollInterval = 20 * time.Millisecond
)

var errHeld = errors.New("an open transaction in its delay topic hides the latest changes to its schedules, and holds them up")

// Schedule describes a schedule.
type Schedule struct {
	Queue string `json:"queue"`
	Name  string `json:"name"`
	Cron  string `json:"cron"`
	Zone  string `json:"zone"`
	// NextRun and LastRun are times with the zone's offset, or nil. NextRun is in the past while a run is owed.
	NextRun *string `json:"next_run_time"`
	LastRun *string `json:"last_run_time"`
	// TTLMs is the time to live of its jobs, or 0 if they have the queue's.
	TTLMs int64 `json:"ttl_ms"`
	// Key and Value are the first 200 bytes of the job's as text, or nil.
	Key   *string `json:"key"`
	Value *string `json:"value"`
	// Digest covers its whole Definition.
	Digest string `json:"-"`
}

// Listing has the schedules of a queue.
type Listing struct {
	// Items are sorted by name.
	Items []Schedule `json:"items"`
	// Problems say why schedules do not run.
	Problems []string `json:"problems"`
}

// List describes the schedules of a queue. It needs the right to read the queue's delay topic, and no scheduler.
func List(ctx context.Context, cl *client.Client, queue string) (Listing, error) {
	jobs := map[string]Schedule{}
	table, err := read(ctx, cl, queue, listWait, func(s recurring.Schedule, r *kgo.Record) {
		ttl := Definition{Headers: r.Headers}.TTL()
		digest := definitionOf(s, r).Digest()
		jobs[s.Name] = Schedule{TTLMs: ttl, Key: delays.Excerpt(r.Key), Value: delays.Excerpt(r.Value), Digest: digest}
	})

	l := Listing{Items: []Schedule{}, Problems: []string{}}
	if errors.Is(err, errHeld) {
		l.Problems = append(l.Problems, errHeld.Error()+"; see klamm txn list")
	} else if err != nil {
		return l, readFailure(err, queue)
	}

	var late time.Duration
	for _, name := range slices.Sorted(maps.Keys(table)) {
		s := table[name]
		item := jobs[name]
		item.Queue, item.Name = queue, name
		item.Cron, item.Zone = s.Cron, s.Zone
		item.NextRun, item.LastRun = timeIn(s.Next, s.Zone), timeIn(s.Last, s.Zone)
		l.Items = append(l.Items, item)

		if s.Err != nil {
			l.Problems = append(l.Problems, fmt.Sprintf("the times of schedule %s are unknown here: %v", name, s.Err))
		} else {
			late = max(late, cl.Now().Sub(time.UnixMilli(s.Next)))
		}
	}

	if late > delays.StalledAfter {
		l.Problems = append(l.Problems, explainLateness(ctx, cl, queue, late))
	}
	return l, nil
}

// Definitions returns the schedules of a queue with their whole jobs, by name.
func Definitions(ctx context.Context, cl *client.Client, queue string) (map[string]Definition, error) {
	all := map[string]Definition{}
	table, err := read(ctx, cl, queue, cl.Timeout, func(s recurring.Schedule, r *kgo.Record) { all[s.Name] = definitionOf(s, r) })
	if err != nil {
		return nil, readFailure(err, queue)
	}

	maps.DeleteFunc(all, func(name string, _ Definition) bool { return table[name].Name == "" })
	return all, nil
}

// read returns the schedules of a queue, and passes each of their records to visit. It returns them with errHeld if a
// transaction hides some records for longer than wait. A queue without a delay topic has none.
func read(ctx context.Context, cl *client.Client, queue string, wait time.Duration,
	visit func(recurring.Schedule, *kgo.Record)) (recurring.Table, error) {
	topic := queues.DelayTopic(queue)
	if err := client.Forbidden(ctx, auth.Read, auth.Topic, topic); err != nil {
		return nil, err
	}

	table := recurring.Table{}
	reader, err := delays.NewReader(ctx, cl, topic)
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return table, nil
	}
	if err != nil {
		return nil, err
	}
	defer reader.Close()

	add := func(r *kgo.Record) error {
		if !delays.IsSchedule(r) {
			return nil
		}

		name, err := delays.ApplySchedule(table, r)
		if s, exists := table[name]; exists {
			visit(s, r)
		}
		return err
	}

	// It reads up to the first high watermark, so that a caller sees its own changes.
	var waited time.Duration
	for end := int64(-1); end < 0 || reader.Offset(recurring.Partition) < end; {
		last, err := reader.Read(ctx, recurring.Partition, add)
		switch {
		case delays.IsTrimmed(err): // the skipped records may have removed schedules, and the others have later records
			clear(table)
			end = -1
		case err != nil:
			return nil, err
		case end < 0:
			end = last.HighWatermark
		case last.Next >= end || last.Next < last.End:
		case waited >= wait:
			return table, errHeld
		case !client.Sleep(ctx, pollInterval):
			return nil, ctx.Err()
		default:
			waited += pollInterval
		}
	}

	return table, nil
}

func readFailure(err error, queue string) *failure.Error {
	f := failure.Wrap(err, "could not read the schedules of queue %s", queue)
	switch {
	case f.Code == failure.CodeAuth:
		f.Try = "ask for the right to read topic " + queues.DelayTopic(queue)
	case errors.Is(err, errHeld):
		f.Code = failure.CodeTimeout
		f.Try = "klamm txn list"
	}

	return f
}

func explainLateness(ctx context.Context, cl *client.Client, queue string, late time.Duration) string {
	topic := queues.DelayTopic(queue)
	both := client.WithReadableConfig(ctx, topic, queue)
	if readOnly, ok := errors.AsType[*mirrored.Error](mirrored.Check(ctx, cl, both...)); ok {
		return "its schedules do not run here before a promotion of mirror " + readOnly.Mirror
	}

	remedy := delays.FindStall
	if schedulers, err := delays.Schedulers(ctx, cl, topic); err == nil && len(schedulers) == 0 {
		remedy = delays.StartScheduler
	}
	return fmt.Sprintf("a schedule is %s late; %s", humanize.Duration(late.Round(time.Second)), remedy)
}

// timeIn formats a time for a zone. It returns nil for 0.
func timeIn(millis int64, zone string) *string {
	if millis == 0 {
		return nil
	}

	location, err := recurring.LoadZone(zone)
	if err != nil {
		location = time.UTC
	}
	return new(time.UnixMilli(millis).In(location).Format(time.RFC3339))
}
