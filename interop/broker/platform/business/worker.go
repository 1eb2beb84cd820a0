package business

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// RunWorker takes jobs from the share group, and accepts each once its receipt is stored. So it does a job at least once.
func RunWorker(ctx context.Context, a Access) error {
	trust, err := a.TLS()
	if err != nil {
		return err
	}

	cl, err := kgo.NewClient(
		kgo.SeedBrokers(a.Brokers...),
		kgo.DialTLSConfig(trust),
		kgo.SASL(a.login()),
		kgo.ShareGroup(Workers),
		kgo.ConsumeTopics(Jobs),
		kgo.MetadataMinAge(250*time.Millisecond),
	)
	if err != nil {
		return err
	}
	defer cl.Close()

	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		if err := doJobs(ctx, cl, fetches.Records()); err != nil {
			return err
		}
		if err := fetches.Err(); err != nil {
			return err
		}
	}

	return ctx.Err()
}

func doJobs(ctx context.Context, cl *kgo.Client, jobs []*kgo.Record) error {
	var receipts []*kgo.Record
	for _, job := range jobs {
		receipts = append(receipts, &kgo.Record{Topic: Receipts, Key: job.Key, Value: job.Value})
	}

	verdict := kgo.AckAccept
	err := cl.ProduceSync(ctx, receipts...).FirstErr()
	if err != nil {
		verdict = kgo.AckRelease
	}

	for _, job := range jobs {
		job.Ack(verdict)
	}

	return err
}
