// Package planning prints the plans that several commands share, for seeks and for moves of replicas, and carries out the latter.
package planning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// PrintSeek prints a row for each partition.
func PrintSeek(a *app.App, form *app.Form, moves []groups.Move) error {
	several := slices.ContainsFunc(moves, func(m groups.Move) bool { return m.Group != moves[0].Group })
	return app.PrintList(a, form, app.List[groups.Move]{Items: moves, ID: func(m groups.Move) string { return m.Key().String() }, Columns: []app.Column[groups.Move]{
		{Name: "group", Wide: !several}, {Name: "topic"}, {Name: "partition"}, {Name: "from_offset"}, {Name: "to_offset"}, {Name: "read_again", JSON: "records_again"},
		{Name: "skipped", JSON: "records_skipped"}, {Name: "start_offset", Wide: true}, {Name: "end_offset", Wide: true}, {Name: "note", Sparse: true},
	}})
}

// SeekSummary describes a plan in one line.
func SeekSummary(p groups.Plan, changed []groups.Move, apply bool) string {
	if len(changed) == 0 {
		return fmt.Sprintf("group %s is already there", p.Group)
	}
	var again, skipped, fresh, away int64
	for _, m := range changed {
		again += m.Again
		skipped += m.Skipped
		if m.From == groups.NoOffset {
			fresh++
		}
		if m.To == groups.NoOffset {
			away++
		}
	}
	verb := "would move"
	if apply {
		verb = "moving"
	}
	s := fmt.Sprintf("%s group %s in %s: about %s to read again, %d to skip", verb, p.Group, humanize.Count(len(changed), "partition"), humanize.Count(again, "record"), skipped)
	if fresh > 0 {
		s += fmt.Sprintf("; %s without an offset so far", humanize.Count(fresh, "partition"))
	}
	if away > 0 {
		s += fmt.Sprintf("; %s will have no offset", humanize.Count(away, "partition"))
	}
	return s
}

// mostLine is the greatest length of a command that undoes moves. Every shell and system allows it.
const mostLine = 60_000

// SeekCommands returns the command that makes moves of a group, or several if there are very many. verb begins each of them.
func SeekCommands(a *app.App, cmd *cobra.Command, verb, name string, moved []groups.Move) []string {
	where := Connection(a, cmd)
	var lines []string
	var b strings.Builder
	flush := func() {
		if b.Len() > 0 {
			lines = append(lines, fmt.Sprintf("%s %s --to %s --apply%s", verb, humanize.Quote(name), humanize.Quote(b.String()), where))
			b.Reset()
		}
	}
	for i := 0; i < len(moved); {
		// Combine consecutive partitions that have the same offset.
		j := i + 1
		for j < len(moved) && moved[j].Topic == moved[i].Topic && moved[j].To == moved[i].To && moved[j].Partition == moved[j-1].Partition+1 {
			j++
		}
		if b.Len() > mostLine {
			flush()
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%s", moved[i].Key())
		if j > i+1 {
			fmt.Fprintf(&b, "-%d", moved[j-1].Partition)
		}
		if moved[i].To == groups.NoOffset {
			b.WriteString("=none")
		} else {
			fmt.Fprintf(&b, "=%d", moved[i].To)
		}
		i = j
	}
	flush()
	return lines
}

// Connection returns the flags that another command needs to connect to the same cluster, with a space before them.
func Connection(a *app.App, cmd *cobra.Command) (flags string) {
	if f := cmd.Flag("profile"); f != nil && f.Changed {
		flags += " --profile " + humanize.Quote(f.Value.String())
	}
	if addrs, from, err := a.Seeds(); err == nil && from == "--brokers" {
		flags += " -b " + humanize.Quote(strings.Join(addrs, ","))
	}
	return flags
}
