package debezium

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
)

// offsetDifferences is the field of an offset that has the differences.
const offsetDifferences = "klamm.warnings"

// maxDifferences bounds the size of an offset. A task's status has no room for more.
const maxDifferences = 10

// maxKnown bounds a task's memory. Reasons name tables, which may come and go.
const maxKnown = 10_000

const mayDiffer = "the topics may differ from the tables"

// Differences are the past events after which topics may differ from their tables. A restart repairs nothing, so they are part of
// the offset, and each task shows them in its status until a signal starts or stops a snapshot of their table.
type Differences struct {
	env    connect.Env
	events *Events
	list   []difference
	// known also has the reasons that have fallen off the list, so that they do not flood the log.
	known map[string]bool
}

type difference struct {
	// Table is zero if the difference is not about one table.
	Table  TableName `json:"table,omitzero"`
	Reason string    `json:"reason"`
	// At is when it was noticed, in microseconds since 1970. Older offsets lack it.
	At    int64 `json:"at,omitempty"`
	shown bool
}

// SkippedTruncate is the reason why a topic keeps the rows that a TRUNCATE has removed.
func SkippedTruncate(table TableName) string {
	return fmt.Sprintf("the table %s was truncated, and %s has t; set it to none to get an event", table, keySkipped)
}

// Swapped is the reason why a topic may differ after a rename has put another table in the place of its own.
func Swapped(table TableName) string {
	return fmt.Sprintf("the table %s was replaced through a rename, and the log has no deletes for keys that "+
		"only the old table had", table)
}

// Warn logs a reason with further attributes, and shows it in the status, unless it is known. The table may be zero.
func (d *Differences) Warn(table TableName, reason string, attributes ...any) {
	// The frontier also gets a reason that is known, because a copy may have repaired the table since.
	now := time.Now()
	if last := d.events.copyEvents.events; len(last) == 0 || last[len(last)-1].Reason != reason {
		d.events.note(connect.TableDiffers, table, now, reason)
	}

	if d.add(difference{Table: table, Reason: reason, At: now.UnixMicro()}) {
		d.env.Logger.Warn(mayDiffer, append(attributes, "reason", reason)...)
		d.show(&d.list[len(d.list)-1])
	}
}

// Rekeyed is the reason why a topic differs after a table has got another key.
func Rekeyed(table TableName) string {
	return fmt.Sprintf("the key of %s has changed, and the log has no deletes for the old keys", table)
}

func (d *Differences) add(next difference) (isNew bool) {
	if d.known[next.Reason] {
		return false
	}
	if d.known == nil || len(d.known) > maxKnown {
		d.known = map[string]bool{}
	}

	d.known[next.Reason] = true
	d.list = append(d.list[max(0, len(d.list)+1-maxDifferences):], next)
	return true
}

func (d *Differences) show(one *difference) {
	if !one.shown && d.env.ShowWarning != nil {
		d.env.ShowWarning(mayDiffer + ": " + one.Reason)
	}
	one.shown = true
}

// showRestored waits for the first signals of a task, because a status cannot take a warning back.
func (d *Differences) showRestored() {
	for i := range d.list {
		d.show(&d.list[i])
	}
}

// dismiss forgets the differences of the tables that match a signal's patterns, or all of them, and those without a table.
func (d *Differences) dismiss(patterns []string) {
	d.list = slices.DeleteFunc(d.list, func(one difference) bool {
		return one.Table == TableName{} || matchesAny(patterns, one.Table)
	})

	clear(d.known)
	for _, one := range d.list {
		d.known[one.Reason] = true
	}
}

func (d *Differences) restore(offset map[string]any) error {
	var stored []difference
	text, _ := offset[offsetDifferences].(string)
	if offset[offsetDifferences] != nil && json.Unmarshal([]byte(text), &stored) != nil {
		return errDamaged(offsetDifferences)
	}

	for _, one := range stored {
		d.add(one)
		d.events.note(connect.TableDiffers, one.Table, time.UnixMicro(max(one.At, 1)), one.Reason)
	}
	return nil
}

func (d *Differences) addToOffset(offset map[string]any) {
	if len(d.list) > 0 {
		text, _ := json.Marshal(d.list) // only strings
		offset[offsetDifferences] = string(text)
	}
}
