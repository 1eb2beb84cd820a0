package demo

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// queueEmails is the shop's job queue, and topicDeadEmails has its dead jobs.
	queueEmails     = "emails"
	topicDeadEmails = "dlq.emails"
	// pastEmails is how many jobs the queue has when the demo starts. The worker rejects the first deadEmails of them.
	pastEmails = 20
	deadEmails = 3
	// emailsPerReminder says how many jobs there are for each one that waits for reminderDelay.
	emailsPerReminder = 4
	reminderDelay     = time.Minute

	// The worker runs parallelEmails jobs at a time, and each takes emailTime.
	parallelEmails = 8
	emailTime      = 800 * time.Millisecond
	// eventsPerEmail is how many of the shop's events happen for each job.
	eventsPerEmail = 10
	// maxEmailsPerSecond is less than the worker can do. Retention spares waiting jobs, so a backlog would grow without limit.
	maxEmailsPerSecond = 6
)

// createEmails creates the queue with its first jobs.
func createEmails(ctx context.Context, cl *client.Client) error {
	spec := queues.Spec{Partitions: 1, Topic: map[string]string{"segment.bytes": segmentBytes}}
	if _, err := queues.Create(ctx, cl, queueEmails, spec); err != nil {
		return err
	}

	var jobs []*kgo.Record
	for n := range pastEmails {
		jobs = append(jobs, email(n))
	}
	return cl.ProduceSync(ctx, jobs...).FirstErr()
}

// email returns the job with a number.
func email(n int) *kgo.Record {
	to := customerID(n % customers)
	job := &kgo.Record{Topic: queueEmails, Key: []byte(to)}

	template := "receipt"
	if n%emailsPerReminder == 0 {
		template = "reminder"
		job.Topic = queues.DelayTopic(queueEmails)
		job.Headers = []kgo.RecordHeader{
			{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, reminderDelay.Milliseconds(), 10)},
		}
	}

	job.Value = fmt.Appendf(nil, `{"to":"%s@example.com","template":%q}`, to, template)
	return job
}

// sendEmails adds jobs in proportion to the load.
func (d *demo) sendEmails(ctx context.Context) {
	cl, err := d.client()
	if err != nil {
		return
	}
	defer cl.Close()

	n := pastEmails
	for due := int64(0); client.Sleep(ctx, time.Second); due %= eventsPerEmail {
		due += d.load.Load()
		for range min(due/eventsPerEmail, maxEmailsPerSecond) {
			if err := cl.ProduceSync(ctx, email(n)).FirstErr(); err != nil {
				if ctx.Err() == nil {
					d.app.Say("warning: queue %s gets no further jobs, because sending one failed: %v", queueEmails, err)
				}
				return
			}
			n++
		}
	}
}

// workOnEmails runs the queue's worker. A retried job has a new offset, so it succeeds.
func (d *demo) workOnEmails(ctx context.Context) {
	cl, err := d.connect(ctx, kgo.ClientID("mailer"), sharemember.ClientOption())
	if err != nil {
		return
	}
	defer cl.Close()

	warn := func(format string, args ...any) {
		if ctx.Err() == nil {
			d.app.Say("warning: the worker of queue %s: %s", queueEmails, fmt.Sprintf(format, args...))
		}
	}
	handle := func(job *kgo.Record) (sharemember.Verdict, error) {
		if job.Offset < deadEmails {
			return sharemember.Reject, nil
		}

		client.Sleep(ctx, emailTime)
		return sharemember.Accept, nil
	}

	_, err = queues.Work(ctx, cl, queueEmails, queues.WorkOptions{Parallel: parallelEmails, Handle: handle, Note: warn})
	if err != nil {
		warn("%v", err)
	}
}
