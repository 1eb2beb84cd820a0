package task

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/protocol/jobs"
)

// verifyInterval is how often an idle connect.Verifier is called, and how long it may take.
const verifyInterval = 5 * time.Second

// notes holds the note of a connect.Verifier for each partition.
type notes = map[connect.TopicPartition]string

// readNotes keeps the notes of the group's offsets for adopt.
func (s *sink) readNotes(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.Metadata != nil {
				s.notes[connect.TopicPartition{Topic: topic.Topic, Partition: p.Partition}], _ = jobs.NoteOf(*p.Metadata)
			}
		}
	}
	return nil
}

// adopt gives the plugin the notes of its new partitions.
func (s *sink) adopt(added []connect.TopicPartition, fetched map[string]map[int32]kgo.Offset) {
	verifier, ok := s.task.(connect.Verifier)
	if !ok {
		return
	}

	for _, p := range added {
		next := fetched[p.Topic][p.Partition].EpochOffset().Offset
		if next < 0 {
			continue
		}

		verifier.Adopt(p, next, s.notes[p])
		s.stored[p] = next // so that a new note is committed even without a new record
		s.committed[p] = next
	}
}

// forget drops the note of a partition that the task has lost.
func (s *sink) forget(p connect.TopicPartition) {
	delete(s.notes, p)
	if verifier, ok := s.task.(connect.Verifier); ok {
		verifier.Forget(p)
	}
}

// currentNotes returns the notes to commit.
func (s *sink) currentNotes() notes {
	current := notes{}
	verifier, ok := s.task.(connect.Verifier)
	for p := range s.stored {
		current[p] = ""
		if ok && !s.omitsNotes {
			current[p] = verifier.Note(p)
		}
	}
	return current
}

// omitNotes gives up the notes, because a task that cannot commit would repeat its records again and again.
func (s *sink) omitNotes() {
	s.omitsNotes = true
	s.env().Warn("the task will not stop if its target loses records; raise the cluster's offset.metadata.max.bytes, and restart it",
		"event", "connect_notes_refused")
}

// withNotes returns a context for a commit, which also marks the offsets as a job's.
func withNotes(ctx context.Context, current notes) context.Context {
	return kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, topic := range request.Topics {
			for i, p := range topic.Partitions {
				note := current[connect.TopicPartition{Topic: topic.Topic, Partition: p.Partition}]
				topic.Partitions[i].Metadata = new(jobs.WithNote(note))
			}
		}
		return nil
	})
}

// verify lets an idle plugin check its target. An outage holds nothing up, so it is no error.
func (s *sink) verify() error {
	verifier, ok := s.task.(connect.Verifier)
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(s.stop, verifyInterval)
	defer cancel()

	if err := verifier.Verify(ctx); ctx.Err() == nil && !connect.IsRetriable(err) {
		return err
	}
	return nil
}
