package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// transactionTimeout is how long a settler that was killed can hold up its queue.
const transactionTimeout = 30 * time.Second

var errNoTransaction = errors.New("take over the transactional id")

// settler takes letters off the beginning of a dead letter topic.
//
// One transaction writes the jobs that are retried, the letters that stay, and a note of the offset before which all
// letters are settled. Then the settler deletes those. If it is killed in between, readers and the next settler go by the
// note. All settlers of a queue have one transactional id, so a new one fences the earlier one before it reads anything,
// and no two can commit the same letter.
type settler struct {
	cl      *client.Client
	letters letterTopic
	topic   kadm.TopicDetail // of the letters
	writer  *produce.Writer
}

// settleStep is what one transaction does.
type settleStep struct {
	retry, keep []*kgo.Record
	discarded   int64
	// ends has the offset after these letters, by partition.
	ends map[int32]int64
}

func (s *settleStep) advance(partition int32, end int64) {
	if s.ends == nil {
		s.ends = map[int32]int64{}
	}
	s.ends[partition] = end
}

// openSettler takes over from any other settler, and returns the spans with the letters that are left. The caller must
// close it.
func openSettler(ctx context.Context, cl *client.Client, letters letterTopic,
	opts []kgo.Opt) (*settler, []records.Span, error) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	topic, err := topics.FindOne(ctx, cl, letters.name)
	if err != nil {
		return nil, nil, err
	}

	connect := func(more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(cl.Opts(), opts, more)...)
	}
	id := queue.SettlerID(letters.queue)
	o := produce.Options{Connect: connect, TransactionalID: id, Timeout: transactionTimeout, SurvivesRefusals: true}
	writer, err := produce.Open(ctx, o)
	if err != nil {
		return nil, nil, fmt.Errorf("%w %s: %w", errNoTransaction, id, err)
	}

	s := &settler{cl: cl, letters: letters, topic: topic, writer: writer}
	spans, err := s.resume(ctx)
	if err != nil {
		s.close()
		return nil, nil, err
	}
	return s, spans, nil
}

// resume deletes what an earlier settler has left. That also shows a missing right before anything is written.
func (s *settler) resume(ctx context.Context) ([]records.Span, error) {
	spans, _, err := s.letters.unsettled(kadm.RequireStable(ctx), s.cl)
	if err != nil {
		return nil, err
	}

	starts := map[int32]int64{}
	for _, span := range spans {
		starts[span.Partition] = span.Start
	}
	return spans, s.trim(ctx, starts)
}

// commit carries out a step. It keeps the letters whose jobs the queue refuses, and returns them with the reasons.
func (s *settler) commit(ctx context.Context, step settleStep) (refused map[*kgo.Record]error, err error) {
	refused, err = s.write(ctx, s.letters.queue, step.retry, func(letter *kgo.Record) *kgo.Record {
		partition, _ := strconv.ParseInt(shares.LetterHeader(letter, "partition"), 10, 32) // the broker has written it
		return &kgo.Record{
			Partition: int32(partition),
			Key:       letter.Key,
			Value:     letter.Value,
			Headers:   shares.JobHeaders(letter, s.letters.queue),
			Timestamp: time.Now(),
		}
	})
	if err != nil {
		return nil, err
	}

	keep := slices.Clone(step.keep)
	for _, letter := range step.retry {
		if refused[letter] != nil {
			keep = append(keep, letter)
		}
	}

	lost, err := s.write(ctx, s.letters.name, keep, func(letter *kgo.Record) *kgo.Record { return new(*letter) })
	for _, reason := range lost {
		err = reason
	}
	if err != nil {
		return nil, fmt.Errorf("append the jobs that stay dead to %s again: %w", s.letters.name, err)
	}

	notes := map[int32]string{}
	for partition, end := range step.ends {
		notes[partition] = progressPrefix(s.topic.ID) + strconv.FormatInt(end, 10)
	}
	return refused, s.commitNotes(ctx, notes)
}

// write adds a record for each letter to the transaction. It returns the letters whose own records a topic refuses.
func (s *settler) write(ctx context.Context, name string, letters []*kgo.Record,
	recordOf func(*kgo.Record) *kgo.Record) (refused map[*kgo.Record]error, err error) {
	if len(letters) == 0 {
		return nil, nil
	}

	topic := s.writer.Topic(name, produce.MaxBatchBytes, nil)
	partitions, err := s.writer.Partitions(ctx, topic)
	if err != nil {
		return nil, err
	}

	sent := map[int32][]*kgo.Record{}
	for _, letter := range letters {
		r := recordOf(letter)
		if r.Partition < 0 || r.Partition >= partitions { // the topic was created again
			r.Partition = max(produce.ByKey(r, partitions), 0)
		}

		s.writer.Append(ctx, topic, r)
		sent[r.Partition] = append(sent[r.Partition], letter)
	}
	if err := s.writer.Flush(ctx); err != nil {
		return nil, err
	}

	var suspects []*kgo.Record
	for partition, all := range sent {
		switch refusal := s.writer.TakeRefusal(topic, partition); {
		case refusal.Err == nil:
		case !refusal.BlamesRecord():
			return nil, refusal.Err
		case len(letters) == 1:
			return map[*kgo.Record]error{letters[0]: refusal.Err}, nil
		default:
			suspects = append(suspects, all[len(all)-refusal.Records:]...)
		}
	}

	// A broker refuses a whole batch, so smaller ones have to show which records are at fault.
	refused = map[*kgo.Record]error{}
	for part := range slices.Chunk(suspects, max(len(suspects)/2, 1)) {
		faulty, err := s.write(ctx, name, part, recordOf)
		if err != nil {
			return nil, err
		}
		maps.Copy(refused, faulty)
	}
	return refused, nil
}

// commitNotes commits the transaction, with a note for some partitions. The notes are the metadata of offsets that are
// -1, because a real offset would make the group look like a consumer that is stuck.
func (s *settler) commitNotes(ctx context.Context, notes map[int32]string) error {
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic = s.topic.Topic
	topic.TopicID = s.topic.ID
	for partition, note := range notes {
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Partition = partition
		p.Offset = -1
		p.Metadata = &note
		topic.Partitions = append(topic.Partitions, p)
	}

	offsets := produce.Offsets{
		Group:      queue.SettlerID(s.letters.queue),
		Generation: -1,
		Topics:     []kmsg.TxnOffsetCommitRequestTopic{topic},
	}

	s.writer.Begin()
	pause := backoff.New(10*time.Millisecond, time.Second)
	err := s.writer.AddOffsets(ctx, offsets)
	for (errclass.IsTransient(err) || errors.Is(err, kerr.ConcurrentTransactions)) && pause.Wait(ctx) {
		err = s.writer.AddOffsets(ctx, offsets)
	}
	if err != nil {
		return fmt.Errorf("note the progress in group %s: %w", offsets.Group, err)
	}

	return s.writer.Commit(ctx)
}

// trim deletes the letters before some offsets.
func (s *settler) trim(ctx context.Context, ends map[int32]int64) error {
	offsets := kadm.Offsets{}
	for partition, end := range ends {
		offsets.Add(kadm.Offset{Topic: s.letters.name, Partition: partition, At: end, LeaderEpoch: -1})
	}

	deleted, err := s.cl.Admin.DeleteRecords(ctx, offsets)
	if err := cmp.Or(err, deleted.Error()); err != nil {
		return failure.Wrap(err, "could not delete the dead letters of topic %s", s.letters.name)
	}
	return nil
}

// finish clears the notes, so that they cannot hide new letters after a restore has shortened the topic. A transaction
// begins only once the markers of the last one are written, so readers see the settler's work when this returns.
func (s *settler) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transactionTimeout)
	defer cancel()

	notes := map[int32]string{}
	for partition := range s.topic.Partitions {
		notes[partition] = ""
	}

	if err := s.commitNotes(ctx, notes); !isFenced(err) { // otherwise the next settler does it
		return err
	}
	return nil
}

func isFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

// close aborts an open transaction. If that fails, its timeout or the next settler does.
func (s *settler) close() {
	ctx, cancel := context.WithTimeout(context.Background(), min(s.cl.Timeout, transactionTimeout))
	defer cancel()

	_ = s.writer.Abort(ctx)
	s.writer.Close()
}
