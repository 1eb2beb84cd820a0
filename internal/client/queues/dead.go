package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
)

// previewBytes limits the key and the value of a DeadJob.
const previewBytes = 200

// DeadJob describes a job that its queue has given up on.
type DeadJob struct {
	// ID is the job's JobID. Jobs share it only if their senders have given them the same.
	ID string `json:"id"`
	// Place is the PARTITION:OFFSET at which the job has died.
	Place string `json:"place"`
	// SentAt and DiedAt are in ms since 1970.
	SentAt   int64 `json:"sent_at"`
	DiedAt   int64 `json:"died_at"`
	Attempts int   `json:"attempts"`
	// Reason is what its last worker has said, or else what the broker knows.
	Reason string `json:"reason"`
	// Key and Value are the beginnings of the job's, as valid UTF-8. Bytes is the size of the whole value.
	Key   string `json:"key"`
	Value string `json:"value"`
	Bytes int    `json:"bytes"`
}

// ListDead returns up to limit dead jobs of a queue, sorted by time, and whether it has more. A limit of 0 means all.
func ListDead(ctx context.Context, cl *client.Client, name string, limit int) (jobs []DeadJob, more bool, err error) {
	var o DeadOptions
	if limit > 0 {
		o.Limit = int64(limit) + 1
	}

	jobs = []DeadJob{}
	err = ReadDead(ctx, cl, name, o, func(job DeadJob, _ *kgo.Record) { jobs = append(jobs, job) })
	if err != nil {
		return nil, false, err
	}

	more = limit > 0 && len(jobs) > limit
	if more {
		jobs = jobs[:limit]
	}

	slices.SortStableFunc(jobs, func(x, y DeadJob) int { return cmp.Compare(x.DiedAt, y.DiedAt) })
	return jobs, more, nil
}

// DeadOptions configure ReadDead.
type DeadOptions struct {
	// Filter selects jobs. It is called by several goroutines. Nil selects all.
	Filter func(DeadJob, *kgo.Record) bool
	// Limit stops reading after this many selected jobs. 0 is no limit.
	Limit int64
}

// ReadDead passes the dead jobs of a queue to each, with their dead letters, which have the whole key and value.
func ReadDead(ctx context.Context, cl *client.Client, name string, o DeadOptions, each func(DeadJob, *kgo.Record)) error {
	letters, err := findLetters(ctx, cl, name)
	if err != nil {
		return err
	}
	spans, _, err := letters.unsettled(ctx, cl)
	if err != nil {
		return err
	}

	read := records.ReadOptions{Committed: true, Limit: o.Limit, NoSecrets: o.Filter != nil}
	read.SkipDeleted = true // a job that somebody retries or discards meanwhile is no longer dead
	read.Filter = func(letter *kgo.Record) bool {
		return letters.isOwn(letter) && (o.Filter == nil || o.Filter(deadJobOf(letter), letter))
	}

	err = records.Read(ctx, cl, spans, read, func(letter *kgo.Record) error {
		each(deadJobOf(letter), letter)
		return nil
	})
	if err != nil {
		return failure.Wrap(err, "could not read the dead jobs of queue %s", name)
	}
	return nil
}

// DeadTopicID returns the id of a queue's dead letter topic. Places and an Extent are valid only for one id, because a new
// queue with the same name uses the same offsets again.
func DeadTopicID(ctx context.Context, cl *client.Client, name string) (kadm.TopicID, error) {
	letters, err := findLetters(ctx, cl, name)
	if err != nil {
		return kadm.TopicID{}, err
	}

	detail, err := topics.FindOne(ctx, cl, letters.name)
	return detail.ID, err
}

func deadJobOf(letter *kgo.Record) DeadJob {
	preview := func(b []byte) string { return strings.ToValidUTF8(string(b[:min(len(b), previewBytes)]), "\uFFFD") }

	who := shares.JobOf(letter)
	job := DeadJob{
		ID:     who.ID,
		Place:  placeOf(letter),
		SentAt: who.Origin.Time,
		DiedAt: letter.Timestamp.UnixMilli(),
		Reason: shares.LetterHeader(letter, "message"),
		Key:    preview(letter.Key),
		Value:  preview(letter.Value),
		Bytes:  len(letter.Value),
	}
	job.Attempts, _ = strconv.Atoi(shares.LetterHeader(letter, "delivery.count")) // 0 means unknown

	for _, h := range letter.Headers {
		if h.Key == queue.HeaderReason && len(h.Value) > 0 {
			job.Reason = strings.ToValidUTF8(string(h.Value), "\uFFFD")
		}
	}

	return job
}

// placeOf returns the DeadJob.Place of a dead letter.
func placeOf(letter *kgo.Record) string {
	return shares.LetterHeader(letter, "partition") + ":" + shares.LetterHeader(letter, "offset")
}

// letterTopic is the dead letter topic of a queue.
type letterTopic struct {
	queue, name string
}

func findLetters(ctx context.Context, cl *client.Client, name string) (letterTopic, error) {
	if err := Check(ctx, cl, name); err != nil {
		return letterTopic{}, err
	}

	group := groupConfigs(ctx, cl, name)
	if group.Err != nil {
		return letterTopic{}, group.Failure("could not read the configuration of group %s", name)
	}
	if group.Value(KeyDeadTopic) == "" {
		return letterTopic{}, &failure.Error{
			Code: failure.CodeNotFound,
			What: "queue " + name + " has no dead letter topic",
			Try:  "klamm queue create " + humanize.Quote(name),
		}
	}

	return letterTopic{queue: name, name: group.Value(KeyDeadTopic)}, nil
}

func (t letterTopic) isOwn(letter *kgo.Record) bool {
	return shares.LetterHeader(letter, "group") == t.queue
}

// unsettled returns the spans that have the dead jobs. leftover says that an interrupted Retry or Discard has left
// letters before them. A client that may not see its progress gets those too.
func (t letterTopic) unsettled(ctx context.Context, cl *client.Client) (spans []records.Span, leftover bool, err error) {
	spans, err = records.Resolve(ctx, cl, []string{t.name}, nil, records.Whole(), true)
	if err != nil || records.Total(spans) == 0 {
		return spans, false, err
	}

	right := auth.Right{Operation: auth.Describe, Resource: auth.Group, Name: queue.SettlerID(t.queue)}
	if lacks, err := acls.Lacks(ctx, cl, right); lacks || err != nil {
		return spans, false, err
	}

	detail, err := topics.FindOne(ctx, cl, t.name)
	if err != nil {
		return nil, false, err
	}
	committed, err := cl.Admin.FetchOffsets(ctx, queue.SettlerID(t.queue))
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, false, failure.Wrap(err, "could not read the progress of group %s", queue.SettlerID(t.queue))
	}

	for i := range spans {
		span := &spans[i]
		note, _ := committed.Lookup(t.name, span.Partition)

		// The id keeps a note from counting for another topic with the same name.
		text, isOfTopic := strings.CutPrefix(note.Metadata, progressPrefix(detail.ID))
		if settled, _ := strconv.ParseInt(text, 10, 64); isOfTopic && span.Start < settled && settled <= span.End {
			span.Start = settled
			leftover = true
		}
	}

	return spans, leftover, nil
}

// progressPrefix begins the metadata of a committed offset. The offset before which all letters are settled follows.
func progressPrefix(topic kadm.TopicID) string { return fmt.Sprintf("v1 %s settled ", topic) }
