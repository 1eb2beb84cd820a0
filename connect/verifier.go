package connect

import "context"

// MaxNote is the most bytes in the note of a [Verifier].
const MaxNote = 2000

// Verifier is a sink task whose target can lose records that it has confirmed, as a database can in a failover. The worker commits
// a note with each offset, by which the task can find that out, also after a restart. Setting an offset by hand removes its note.
type Verifier interface {
	// Adopt is called before the first record of a partition, with its committed offset and note. The note may be empty.
	Adopt(partition TopicPartition, next int64, note string)
	// Forget is called when the task loses a partition.
	Forget(partition TopicPartition)
	// Note returns the text to commit with a partition's offset, at most [MaxNote] bytes. It is also called after a failure.
	Note(partition TopicPartition) string
	// Verify is called every few seconds while no records arrive; Put has to check for itself. The worker ignores an outage.
	Verify(ctx context.Context) error
}
