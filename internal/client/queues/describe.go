package queues

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	// countTime limits how long a topic is read to count its jobs.
	countTime = 3 * time.Second
	// maxCounted is the backlog above which offsets are counted instead of jobs.
	maxCounted = 200_000
)

// Description describes a queue.
type Description struct {
	Queue string `json:"queue"`
	// Waiting jobs need a worker, Delayed ones wait for their time or their next attempt, workers have the Running ones, and
	// the queue has given up on the Dead ones. A number that is unknown is nil.
	Waiting *int64 `json:"waiting"`
	Delayed *int64 `json:"delayed"`
	Running *int64 `json:"running"`
	Dead    *int64 `json:"dead"`
	// Estimated says that there were too many jobs to read, so Waiting may be too high and Delayed too low.
	Estimated bool `json:"estimated"`
	Workers   int  `json:"workers"`
	// Paused says that no job is delivered.
	Paused bool `json:"paused"`
	// Expired counts the jobs that lost their lock while their worker lived, since their partition's leader began.
	Expired int64 `json:"expired"`

	Partitions int    `json:"partitions"`
	DelayTopic string `json:"delay_topic"`
	DeadTopic  string `json:"dead_letter_topic"`

	Attempts        int64 `json:"attempts"`
	RetryDelayMs    int64 `json:"retry_delay_ms"`
	MaxRetryDelayMs int64 `json:"max_retry_delay_ms"`
	LockMs          int64 `json:"lock_ms"`
	KeepFinishedMs  int64 `json:"keep_finished_ms"`
	Ordered         bool  `json:"ordered"`
	// MaxRunMs is how long a living worker keeps a job, or 0 if the lock is fixed.
	MaxRunMs int64 `json:"max_run_ms"`
	// TTLMs is the time to live of jobs that have none of their own, and DedupMs how long an id is accepted only once.
	// 0 turns each off.
	TTLMs   int64 `json:"ttl_ms"`
	DedupMs int64 `json:"dedup_ms"`

	// Problems say what holds jobs up, and why numbers are unknown.
	Problems []string `json:"problems"`
}

// DescribeAll describes queues in the order of names, and returns a failure for each that it cannot.
func DescribeAll(ctx context.Context, cl *client.Client, names []string) (described []Description, fails []*failure.Error) {
	const atOnce = 8
	all := make([]Description, len(names))
	errs := make([]error, len(names))

	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, name := range names {
		group.Go(func() error {
			all[i], errs[i] = Describe(ctx, cl, name)
			return nil
		})
	}
	_ = group.Wait() // errs has the errors

	for i, err := range errs {
		if err != nil {
			fails = append(fails, failure.From(err))
		} else {
			described = append(described, all[i])
		}
	}

	return described, fails
}

// Describe describes a queue. It counts in the order in which jobs move, so one that moves meanwhile may count twice, but
// is not missed.
func Describe(ctx context.Context, cl *client.Client, name string) (Description, error) {
	d := Description{Queue: name, DelayTopic: DelayTopic(name), Problems: []string{}}
	if err := d.readSettings(ctx, cl); err != nil {
		return d, err
	}

	d.countWorkers(ctx, cl)

	pending := d.countPending(ctx, cl)
	backlog := d.countBacklog(ctx, cl)
	letters := d.countLetters(ctx, cl)
	if backlog == nil {
		return d, nil
	}

	d.Expired = backlog.Expired
	d.explainExpired()

	d.Waiting, d.Running = &backlog.Waiting, &backlog.Running
	if pending != nil {
		d.Delayed = new(*pending + backlog.Delayed)
	}
	if letters != nil {
		d.Dead = new(*letters + backlog.GivenUp)
	}
	return d, nil
}

func (d *Description) readSettings(ctx context.Context, cl *client.Client) error {
	configs := topicConfigs(ctx, cl, d.Queue)
	if err := checkIsQueue(ctx, cl, configs); err != nil {
		return err
	}
	d.KeepFinishedMs, _ = configs.Int(queue.KeyKeepFinished)
	d.TTLMs, _ = configs.Int(queue.KeyTTL)
	d.DedupMs, _ = configs.Int(dedup.KeyWindow)

	group := groupConfigs(ctx, cl, d.Queue)
	if group.Err != nil {
		return group.Failure("could not read the configuration of group %s", d.Queue)
	}
	d.Attempts, _ = group.Int(KeyAttempts)
	d.RetryDelayMs, _ = group.Int(KeyRetryDelay)
	d.MaxRetryDelayMs, _ = group.Int(KeyMaxRetryDelay)
	d.LockMs, _ = group.Int(KeyLock)
	d.MaxRunMs, _ = group.Int(queue.KeyMaxRun)
	d.Paused = shares.IsPaused(group)
	d.Ordered = group.Value(KeyOrdering) != "none"
	d.DeadTopic = group.Value(KeyDeadTopic)

	detail, err := topics.FindOne(ctx, cl, d.Queue)
	d.Partitions = len(detail.Partitions)
	return err
}

func (d *Description) addProblem(format string, args ...any) {
	d.Problems = append(d.Problems, fmt.Sprintf(format, args...))
}

// RetrySpan returns about how long a job that always fails takes to be dead.
func (d *Description) RetrySpan() time.Duration {
	return RetrySpan(d.Attempts, millis(d.RetryDelayMs), millis(d.MaxRetryDelayMs))
}

func (d *Description) countWorkers(ctx context.Context, cl *client.Client) {
	if group, _ := shares.Describe(ctx, cl, []string{d.Queue}); len(group) > 0 {
		d.Workers = len(group[0].Members)
		return
	}

	// The first worker creates the group, unless a consumer of an earlier release has taken its name.
	if others, _ := groups.Describe(ctx, cl, []string{d.Queue}, groups.WithOffsets); len(others) > 0 {
		d.addProblem("no worker can join, because a consumer group has its name, and consumers finish no jobs; %s",
			freeGroupName(d.Queue))
	}
}

func (d *Description) explainExpired() {
	if d.Expired == 0 {
		return
	}

	lost := humanize.Count(d.Expired, "job") + humanize.Pick(d.Expired, " lost its", " lost their") +
		" lock while the worker was alive, and may have run twice"
	if d.MaxRunMs == 0 {
		d.addProblem("%s; to extend the locks of living workers: %s", lost, leaseCommand(d.Queue))
	} else {
		d.addProblem("%s; a worker hangs, or needs more than the --max-run of %s",
			lost, humanize.Duration(millis(d.MaxRunMs)))
	}
}

// lacks reports a missing part, which has no jobs.
func (d *Description) lacks(part string) *int64 {
	d.addProblem("it has no %s; add that with: klamm queue create %s", part, humanize.Quote(d.Queue))
	return new(int64)
}

func (d *Description) countPending(ctx context.Context, cl *client.Client) *int64 {
	pending, err := delays.FindPending(ctx, cl, d.DelayTopic, delays.PendingOptions{Limit: 1, ReadFor: countTime})
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return d.lacks("delay topic")
	}
	if err != nil {
		d.addProblem("its delayed jobs could not be counted: %s", failure.Text(err))
		return nil
	}

	if stall := pending.Stall(); stall > 0 {
		remedy := delays.FindStall
		if !pending.Scheduler {
			remedy = delays.StartScheduler
		}
		d.addProblem("delayed jobs are %s late; %s", humanize.Duration(stall), remedy)
	}

	d.Estimated = d.Estimated || !pending.Complete
	return &pending.Records
}

// countBacklog adds up what the leaders of the partitions know, and the jobs that they have not looked at.
func (d *Description) countBacklog(ctx context.Context, cl *client.Client) *queue.Backlog {
	deliveries := shares.Ask(ctx, cl, d.Queue)
	if deliveries.LetterProblem != "" {
		d.addProblem("jobs that it gives up on stay in its topic, because %s cannot take them: %s",
			d.DeadTopic, deliveries.LetterProblem)
	}
	for _, b := range deliveries.Blocked {
		d.addProblem("partition %d delivers no later jobs while %s wait; see why its workers fail",
			b.Partition, humanize.Number(b.Waiting))
	}

	spans, err := records.Resolve(ctx, cl, []string{d.Queue}, nil, records.Whole(), true)
	if err != nil {
		d.addProblem("its jobs could not be counted: %s", failure.Text(err))
		return nil
	}

	total := queue.Backlog{Blocked: true}
	for i, span := range spans {
		at := slices.IndexFunc(deliveries.Backlogs, func(b queue.Backlog) bool { return b.Partition == span.Partition })
		if at < 0 {
			d.addProblem("no broker reports on the jobs of partition %d; try: %s", span.Partition, failure.TryHealth)
			return nil
		}

		b := deliveries.Backlogs[at]
		total.Waiting += b.Waiting
		total.Delayed += b.Delayed + span.Held // those wait for a transaction
		total.Running += b.Running
		total.GivenUp += b.GivenUp
		total.Expired += b.Expired
		total.Blocked = total.Blocked && (b.Blocked || b.Waiting == 0 && b.Next >= span.End)
		spans[i].Start = min(max(span.Start, b.Next), span.End)
	}

	unread, isExact := countJobs(ctx, cl, spans)
	total.Waiting += unread
	d.Estimated = d.Estimated || !isExact
	return &total
}

// countJobs reads the spans, because the markers of transactions take offsets too. If it cannot, it counts offsets.
func countJobs(ctx context.Context, cl *client.Client, spans []records.Span) (jobs int64, isExact bool) {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()

	count := func(*kgo.Record) error {
		jobs++
		return nil
	}

	offsets := records.Total(spans)
	o := records.ReadOptions{Committed: true, SkipDeleted: true} // a job that was trimmed no longer waits
	if offsets > maxCounted || offsets > 0 && records.Read(ctx, cl, spans, o, count) != nil {
		return offsets, false
	}

	return jobs, true
}

func (d *Description) countLetters(ctx context.Context, cl *client.Client) *int64 {
	if d.DeadTopic == "" {
		return d.lacks("dead letter topic")
	}

	spans, leftover, err := letterTopic{queue: d.Queue, name: d.DeadTopic}.unsettled(ctx, cl)
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return d.lacks("dead letter topic")
	}
	if err != nil {
		d.addProblem("its dead jobs could not be counted: %s", failure.Text(err))
		return nil
	}

	if leftover {
		d.addProblem("a retry or discard is running or was interrupted, " +
			"so metrics count too many dead jobs until the next one")
	}

	// Only a call that has left some jobs dead adds markers, one for hundreds of letters.
	letters, _ := countJobs(ctx, cl, spans)
	return &letters
}
