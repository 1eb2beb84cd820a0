package jdbc

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// sinkHistory stops a sink if the server lacks rows that it has committed. It implements connect.Verifier.
type sinkHistory struct {
	server *database.History
	db     *database.DB
	env    connect.Env
	trails map[connect.TopicPartition]trail
	// last is the mark of the task's last transaction. It covers all trails, unless it is zero.
	last database.Mark
}

// Adopt implements connect.Verifier.
func (h *sinkHistory) Adopt(partition connect.TopicPartition, next int64, note string) {
	h.trails[partition] = parseTrail(note, next)
	h.last = database.Mark{}
}

// Forget implements connect.Verifier.
func (h *sinkHistory) Forget(partition connect.TopicPartition) { delete(h.trails, partition) }

// Note implements connect.Verifier.
func (h *sinkHistory) Note(partition connect.TopicPartition) string {
	return h.trails[partition].note()
}

// Verify implements connect.Verifier.
func (h *sinkHistory) Verify(ctx context.Context) error {
	if h.isCovered() {
		_, err := h.check(ctx, h.db)
		return err
	}
	return h.search(ctx, h.db)
}

func (h *sinkHistory) isCovered() bool { return h.last != database.Mark{} }

// prepare checks the trails that the last transaction does not cover, before a batch is written.
func (h *sinkHistory) prepare(ctx context.Context) error {
	if h.isCovered() {
		return nil
	}
	return h.search(ctx, h.db)
}

// commit commits the transaction that has written some rows, and notes its mark.
func (h *sinkHistory) commit(ctx context.Context, tx *sql.Tx, rows []row, commit func() error) (err error) {
	var mark database.Mark
	if h.server.BeforeCommit {
		if mark, err = h.check(ctx, tx); err != nil {
			return err
		}
	}

	if err := commit(); err != nil {
		return err
	}

	if !h.server.BeforeCommit {
		if mark, err = h.check(ctx, h.db); err != nil {
			return err
		}
	}

	// A transaction without an id has written nothing.
	if mark.XID != 0 || mark.GTIDs != "" {
		h.extend(rows, mark)
	}
	return nil
}

func (h *sinkHistory) extend(rows []row, mark database.Mark) {
	firsts := map[connect.TopicPartition]int64{}
	var previous connect.Position
	for i := range rows {
		at := rows[i].record.Origin
		if i > 0 && at.TopicPartition == previous.TopicPartition && at.Offset >= previous.Offset {
			continue
		}

		previous = at
		if first, seen := firsts[at.TopicPartition]; !seen || at.Offset < first {
			firsts[at.TopicPartition] = at.Offset
		}
	}

	for partition, first := range firsts {
		h.trails[partition] = h.trails[partition].add(span{first, mark})
	}
	h.last = mark
}

// check returns where the server is now, unless it has lost the last transaction.
func (h *sinkHistory) check(ctx context.Context, q database.RowQuerier) (database.Mark, error) {
	finding, err := h.server.Read(ctx, q, h.last)
	if err == nil && finding.Lost {
		err = h.search(ctx, q)
	}
	return finding.Now, err
}

// search looks for the spans that the server lacks, and drops them if an operator accepts that.
func (h *sinkHistory) search(ctx context.Context, q database.RowQuerier) error {
	var offsets []string
	var position string
	kept := map[connect.TopicPartition]trail{}
	findings := map[database.Mark]database.Finding{}

	for _, partition := range slices.SortedFunc(maps.Keys(h.trails), comparePartitions) {
		t := h.trails[partition]
		n, err := h.countPresent(ctx, q, t, findings)
		if err != nil {
			return err
		}

		kept[partition] = t[:n]
		if n < len(t) {
			name := fmt.Sprintf("topic %s, partition %d", partition.Topic, partition.Partition)
			offsets = append(offsets, fmt.Sprintf("%s from offset %d", name, t[n].From))
			position = cmp.Or(position, fmt.Sprintf("%s, written at %s", name, t[len(t)-1].Mark))
		}
	}

	if len(offsets) > 0 {
		if err := h.env.Lose(h.loss(position, offsets)); err != nil {
			return err
		}
		h.last = database.Mark{}
	}

	h.trails = kept
	return nil
}

// countPresent returns how many spans the server has, and notes in the others that they are missing. findings saves queries.
func (h *sinkHistory) countPresent(
	ctx context.Context, q database.RowQuerier, t trail, findings map[database.Mark]database.Finding,
) (n int, err error) {
	for n = len(t); n > 0; n-- {
		mark := &t[n-1].Mark
		finding, known := findings[*mark]
		if !known {
			if finding, err = h.server.Read(ctx, q, *mark); err != nil {
				return 0, err
			}
			findings[*mark] = finding
		}

		if !finding.Lost {
			break
		}
		mark.MissingOn = finding.Now.Timeline
	}
	return n, nil
}

func (h *sinkHistory) loss(position string, offsets []string) connect.Loss {
	return connect.Loss{
		Position: position,
		Cause: "the server has lost rows that the sink had committed, as after a failover to a replica that lagged: " +
			strings.Join(offsets, "; "),
		Remedy: fmt.Sprintf("to write them again, run klamm connect stop %s, set those offsets with "+
			"klamm connect offsets %[1]s --from FILE, and resume it", h.env.Name),
	}
}

func comparePartitions(a, b connect.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
