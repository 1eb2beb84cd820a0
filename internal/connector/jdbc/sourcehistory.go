package jdbc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// partitionHistory is the field that a table's source partition gains in the partition of its mark. The mark is not in the
// table's own offset, because version 0.7 refuses other fields there.
const partitionHistory = "klamm.history"

// sourceHistory stops a source if the server lacks rows that it has copied. New rows could otherwise get their positions, and
// would never be copied.
type sourceHistory struct {
	server    *database.History
	partition map[string]any
	// mark covers the rows up to the poller's position, and unsaved is set until an offset has it.
	mark    database.Mark
	unsaved bool
	// previous is where the server was at the last poll.
	previous database.Mark
	// stop is the loss at which the task stops once the mark is saved.
	stop error
}

// loadHistory reads the stored mark. That does not apply if somebody has changed the table's offset since.
func (p *poller) loadHistory(server *database.History, env connect.SourceEnv) error {
	p.history = sourceHistory{server: server, partition: maps.Clone(p.partition)}
	p.history.partition[partitionHistory] = "1"

	offset := env.Offset(p.history.partition)
	if offset["covers"] != p.positionText() {
		p.history.unsaved = offset != nil // it would apply again if the position returned there
		return nil
	}

	var err error
	p.history.mark, err = parseMark(offset)
	return err
}

func parseMark(offset map[string]any) (mark database.Mark, _ error) {
	text, _ := offset["mark"].(string)
	if offset != nil && json.Unmarshal([]byte(text), &mark) != nil {
		return mark, errors.New("the offset of a partition with " + partitionHistory + " has no valid mark; remove that offset")
	}
	return mark, nil
}

func (p *poller) positionText() string {
	text, _ := json.Marshal(p.position.offset(p.clock)) // numbers cannot fail
	return string(text)
}

// checkHistory reports whether the poller may go on. If there are new rows, they must be committed by now.
func (p *poller) checkHistory(ctx context.Context, hasNewRows bool) (bool, error) {
	h := &p.history
	finding, err := h.server.Read(ctx, p.db, h.mark)
	if err != nil {
		return false, err
	}

	if finding.Lost {
		h.unsaved = h.mark.MissingOn != finding.Now.Timeline
		h.mark.MissingOn = finding.Now.Timeline
		if h.stop = p.env.Lose(p.historyLoss()); h.stop != nil {
			return false, nil
		}

		h.mark = database.Mark{}
		h.unsaved = true
	}

	// A synchronous replica has every row that was visible, but may lack the end of the log. It has more than there was
	// before the rows appeared.
	switch {
	case !hasNewRows:
	case !finding.Synchronous:
		h.mark = finding.Now
	case h.previous.System == finding.Now.System && h.previous.Timeline == finding.Now.Timeline:
		h.mark = h.previous
	}

	h.previous = finding.Now
	return true, nil
}

func (p *poller) historyLoss() connect.Loss {
	return connect.Loss{
		Position: fmt.Sprintf("%s at %s, read at %s", p.name, p.positionText(), p.history.mark),
		Cause: "the server has lost transactions from before the last rows were copied, as after a failover to a replica " +
			"that lagged, so the topic may have rows that the server lacks, and new rows up to the offset would be missed",
		Remedy: fmt.Sprintf("to copy those, run klamm connect stop %s, move the offset back to a row from before the failover "+
			"with klamm connect offsets %[1]s --from FILE, and resume it", p.env.Name),
	}
}

// withMark adds a record that stores the mark, if that or the position has changed.
func (p *poller) withMark(records []connect.Record) []connect.Record {
	h := &p.history
	if !h.unsaved && (len(records) == 0 || h.mark == database.Mark{}) {
		return records
	}
	h.unsaved = false

	mark, _ := json.Marshal(h.mark) // strings and numbers cannot fail
	offset := map[string]any{"covers": p.positionText(), "mark": string(mark)}
	return append(records, connect.Record{SourcePartition: h.partition, SourceOffset: offset})
}
