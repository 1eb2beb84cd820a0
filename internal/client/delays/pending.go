package delays

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

const (
	// overdueAfter is how late a record must be to count as overdue.
	overdueAfter = time.Second
	// excerptBytes limits the key and the value of a Record.
	excerptBytes = 200
)

// Pending describes the records of a delay topic that have not been delivered.
type Pending struct {
	Topic  string `json:"topic"`
	Target string `json:"target"`
	// Scheduler says whether a scheduler serves the topic.
	Scheduler bool `json:"scheduler"`
	// Mirror names the mirror that writes the topic or its target, or is "". The scheduler of its source delivers then.
	Mirror  string `json:"mirror"`
	Records int64  `json:"records"`
	// Overdue counts the records that were due more than a second ago.
	Overdue int64 `json:"overdue"`
	// Refused counts those that the target has refused. The scheduler keeps trying them.
	Refused int64 `json:"refused"`
	// LastDue is when the last record is due, or nil.
	LastDue *string `json:"last_due_time"`
	// Complete is false if the time ran out before the end of the topic. The other fields then describe its oldest part.
	Complete bool `json:"complete"`
	// Next has the records that are due first.
	Next []Record `json:"next"`
	// Schedules counts the schedules of the target. They are no pending records. It is 0 if the time ran out.
	Schedules int `json:"schedules"`

	scheduleLate time.Duration // how long a run has been due
}

// Record is a pending record.
type Record struct {
	Due string `json:"due_time"`
	// DueInSeconds is negative if the time has passed.
	DueInSeconds float64 `json:"due_in_seconds"`
	Partition    int32   `json:"partition"`
	Offset       int64   `json:"offset"`
	// Key and Value are the first 200 bytes as text, or nil.
	Key   *string `json:"key"`
	Value *string `json:"value"`

	position delay.Position
}

// PendingOptions configure FindPending.
type PendingOptions struct {
	// Limit is how many records Pending.Next may have.
	Limit int
	// ReadFor limits how long the topic is read; 0 means until its end.
	ReadFor time.Duration
}

// FindPending reads a delay topic from its oldest pending record. It needs no scheduler.
func FindPending(ctx context.Context, cl *client.Client, name string, o PendingOptions) (*Pending, error) {
	topic, err := Describe(ctx, cl, name)
	if err != nil {
		return nil, err
	}

	s := &pendingSearch{
		Pending: Pending{Topic: name, Target: topic.Target, Next: []Record{}},
		options: o,
		now:     cl.Now(),
	}
	both := client.WithReadableConfig(ctx, name, topic.Target)
	if readOnly, ok := errors.AsType[*mirrored.Error](mirrored.Check(ctx, cl, both...)); ok {
		s.Mirror = readOnly.Mirror
	}

	schedulers, err := Schedulers(ctx, cl, name)
	s.Scheduler = len(schedulers) > 0
	if err == nil {
		s.checkpoints, err = Checkpoints(ctx, cl, topic)
	}
	if err == nil {
		err = s.read(ctx, cl)
	}
	if err != nil {
		return nil, failure.Wrap(err, "could not find the pending records of topic %s", name)
	}

	if s.Records > 0 {
		s.LastDue = new(humanize.Time(s.lastDue))
	}

	return &s.Pending, nil
}

// pendingSearch is one run of FindPending.
type pendingSearch struct {
	Pending
	options      PendingOptions
	now          time.Time
	checkpoints  []delay.Checkpoint
	lastDue      int64
	began        time.Time
	hasSchedules bool
}

// read reads each partition up to where it ended at first.
func (s *pendingSearch) read(ctx context.Context, cl *client.Client) error {
	reader, err := NewReader(ctx, cl, s.Topic)
	if err != nil {
		return err
	}
	defer reader.Close()

	s.began = time.Now()
	for partition := range min(reader.Partitions(), int32(len(s.checkpoints))) {
		s.hasSchedules = s.hasSchedules || s.checkpoints[partition].HasSchedules
		if isWhole, err := s.readFrom(ctx, reader, partition, s.checkpoints[partition].Start, s.add); !isWhole {
			return err
		}
	}

	s.Complete = true
	if !s.hasSchedules {
		return nil
	}
	return s.readSchedules(ctx, reader)
}

// readFrom reads one partition, and reports whether it has reached the end in time.
func (s *pendingSearch) readFrom(ctx context.Context, reader *Reader, partition int32, offset int64,
	visit func(*kgo.Record) error) (isWhole bool, err error) {
	reader.Seek(partition, offset)
	for end := int64(-1); end < 0 || reader.Offset(partition) < end; {
		if s.options.ReadFor > 0 && time.Since(s.began) > s.options.ReadFor {
			return false, nil
		}

		switch last, err := reader.Read(ctx, partition, visit); {
		case IsTrimmed(err):
		case err != nil:
			return false, err
		case end < 0:
			end = last.End
		}
	}

	return true, nil
}

// readSchedules comes last, because it has to read delivered records too.
func (s *pendingSearch) readSchedules(ctx context.Context, reader *Reader) error {
	table := recurring.Table{}
	isWhole, err := s.readFrom(ctx, reader, recurring.Partition, 0, func(r *kgo.Record) (err error) {
		if IsSchedule(r) {
			_, err = ApplySchedule(table, r)
		}
		return err
	})
	if !isWhole {
		return err
	}

	s.Schedules = len(table)
	for _, schedule := range table {
		if schedule.Err == nil {
			s.scheduleLate = max(s.scheduleLate, s.now.Sub(time.UnixMilli(schedule.Next)))
		}
	}
	return nil
}

func (s *pendingSearch) add(r *kgo.Record) error {
	if IsSchedule(r) {
		s.hasSchedules = true
		return nil
	}

	position, err := PositionOf(r)
	if err != nil {
		return err
	}
	if s.checkpoints[r.Partition].Covers(position) {
		return nil
	}

	if due := RefusedDue(r); due != 0 {
		s.Refused++
		position.Due = due
	}

	dueIn := time.UnixMilli(position.Due).Sub(s.now)
	s.Records++
	s.lastDue = max(s.lastDue, position.Due)
	if dueIn < -overdueAfter {
		s.Overdue++
	}

	i, _ := slices.BinarySearchFunc(s.Next, position, func(r Record, p delay.Position) int { return r.position.Compare(p) })
	if i >= s.options.Limit {
		return nil
	}

	s.Next = slices.Insert(s.Next, i, Record{
		Due:          humanize.Time(position.Due),
		DueInSeconds: dueIn.Round(time.Millisecond).Seconds(),
		Partition:    r.Partition,
		Offset:       r.Offset,
		Key:          Excerpt(r.Key),
		Value:        Excerpt(r.Value),
		position:     position,
	})
	s.Next = s.Next[:min(len(s.Next), s.options.Limit)]
	return nil
}

// PositionOf returns the position of a record that was read from a delay topic.
func PositionOf(r *kgo.Record) (delay.Position, error) {
	var schedule delay.Schedule
	for _, h := range r.Headers {
		if err := schedule.Add(h.Key, h.Value); err != nil {
			return delay.Position{}, err
		}
	}

	return delay.Position{Due: schedule.Due(r.Timestamp.UnixMilli()), Offset: r.Offset}, nil
}

// Excerpt returns the beginning of a key or a value as text, or nil for nil.
func Excerpt(data []byte) *string {
	if data == nil {
		return nil
	}

	return new(strings.ToValidUTF8(string(data[:min(len(data), excerptBytes)]), "\uFFFD"))
}

// RefusedDue returns when a record that its target has refused was first due, and 0 for other records.
func RefusedDue(r *kgo.Record) int64 {
	for _, h := range r.Headers {
		if h.Key == delay.HeaderRefused {
			due, _ := strconv.ParseInt(string(h.Value), 10, 64) // 0 unless it is a number
			return min(max(due, 0), delay.MaxDue)
		}
	}

	return 0
}
