package capturetest

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

func (w *Worker) commitFrontier(records []connect.Record) {
	f := w.Task.(connect.FrontierReporter).Frontier()
	w.TableEvents = append(w.TableEvents, f.Events...)

	for i := range len(records) + 1 {
		if f.HasBoundary && f.Boundary == i && !slices.Contains(w.Boundaries, w.written) {
			w.Boundaries = append(w.Boundaries, w.written)
		}
		if i < len(records) && records[i].Topic != "" {
			w.written++
		}
	}
}

// Reports checks what the tasks have reported about a table since the last call, apart from its name and its types.
func (w *Worker) Reports(table, want string) {
	w.Helper()
	words := map[connect.TableEventKind]string{
		connect.TableLoading:   "loading",
		connect.TableReloading: "reloading",
		connect.TableCopyBegan: "began",
		connect.TableCopied:    "copied",
		connect.TableReplaced:  "replaced",
		connect.TableCopyEnded: "ended",
		connect.TableDiffers:   "differs",
		connect.TableAccepted:  "accepted",
	}

	var got []string
	w.TableEvents = slices.DeleteFunc(w.TableEvents, func(e connect.TableEvent) bool {
		if e.Table.Name == table && words[e.Kind] != "" {
			got = append(got, words[e.Kind])
		}
		return e.Table.Name == table
	})

	if text := strings.Join(slices.Compact(got), " "); text != want {
		w.Errorf("the tasks have reported %q about %s, want %q", text, table, want)
	}
}
