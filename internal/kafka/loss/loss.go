// Package loss is the one way in which a job stops instead of writing a wrong result, and continues once an operator has
// accepted the loss. Connectors, SQL queries, views, stream applications and flows all use it.
//
// A job that meets a [Loss] asks [Job.Check]. Unless the loss is accepted, that stores a [Stop] in the [StopLog] and returns an
// error that names the command to accept it. The job fails without moving its position, so each new attempt meets the same
// loss again. A job's results therefore never depend on a stored stop: stops only inform operators and readers, and a job
// that cannot reach the stop log still fails.
package loss

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// idBytes is the length of a loss's id before it is written in hexadecimal.
const idBytes = 6

// BadRecordCause is the Cause of a record that a job cannot process. The reason may quote the record, so it is not stored.
const BadRecordCause = "a record cannot be processed (the job's status or log says why)"

// deletedDetail is the Detail of a loss from Deleted.
const deletedDetail = "deleted"

// Loss is input or state that a job's result would lack, or count twice, if the job continued.
type Loss struct {
	// Topic is the topic that has the loss, or empty. An acceptance does not apply to a later topic with this name.
	Topic string
	// Position says where the loss is. A job that starts again from its last commit must find the same position.
	Position string
	// Detail tells losses at the same position apart. It is only stored as part of a hash.
	Detail string
	// Cause says what is lost. It is stored, so it quotes no record and no secret.
	Cause string
	// Remedy says how to continue without accepting the loss. It may be empty.
	Remedy string
	// Err replaces the cause and the position in the job's own error, and may quote a record. It may be nil.
	Err error

	// changelogs lists the job's changelogs if the loss is in one of them.
	changelogs []string
}

// Deleted returns the loss of the offsets from next up to start, which were deleted before the job read them. Its position
// has only next, because retention keeps moving start while the job waits for an operator.
func Deleted(topic string, partition int32, next, start int64) Loss {
	return Loss{
		Topic:    topic,
		Position: Position(topic, partition, next),
		Detail:   deletedDetail,
		Cause:    fmt.Sprintf("the offsets %d to %d were deleted before they were read", next, start-1),
	}
}

// BeyondEnd returns the loss of a job that has read up to next, although the partition ends before that.
func BeyondEnd(topic string, partition int32, next int64) Loss {
	return Loss{
		Topic:    topic,
		Position: Position(topic, partition, next),
		Detail:   "beyond the end",
		Cause:    "the partition ends before the committed offset, so the job would read all its records again",
		Remedy:   "to continue elsewhere, set the group's offsets",
	}
}

// BadRecord returns the loss of a record that the job cannot process. err says why.
func BadRecord(topic string, partition int32, offset int64, err error) Loss {
	return Loss{
		Topic:    topic,
		Position: Position(topic, partition, offset),
		Cause:    BadRecordCause,
		Err:      err,
	}
}

// State returns the loss of a job whose state, in a changelog that ends at end, does not fit its offsets. Accepting it accepts
// the present state in all of the job's changelogs. That lasts until the job writes to them again.
func State(changelog string, partition int32, end int64, cause string, changelogs []string) Loss {
	return Loss{
		Topic:      changelog,
		Position:   Position(changelog, partition, end),
		Detail:     "state",
		Cause:      cause,
		changelogs: changelogs,
	}
}

// Position describes an offset.
func Position(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("topic %s, partition %d, offset %d", topic, partition, offset)
}

// id returns a hash that no other loss has, in this job or another.
func (l Loss) id(job Name, topicID [16]byte) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %x %q %q", job.Kind, job.Name, job.Scope, topicID, l.Position, l.Detail))
	return hex.EncodeToString(hash[:idBytes])
}

// Error is the failure of a job at a loss that nobody has accepted.
type Error struct {
	Loss
	// Advice names the command that accepts the loss, or says what keeps an operator from that.
	Advice string

	id string // empty if the cluster could not be asked
	// needsLevel says that the stop is not stored, because the cluster lacks the feature level.
	needsLevel bool
}

// Error names the loss, and ends with the advice.
func (e *Error) Error() string {
	parts := []string{e.Position + ": " + e.Cause}
	if e.Err != nil {
		parts[0] = e.Err.Error()
	}
	if e.Remedy != "" {
		parts = append(parts, e.Remedy)
	}

	return strings.Join(append(parts, e.Advice), "; ")
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// acceptAdvice names the command that accepts a loss.
func acceptAdvice(id string) string {
	return "to accept this loss and continue, run: klamm job accept " + id
}
