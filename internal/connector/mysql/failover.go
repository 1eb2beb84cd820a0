package mysql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
)

// lostError says why the server's log does not continue an offset.
type lostError struct{ reason string }

func (e lostError) Error() string {
	return e.reason + "; changes may be missing, so connect to a server that has them, or " + startAgain
}

// at returns the loss for an offset's place. Accepting it starts a new snapshot.
func (e lostError) at(offset place) connect.Loss {
	return connect.Loss{
		Position: "after " + offset.String(),
		Cause:    e.reason + "; changes may be missing, and a new snapshot cannot show the rows that were deleted",
		Remedy:   "connect to a server that has them, or " + startAgain,
	}
}

// resume checks that the log continues a stored position. If the position is from another server, its GTIDs move it to this one.
func (s *server) resume(ctx context.Context, p *position) error {
	files, sizes, err := s.logFiles(ctx)
	if err != nil {
		return err
	}

	mismatch, err := s.compareFile(ctx, p, files, sizes)
	if err != nil {
		return err
	}
	if mismatch == "" {
		return s.checkUnlogged(ctx, p)
	}
	if len(p.gtids) == 0 {
		return lostError{mismatch + ", and the offset has no GTIDs"}
	}

	from := p.place
	err = s.relocate(ctx, p, files)
	if lost, ok := errors.AsType[lostError](err); ok {
		return lostError{mismatch + ", and " + lost.reason}
	}
	if err == nil {
		s.Logger.Info("continuing by GTID", "event", "connect_gtid_resumed", "reason", mismatch,
			"offset", from.String(), "position", p.place.String())
	}
	return err
}

// noteUnlogged lets the next task see whether the server has replicated without logging meanwhile.
func (s *server) noteUnlogged(ctx context.Context, p *position) error {
	p.history.Unlogged = nil
	if s.logsReplication() {
		return nil
	}

	unlogged, err := s.unloggedGTIDs(ctx)
	p.history.Unlogged = new(unlogged.String())
	return err
}

func (s *server) checkUnlogged(ctx context.Context, p *position) error {
	if p.history.Unlogged == nil {
		return nil
	}
	known, err := binlog.ParseGTIDSet(*p.history.Unlogged)
	if err != nil {
		return err
	}

	var now binlog.GTIDSet
	if s.mariaDB {
		now, err = binlog.ParseGTIDSet(s.settings["gtid_slave_pos"])
	} else { // the set also grows when the server removes files that were read
		known.Merge(p.gtids)
		now, err = s.readGTIDs(ctx, s.db, "gtid_purged")
	}
	if err == nil && !known.Covers(now) {
		return lostError{"the server has replicated transactions up to the GTIDs " + now.String() + " without logging them"}
	}
	return err
}

// compareFile returns why a position's place is not in this log, or "".
func (s *server) compareFile(ctx context.Context, p *position, files []string, sizes []int64) (string, error) {
	i := slices.Index(files, p.file)
	if i < 0 {
		return "the server no longer has the log file " + p.file + ", or it is another server", nil
	}

	identity, err := s.identify(ctx, p.file)
	switch {
	case err != nil:
		return "", err
	case p.identity != "" && p.identity != identity:
		return otherFile(p.file), nil
	case sizes[i] < p.pos:
		return "the log file " + p.file + " ends before the offset, because this is another server or an older copy of it", nil
	case p.identity != "" || len(p.gtids) == 0:
		return "", nil
	}

	// An offset from Debezium does not identify its file.
	if same, err := s.hasGTIDsAt(ctx, p); !same {
		return otherFile(p.file), err
	}
	return "", nil
}

func otherFile(file string) string {
	return "the log file " + file + " is not the one in the offset, because this is another server or its log was reset"
}

// hasGTIDsAt reports whether the transactions before a position's place are those that it names.
func (s *server) hasGTIDsAt(ctx context.Context, p *position) (same bool, err error) {
	before, err := s.unloggedGTIDs(ctx)
	if err != nil {
		return false, err
	}

	var g group
	err = s.scan(ctx, place{p.file, binlog.FirstPosition}, func(e binlog.Event) (bool, error) {
		if e.File != p.file || e.Start >= p.pos {
			same = e.File != p.file || e.Start == p.pos
			return false, nil
		}

		same = e.End == p.pos
		_, err := g.step(e)
		return true, errors.Join(err, g.addTo(&before, e))
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}

	same = same && p.gtids.Covers(before)
	if g.open && g.GTID.Source != "" {
		before.Add(g.GTID)
	}
	return same && before.Covers(p.gtids), nil
}

// unloggedGTIDs returns the transactions that the server has executed and that its log may lack.
func (s *server) unloggedGTIDs(ctx context.Context) (binlog.GTIDSet, error) {
	if s.mariaDB && s.logsReplication() {
		return binlog.GTIDSet{}, nil
	}
	if s.mariaDB {
		return binlog.ParseGTIDSet(s.settings["gtid_slave_pos"])
	}
	return s.readGTIDs(ctx, s.db, "gtid_purged")
}

func (s *server) readGTIDs(ctx context.Context, q querier, variable string) (binlog.GTIDSet, error) {
	rows, err := query(ctx, q, variable, "SELECT @@global."+variable)
	if err != nil {
		return nil, err
	}
	return binlog.ParseGTIDSet(rows[0][0])
}

// relocate moves a position to the first transaction of this log that it lacks.
func (s *server) relocate(ctx context.Context, p *position, files []string) error {
	unlogged, err := s.unloggedGTIDs(ctx)
	if err != nil {
		return err
	}
	file, err := s.firstFile(ctx, p, files)
	if err != nil {
		return err
	}
	if file == "" || !p.gtids.Covers(unlogged) {
		return lostError{"its log lacks transactions after the offset's GTIDs " + p.gtids.String() +
			", because it has removed them or replicates without logging them"}
	}

	start := place{file, binlog.FirstPosition}
	search := gtidSearch{position: p, found: unlogged, part: p.history.unfinished(), end: start}
	if err := s.scan(ctx, start, search.step); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !search.complete() {
		return lostError{"it lacks transactions that were captured up to the GTIDs " + p.gtids.String() + ", so it is behind or has diverged"}
	}

	// A server that was restored or reset gives the old GTIDs to new transactions.
	sameServer := strings.HasPrefix(p.identity, s.settings["server_id"]+"@")
	if removed := p.before(place{files[0], 0}); sameServer && !removed && !search.verified {
		return lostError{"it has the same server_id, so its GTIDs may stand for other transactions"}
	}

	if (p.events > 0 || p.rows > 0) && search.part.Rows == 0 {
		s.warnInexact("the offset is within a transaction of another server, so the first changes of that transaction come twice")
	}
	search.move()
	p.identity, err = s.identify(ctx, p.file)
	return err
}

// firstFile returns the newest file that begins before the position's last transaction. If the log no longer has that transaction,
// it returns the oldest file that leaves no gap, or else "".
func (s *server) firstFile(ctx context.Context, p *position, files []string) (first string, err error) {
	for _, file := range slices.Backward(files) {
		var earlier binlog.GTIDSet
		err := s.scan(ctx, place{file, binlog.FirstPosition}, func(e binlog.Event) (more bool, err error) {
			if e.Type == binlog.PreviousGTIDs || e.Type == binlog.GTIDList {
				earlier, err = e.EarlierGTIDs()
			}
			return earlier == nil, err
		})
		if err != nil {
			return "", err
		}

		if p.gtids.Covers(earlier) {
			first = file
			if !earlier.Contains(p.history.Last) {
				break
			}
		}
	}
	return first, nil
}

// gtidSearch looks for a position in another server's log, where the transactions may have another order.
type gtidSearch struct {
	position *position
	group    group
	// found has the position's transactions so far. verified is set if the last of them is the same as on the old server.
	found    binlog.GTIDSet
	verified bool
	// part is the transaction that the position is within.
	part      part
	foundPart bool
	// first is the start of the first transaction that the position lacks, if any, and end follows the last one that it has.
	first, end place
}

func (s *gtidSearch) complete() bool {
	return s.found.Covers(s.position.gtids) && (s.part.Rows == 0 || s.foundPart)
}

func (s *gtidSearch) step(e binlog.Event) (more bool, err error) {
	g, p := &s.group, s.position
	wasOpen := g.open
	if _, err := g.step(e); err != nil {
		return false, err
	}

	switch {
	case g.open:
	case !wasOpen && s.first.file == "":
		err = g.addTo(&s.found, e)
	case !wasOpen, g.GTID.Source == "":
	case p.gtids.Contains(g.GTID):
		if g.GTID == p.history.Last && g.stamp != p.history.Stamp {
			return false, lostError{fmt.Sprintf("its transaction with the GTID %s is not the one that was captured", g.GTID)}
		}
		s.verified = s.verified || g.GTID == p.history.Last
		if !s.found.Contains(g.GTID) {
			s.found.Add(g.GTID)
		}
		s.end = place{e.File, e.End}
	default:
		s.foundPart = s.foundPart || g.GTID == s.part.GTID
		if s.first.file == "" {
			s.first = place{e.File, g.start}
		}
	}

	if !g.open {
		*g = group{}
	}
	return s.first.file == "" || !s.complete(), err
}

// move gives the position its place in this log.
func (s *gtidSearch) move() {
	p := s.position
	p.events = 0
	p.rows = 0
	p.history.Open = part{}
	p.history.Moved = s.part
	p.history.Overlap = overlap{}

	p.place = s.end
	if s.first.file != "" && s.first.before(s.end) {
		p.place = s.first
		p.history.Overlap = overlap{File: s.end.file, Pos: s.end.pos}
	}
}
