package streams

import (
	"fmt"

	"github.com/klamm/klamm/streams/internal/eventtime"
)

const adviceForLaterRows = "to join as of each record's time, " +
	"give the table's rows earlier timestamps than the records that need them"

// Why a record does not meet the row of its time.
const (
	earlyRecord = "records were joined with later rows of a table, because they are older than all its rows; " +
		adviceForLaterRows
	missedFirstRow = "records have met no row of a table, because they are older than all its rows; " + adviceForLaterRows
	expiredRow     = "records may have met later rows of a table, because they are far older than the records before them; " +
		"give the join a grace period that covers their disorder"
)

func (h *history) reportLaterRow(message string, time, rowTime int64) {
	h.task.Doubt("streams_table_ahead", message, func(record string) string {
		return fmt.Sprintf("at %s, a record from %s has needed a row that is known from %s on",
			record, eventtime.Format(time), eventtime.Format(rowTime))
	})
}

func (h *history) reportLateUpdate(time, joinedAt int64) {
	const message = "updates of a table have come after records that they may have changed; " +
		"give the join a grace period to wait for them"

	h.streams[0].clock.Late++
	h.task.Doubt("streams_late_updates", message, func(record string) string {
		return fmt.Sprintf("%s is from %s, and a record from %s was joined before it",
			record, eventtime.Format(time), eventtime.Format(joinedAt))
	})
}

func (h *history) reportDisorder(time, replaced int64) {
	const message = "updates of a table are older than the rows that they replace, so those never count in a join; " +
		"write the updates of each key in time order"

	h.task.Doubt("streams_updates_unordered", message, func(record string) string {
		return fmt.Sprintf("%s is from %s, and replaces a row from %s", record, eventtime.Format(time),
			eventtime.Format(replaced))
	})
}

// checkVersions reports a record from a time for which the table may lack rows.
func (h *history) checkVersions(time int64) {
	const message = "records may have met outdated rows of a table, because it lacks some of its earlier rows: " +
		"they were compacted, merged, or computed from input that was out of time order; " +
		"join the table's own sources instead, or write it again with every update and a min.compaction.lag.ms"

	lacks := h.first.Lacks()
	if time >= lacks && !h.first.IsBehindGap() {
		return
	}

	h.task.Doubt("streams_versions_missing", message, func(record string) string {
		if time >= lacks {
			return record + " may need a row that compaction has removed for an update that the join has not read"
		}
		return fmt.Sprintf("%s is from %s, and the table has all updates only from %s on",
			record, eventtime.Format(time), eventtime.Format(lacks))
	})
}
