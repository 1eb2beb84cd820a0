package group

import (
	"bufio"
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// line is a committed offset in an exported file.
type line struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// The formats of export.
const (
	formJSON = "jsonl"
	formCSV  = "csv"
)

// export returns klamm group export.
func export(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "export [NAME...]", Short: "Export the committed offsets of groups", Args: cobra.ArbitraryArgs,
		Long: "Write the committed offsets of groups to standard output. Without NAME, it exports all groups.\n" +
			"The CSV format is the one that kafka-consumer-groups --reset-offsets --from-file reads.",
		Example: "  klamm group export billing > billing.jsonl   # for klamm group import\n  klamm group export > all.jsonl\n  klamm group export billing -f csv",
	}
	layout := c.Flags().StringP("format", "f", formJSON, "output format: jsonl or csv")
	_ = c.RegisterFlagCompletionFunc("format", app.CompleteValues(formJSON, formCSV))
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		if *layout != formJSON && *layout != formCSV {
			return app.Usage(c, "-f %s: the formats are jsonl and csv", *layout)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails, err := (&cluster{cl: cl}).surveyAll(ctx, a, names, offsetDepth)
			if err != nil {
				return err
			}
			w := bufio.NewWriter(a.Out)
			enc, cw, n := app.Encoder(w), csv.NewWriter(w), 0
			for _, p := range pages {
				for _, o := range p.Offsets {
					if o.Committed < 0 {
						continue
					}
					n++
					var err error
					if *layout == formJSON {
						err = enc.Encode(line{p.Group, o.Topic, o.Partition, o.Committed})
					} else {
						cells := []string{p.Group, o.Topic, fmt.Sprint(o.Partition), fmt.Sprint(o.Committed)}
						if len(names) == 1 {
							cells = cells[1:]
						}
						err = cw.Write(cells)
					}
					if err != nil {
						return err
					}
				}
			}
			cw.Flush()
			if err := errors.Join(cw.Error(), w.Flush()); err != nil {
				return err
			}
			a.Say("exported %s of %s", humanize.Count(n, "offset"), humanize.Count(len(pages), "group"))
			return app.Partly(a, len(pages), fails)
		})
	}
	return c
}

// load returns klamm group import.
func load(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "import [FILE]", Short: "Move groups to exported offsets", Args: cobra.MaximumNArgs(1),
		Long: "Move groups to the offsets in a file or on standard input, which klamm group export or\n" +
			"kafka-consumer-groups --export wrote. Without --apply, the command only shows the plan.",
		Example: "  klamm group import billing.jsonl             # shows the plan\n  klamm group import billing.jsonl --apply\n  klamm group export billing | klamm group import --group shadow --apply\n  klamm group import offsets.csv --group billing",
	}
	form := app.OutputFlag(c)
	into := c.Flags().String("group", "", "group to move, instead of those in the file")
	apply := c.Flags().Bool("apply", false, "carry out the plan")
	dry := app.DryRunFlag(c)
	_ = c.RegisterFlagCompletionFunc("group", a.CompleteGroups())
	c.RunE = func(c *cobra.Command, args []string) error {
		in, name := a.In, "standard input"
		if len(args) > 0 && args[0] != "-" {
			file, err := os.Open(args[0])
			if errors.Is(err, os.ErrNotExist) {
				return failure.NotFound("file", args[0], "")
			}
			if err != nil {
				return failure.Input(err, "could not read %s", args[0])
			}
			defer file.Close()
			in, name = file, args[0]
		} else if app.IsTerminal(a.In) {
			a.Say("reading offsets from the terminal; press Ctrl-D at the end")
		}
		goals, groups, err := readLines(in, *into)
		if err != nil {
			return failure.Input(err, "could not read offsets from %s", name)
		}
		if len(groups) == 0 {
			a.Say("%s has no offsets", name)
			return nil
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			k := &cluster{cl: cl}
			var plans []plan
			for _, g := range groups {
				p, err := k.plan(ctx, a, g, goal{offsets: goals[g]})
				if err != nil {
					return err
				}
				plans = append(plans, p)
			}
			return k.carryOut(ctx, a, c, form, plans, *apply && !*dry)
		})
	}
	return c
}

// readLines reads JSON lines or CSV. groups are in the order of the file. If into is not empty, all lines are for that
// group.
func readLines(r io.Reader, into string) (goals map[string]map[partition]int64, groups []string, err error) {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 0, 4096), 1<<20)
	goals = map[string]map[partition]int64{}
	for n := 1; s.Scan(); n++ {
		text := bytes.TrimSpace(s.Bytes())
		if len(text) == 0 {
			continue
		}
		if n > mostOffsets {
			return nil, nil, fmt.Errorf("more than %d lines", mostOffsets)
		}
		var l line
		if text[0] == '{' {
			err = l.parseJSON(text)
		} else {
			var header bool
			if header, err = l.parseCSV(text, n == 1); header {
				continue
			}
		}
		if err != nil {
			return nil, nil, fmt.Errorf("line %d: %w", n, err)
		}
		if into != "" {
			l.Group = into
		}
		switch key := (partition{l.Topic, l.Partition}); {
		case l.Group == "":
			return nil, nil, fmt.Errorf("line %d has no group; use --group", n)
		case l.Topic == "" || l.Partition < 0 || l.Offset < 0:
			return nil, nil, fmt.Errorf("line %d needs a topic, a partition, and an offset of 0 or more", n)
		default:
			if goals[l.Group] == nil {
				goals[l.Group] = map[partition]int64{}
				groups = append(groups, l.Group)
			}
			if at, twice := goals[l.Group][key]; twice && at != l.Offset {
				return nil, nil, fmt.Errorf("line %d: %s of group %s appears twice, with different offsets", n, key, l.Group)
			}
			goals[l.Group][key] = l.Offset
		}
	}
	return goals, groups, s.Err()
}

// parseJSON parses a line of JSON, which must have a partition and an offset.
func (l *line) parseJSON(text []byte) error {
	var v struct {
		Group, Topic string
		Partition    *int32
		Offset       *int64
	}
	if err := json.Unmarshal(text, &v); err != nil {
		return err
	}
	if v.Partition == nil || v.Offset == nil {
		return errors.New("the partition or the offset is missing")
	}
	*l = line{v.Group, v.Topic, *v.Partition, *v.Offset}
	return nil
}

// parseCSV parses a line of CSV: topic, partition and offset, optionally after the group.
func (l *line) parseCSV(text []byte, first bool) (header bool, err error) {
	cells, err := csv.NewReader(bytes.NewReader(text)).Read()
	if err != nil {
		return false, err
	}
	switch {
	case len(cells) == 4:
		l.Group, cells = cells[0], cells[1:]
	case len(cells) != 3:
		return false, errors.New("expected topic,partition,offset or group,topic,partition,offset")
	}
	if first && slices.Equal(cells, []string{"topic", "partition", "offset"}) {
		return true, nil
	}
	p, err := strconv.ParseInt(cells[1], 10, 32)
	if err != nil {
		return false, fmt.Errorf("%q is not a partition number", cells[1])
	}
	if l.Offset, err = strconv.ParseInt(cells[2], 10, 64); err != nil {
		return false, fmt.Errorf("%q is not an offset", cells[2])
	}
	l.Topic, l.Partition = cells[0], int32(p)
	return false, nil
}
