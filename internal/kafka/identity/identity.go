// Package identity says which job a record of a queue is, through its delays, attempts, retries, restores and failovers.
package identity

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// maxIDBytes keeps an id within what fits into a variable of the environment, a line of a log and a cell of a table.
const maxIDBytes = 1024

// Job is what identifies a job.
type Job struct {
	// ID is the job's queue.HeaderID, or else its origin. It is text without control characters: any other id is replaced by
	// sha256: and its digest.
	ID string
	// Origin is where and when the job was first sent.
	Origin queue.Origin
}

// Of returns the identity of a record in a queue's topic.
func Of(r *kgo.Record) Job { return At(Place(r), r.Headers) }

// Place returns where a record is, which is its origin unless it was sent before.
func Place(r *kgo.Record) queue.Origin {
	return queue.Origin{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UnixMilli()}
}

// At returns the identity of a job that has some headers, and a place in a queue's topic. The last header of a name counts.
func At(place queue.Origin, headers []kgo.RecordHeader) Job {
	job := Job{Origin: place}
	for _, h := range headers {
		switch {
		case dedup.IsHeader(h.Key):
			job.ID = asText(h.Value)
		case queue.IsOriginHeader(h.Key, place.Topic):
			if origin, ok := queue.ParseOrigin(asText(h.Value)); ok {
				job.Origin = origin
			}
		}
	}

	if job.ID == "" {
		job.ID = job.Origin.String()
	}
	return job
}

func asText(id []byte) string {
	text := string(id)
	if len(id) <= maxIDBytes && utf8.Valid(id) && !strings.ContainsFunc(text, unicode.IsControl) {
		return text
	}

	digest := sha256.Sum256(id)
	return "sha256:" + hex.EncodeToString(digest[:])
}
