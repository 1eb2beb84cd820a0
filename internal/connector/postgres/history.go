package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// gapError says that the log cannot continue from the offset. Only a new snapshot helps.
type gapError struct{ reason string }

func (e *gapError) Error() string { return e.reason + ", so changes may be missing; " + gapRemedy }

const gapRemedy = "to start again with a new snapshot, stop the connector, delete its offsets and drop the slot, or set " +
	debezium.KeySnapshotMode + "=when_needed"

func isGap(err error) bool { return gapReason(err) != "" }

// gapReason returns "" for other errors.
func gapReason(err error) string {
	if gap, ok := errors.AsType[*gapError](err); ok {
		return gap.reason
	}
	return ""
}

// history is the past of the server's log. A promoted standby starts a new timeline, on which an LSN means another change.
type history struct {
	// timelines has the oldest first. The last one ends where the log ends now.
	timelines []timeline
	system    string
}

type timeline struct {
	// id has the system identifier, the timeline's number and its first LSN. Two standbys can choose the same number.
	id  string
	end pglogrepl.LSN
}

func readHistory(ctx context.Context, replication *pgconn.PgConn) (history, error) {
	system, err := pglogrepl.IdentifySystem(ctx, replication)
	if err != nil {
		return history{}, wrap("identify the server", err)
	}

	var file pglogrepl.TimelineHistoryResult
	if system.Timeline > 1 {
		if file, err = pglogrepl.TimelineHistory(ctx, replication, system.Timeline); err != nil {
			return history{}, wrap("read the server's timelines", err)
		}
	}
	return parseHistory(system, string(file.Content))
}

// parseHistory reads a history file, which has a line for each earlier timeline, with its number and its end.
func parseHistory(system pglogrepl.IdentifySystemResult, file string) (history, error) {
	h := history{system: system.SystemID}
	var start pglogrepl.LSN
	add := func(number any, end pglogrepl.LSN) {
		h.timelines = append(h.timelines, timeline{id: fmt.Sprintf("%s:%v:%s", h.system, number, start), end: end})
		start = end
	}

	for line := range strings.Lines(file) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		end, err := pglogrepl.ParseLSN(fields[1])
		if err != nil {
			return h, fmt.Errorf("read the server's timelines: %w", err)
		}
		add(fields[0], end)
	}

	add(system.Timeline, system.XLogPos)
	return h, nil
}

func (h history) current() timeline { return h.timelines[len(h.timelines)-1] }

// follow moves a position to the current timeline. It refuses one whose topics have changes that this server never had.
// confirmed is the slot's position.
func (h history) follow(p *position, confirmed pglogrepl.LSN) error {
	i := slices.IndexFunc(h.timelines, func(t timeline) bool { return t.id == p.timeline })
	if p.timeline == "" {
		// The offset does not name its timeline. It is on that of the slot, unless the slot lags across a failover.
		i = slices.IndexFunc(h.timelines, func(t timeline) bool { return t.end >= confirmed || t == h.current() })
	}

	switch {
	case i < 0 && !strings.HasPrefix(p.timeline, h.system+":"):
		return &gapError{"the offset is from another server with another history, as after a restore from a dump"}
	case i < 0:
		return &gapError{"the offset is on a timeline that is not in the server's history, as after a failover"}
	case p.written > h.timelines[i].end:
		return errDiverged(p.written)
	}

	// The position may have followed changes to other tables into the part that is lost. The server then gives their
	// transaction's id to another, whose changes must not count as written.
	if p.resume > p.written && p.xid != p.anchor.xid {
		p.xid = 0
		p.count = 0
	}
	p.resume = min(p.resume, h.timelines[i].end)
	p.timeline = h.current().id
	return nil
}

func errDiverged(written pglogrepl.LSN) error {
	return &gapError{fmt.Sprintf("the topics have changes up to %s that are not in the server's history, "+
		"as after a failover to a standby that lagged, or a restore", written)}
}
