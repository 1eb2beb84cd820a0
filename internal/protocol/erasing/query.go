package erasing

import (
	"cmp"
	"fmt"
	"regexp"
	"sync"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// Query travels as JSON in the field tagged.Erasures of DeleteRecords, which names no topic then. It has one of its parts.
type Query struct {
	// Erase needs delete on the topic. The answer has the erasure.
	Erase *Request `json:"erase,omitempty"`
	// Check gets the refusal that a request for so many records would get, and changes nothing.
	Check *Check `json:"check,omitempty"`
	// List describes the erasures in the topics that the caller may read or delete, as far as the broker knows them. With
	// describe on the cluster, describe on a topic is enough.
	List *Filter `json:"list,omitempty"`
}

// Check describes a request that a client is about to make. Size counts its records and keys.
type Check struct {
	TopicID points.UUID `json:"topic_id"`
	Size    int         `json:"size"`
}

// Request asks to erase records of one topic. It can be repeated.
type Request struct {
	// Name becomes Erasure.Request: up to 64 letters, digits, dots, dashes and underscores.
	Name    string         `json:"name"`
	TopicID points.UUID    `json:"topic_id"`
	Parts   []erasure.Part `json:"parts"`
}

var requestName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`) })

// Check returns an error if a request is malformed or too large, or if a topic with that many partitions lacks one of its parts.
func (r *Request) Check(partitions int) error {
	if !requestName().MatchString(r.Name) {
		return fmt.Errorf("the name of an erasure has 1 to 64 letters, digits, dots, dashes and underscores")
	}
	if n := erasure.Size(r.Parts); n == 0 || n > MaxRecords || len(r.Parts) > MaxParts {
		return fmt.Errorf("an erasure has 1 to %d records in up to %d partitions, and this one has %d in %d; split it",
			MaxRecords, MaxParts, n, len(r.Parts))
	}

	last := int32(-1)
	for _, p := range r.Parts {
		if p.Partition <= last || int(p.Partition) >= partitions || p.Size() == 0 {
			return fmt.Errorf("partition %d is out of order, has no records, or is not among the topic's %d",
				p.Partition, partitions)
		}
		last = p.Partition
	}
	return nil
}

// Split divides parts, which are sorted by partition, so that each result fits into a request. A partition's lower offsets
// come first. So if only some of the requests are accepted, no older version of a key takes the place of a newer one.
func Split(parts []erasure.Part) (all [][]erasure.Part) {
	room := 0
	for _, rest := range parts {
		for rest.Size() > 0 {
			if room == 0 || len(all[len(all)-1]) == MaxParts {
				all, room = append(all, nil), MaxRecords
			}

			var first erasure.Part
			first, rest = rest.Cut(room)
			all[len(all)-1] = append(all[len(all)-1], first)
			room -= first.Size()
		}
	}
	return all
}

// Filter selects erasures. The zero value selects all.
type Filter struct {
	// Topics are names, and Request is the name of a request.
	Topics  []string `json:"topics,omitempty"`
	Request string   `json:"request,omitempty"`
	// After leaves out the erasures up to this one.
	After ID `json:"after,omitempty"`
	// Pending leaves out those that are done.
	Pending bool `json:"pending,omitempty"`
	// WithRecords asks for the parts too, which needs read on the topic.
	WithRecords bool `json:"with_records,omitempty"`
	// Mirror is set if a mirror in another cluster asks. It counts only with describe on the cluster.
	Mirror *Mirror `json:"mirror,omitempty"`
}

// Mirror is a mirror in another cluster, which repeats erasures in its copies.
type Mirror struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Applied is the erasure up to which its copies have no erased records.
	Applied ID `json:"applied"`
	// SilentMs is, in an answer, the time since it has last asked that broker.
	SilentMs int64 `json:"silent_ms,omitempty"`
}

// Answer is a broker's answer to a Query, under the same tag.
type Answer struct {
	// ErrorCode and ErrorMessage are as in Kafka's responses. DeleteRecords has no such fields.
	ErrorCode    int16  `json:"error_code,omitempty"`
	ErrorMessage string `json:"error_message,omitempty"`

	// Erasures are sorted by id.
	Erasures []Status `json:"erasures,omitempty"`
	// Mirrors are those that have asked this broker since its start. Only a caller who may see one of the erasures gets them.
	Mirrors []Mirror `json:"mirrors,omitempty"`
	// More says that the records would have made the answer too large. Filter.After gets the rest.
	More bool `json:"more,omitempty"`
	// Latest is the last erasure that the broker knows, in any topic. It serves none of the records up to that one.
	Latest ID `json:"latest,omitempty"`
	// Forgotten is the last erasure that the metadata no longer has. Whoever has not seen that one may have missed some.
	Forgotten ID `json:"forgotten,omitempty"`
}

// Status describes an erasure.
type Status struct {
	// Erasure has parts only if the filter asks for them.
	Erasure
	Count int `json:"count"`
	// Name and TopicID are the topic's present ones. Name is empty if the topic is gone for good.
	Name    string      `json:"name,omitempty"`
	TopicID points.UUID `json:"topic_id,omitzero"`
	// RestorableUntil is set while the topic is deleted and can be restored, in ms since 1970.
	RestorableUntil int64 `json:"restorable_until,omitempty"`

	Waits Waits `json:"waits,omitzero"`
	// Problem says why the answering broker has not done its part.
	Problem string `json:"problem,omitempty"`
}

// CurrentName returns the name that the topic has today, or had before it went for good.
func (s *Status) CurrentName() string { return cmp.Or(s.Name, s.Topic) }

// ErrUnsupported refuses an erasure while the cluster may have nodes that would ignore it, and go on serving its records.
var ErrUnsupported = code.Errorf(code.UnsupportedVersion,
	"Erasing records needs %s=%d. Upgrade all nodes, and then run klamm cluster upgrade.", releases.Feature, releases.Level08)
