package exec

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams"
)

// hoppingWindows returns the tumbling or hopping windows of a WINDOW clause, so that all kinds of queries have the same bounds.
func hoppingWindows(w *syntax.Window) streams.Windows {
	windows := streams.Hopping(w.Size, w.Advance).Offset(w.Offset)
	if w.Zone == "" {
		return windows
	}

	zone, err := timeformat.Zone(w.Zone)
	if err != nil { // the planner has checked it, but perhaps on a server with newer zone files
		panic(fmt.Sprintf("time zone %s: %v", w.Zone, err))
	}
	return windows.In(zone)
}

// WindowSplitter divides the key of a record into the key itself and the bounds of its window.
type WindowSplitter struct {
	window *plan.KeyWindow
	zoned  *streams.Windows // nil unless the sizes vary
}

// NewWindowSplitter returns the splitter for keys with some windows. w is nil if they have none.
func NewWindowSplitter(w *plan.KeyWindow) WindowSplitter {
	c := WindowSplitter{window: w}
	if w != nil && w.Zone != "" {
		c.zoned = new(hoppingWindows(&syntax.Window{Size: w.Size, Advance: w.Advance, Offset: w.Offset, Zone: w.Zone}))
	}
	return c
}

// Cut returns data and false if keys have no windows, or if data is too short.
func (c WindowSplitter) Cut(data []byte) (key []byte, start, end int64, ok bool) {
	size := 8
	if c.window != nil && c.window.Kind == syntax.Session {
		size = 16
	}
	if c.window == nil || len(data) < size {
		return data, 0, 0, false
	}

	start = int64(binary.BigEndian.Uint64(data[len(data)-8:]))
	switch {
	case c.window.Kind == syntax.Session:
		end = int64(binary.BigEndian.Uint64(data[len(data)-16:]))
	case c.zoned != nil && start > -maxTime && start < maxTime:
		end = c.zoned.End(time.UnixMilli(start)).UnixMilli()
	default:
		end = start + c.window.Size.Milliseconds()
	}
	return data[:len(data)-size], start, end, true
}
