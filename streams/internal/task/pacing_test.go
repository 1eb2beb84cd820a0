package task

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAStreamFromBeforeItsTableMeetsAllRowsHoweverManyWereRead(t *testing.T) {
	const rows, firstRowTime = 5, 100

	for readBefore := range int64(rows) {
		table := &Input{queue: make([]*kgo.Record, rows), end: rows}
		stream := &Input{queue: make([]*kgo.Record, 1), headTime: firstRowTime - 1}
		first := int64(NoTime)
		p := &pacedTable{table: table, stream: stream, first: &first}

		readRow := func() {
			table.head++
			table.Position++
			first = firstRowTime
		}
		for range readBefore {
			readRow()
		}
		for p.choose(stream) == table {
			readRow()
		}

		if table.Position != rows {
			t.Errorf("with %d rows read before it arrived, the stream meets %d of %d", readBefore, table.Position, rows)
		}
	}
}
