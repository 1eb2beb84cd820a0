package backups

import (
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// Point is a restore point.
type Point struct {
	ID points.ID `json:"-"`
	// Name is what commands take as POINT.
	Name    string    `json:"point"`
	TakenAt time.Time `json:"taken_at"`
	// Complete says that all included partitions are as of one instant. Lacking counts the others, and Gaps has the
	// first few.
	Complete bool         `json:"complete"`
	Lacking  int          `json:"lacking_partitions"`
	Gaps     []points.Gap `json:"gaps"`
	// Topics counts those whose records it has, and LeftOut the others.
	Topics  int `json:"topics"`
	LeftOut int `json:"left_out"`
	// Bytes is the size of its records, including the tiered ones, and Uploaded what was written for it.
	Bytes    int64 `json:"bytes"`
	Uploaded int64 `json:"uploaded_bytes"`
	// HoldSeconds is the longest time for which a broker held back acknowledgements for it.
	HoldSeconds float64 `json:"hold_seconds"`
	// Erased is the erasure up to which it has no erased records.
	Erased int64 `json:"-"`
	// Label is the name that it was created with, or empty.
	Label string `json:"name,omitempty"`
	// KeptBy says what keeps it beyond the retention: KeptByRequest, points.Daily, points.Weekly, or nothing. KeptUntil is
	// when a request ends, or nil if it lasts until the point is released.
	KeptBy    string     `json:"kept_by,omitempty"`
	KeptUntil *time.Time `json:"kept_until,omitempty"`
	// LeftOutTopics is filled in only for the newest point of a [Listing].
	LeftOutTopics []LeftOutTopic `json:"left_out_topics,omitempty"`
}

// PointOf converts a broker's description of a point.
func PointOf(s points.Summary) Point {
	return Point{
		ID:          s.ID,
		Name:        s.ID.String(),
		TakenAt:     s.TakenAt.UTC(),
		Complete:    s.Complete(),
		Lacking:     s.Lacking,
		Gaps:        append([]points.Gap{}, s.Gaps...),
		Topics:      s.Topics,
		LeftOut:     s.LeftOut,
		Bytes:       s.Bytes,
		Uploaded:    s.Uploaded,
		Erased:      s.Erased,
		HoldSeconds: (time.Duration(s.HoldMicros) * time.Microsecond).Seconds(),
	}
}

// Incompleteness returns the failure that names what the point lacks, or nil if it is complete.
func (p Point) Incompleteness() *failure.Error {
	if p.Complete {
		return nil
	}

	var lines []string
	for _, gap := range p.Gaps {
		lines = append(lines, fmt.Sprintf("%s:%d: %s", gap.Topic, gap.Partition, gap.Reason))
	}
	if more := p.Lacking - len(p.Gaps); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("point %s is incomplete: it has older records or none of %s",
			p.Name, humanize.Count(p.Lacking, "partition")),
		Why: strings.Join(lines, "\n"),
		Try: "klamm cluster health, and klamm backup create once the partitions are online",
	}
}
