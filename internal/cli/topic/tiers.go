package topic

import (
	"fmt"
	"io"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
)

// printTiers says where a topic has its records, with a row for each partition. It prints nothing for nil.
func printTiers(t *tiers.Topic, w io.Writer, now time.Time) {
	if t == nil {
		return
	}
	fmt.Fprintf(w, "\nTiered: %s\n", t.Summary())
	for _, problem := range t.Problems(now) {
		fmt.Fprintln(w, problem)
	}

	_ = app.PrintTable(w, false, t.Partitions, []app.Column[tiers.Partition]{
		{Name: "partition"},
		{Name: "local_start"},
		{Name: "tiered_end"},
		{Name: "local", Text: func(p tiers.Partition) string { return humanize.Bytes(p.LocalBytes) }},
		{Name: "remote", Text: func(p tiers.Partition) string { return humanize.Bytes(p.RemoteBytes) }},
		{Name: "to_upload", Text: func(p tiers.Partition) string { return humanize.Bytes(p.PendingBytes) }},
		{Name: "upload_lag", Text: func(p tiers.Partition) string { return humanize.Seconds(p.LagSeconds) }},
	})
}
