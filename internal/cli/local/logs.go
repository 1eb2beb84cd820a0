package local

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// logs returns klamm local logs.
func logs(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{
		Use: "logs [NODE...]", Short: "Show the logs of the nodes together, in the order of time",
		Example: "  klamm local logs\n  klamm local logs 2 -n 100\n  klamm local logs --follow   # then kill a node in another terminal",
	}
	last := c.Flags().IntP("lines", "n", 30, "number of lines to show")
	follow := c.Flags().BoolP("follow", "f", false, "go on with new lines until Ctrl-C")
	c.ValidArgsFunction = completeNodes(a, dir)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := find(a, *dir)
		if err != nil {
			return err
		}
		if *last < 0 {
			return app.Usage(cmd, "-n %d: must not be negative", *last)
		}
		nodes, err := c.pick(cmd, args)
		if err != nil {
			return err
		}
		if len(args) == 0 {
			for i := range c.Nodes {
				nodes = append(nodes, &c.Nodes[i])
			}
		}
		files := make([]*logFile, len(nodes))
		for i, n := range nodes {
			files[i] = &logFile{id: n.ID, path: c.file(*n, ".log")}
		}
		for first := true; first || *follow && client.Sleep(cmd.Context(), 200*time.Millisecond); first = false {
			var lines []logLine
			for _, f := range files {
				more, err := f.read()
				if err != nil {
					return failure.Input(err, "could not read the log of node %d", f.id)
				}
				lines = append(lines, more...)
			}
			slices.SortStableFunc(lines, func(x, y logLine) int { return x.at.Compare(y.at) })
			if first {
				lines = lines[max(0, len(lines)-*last):]
			}
			for _, l := range lines {
				if _, err := fmt.Fprintln(a.Out, l.text); err != nil {
					return err
				}
			}
		}
		return nil
	}
	return c
}

// logFile is the log of a node, as far as it was read.
type logFile struct {
	id   int32
	path string
	at   int64     // the offset to read from
	time time.Time // of the last line
}

// logLine is a line of a log, ready to be shown.
type logLine struct {
	at   time.Time
	text string
}

// read returns the complete lines since the last call. The first call begins at most 1 MiB before the end.
func (f *logFile) read() (lines []logLine, err error) {
	file, err := os.Open(f.path)
	if os.IsNotExist(err) {
		return nil, nil // the node was never started
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	const most = 1 << 20
	if st, err := file.Stat(); err == nil && f.at == 0 && st.Size() > most {
		f.at = st.Size() - most
	}
	text, err := io.ReadAll(io.NewSectionReader(file, f.at, most))
	if err != nil {
		return nil, err
	}
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	f.at += int64(len(text))
	for line := range strings.Lines(string(text)) {
		lines = append(lines, f.line(strings.TrimSuffix(line, "\n")))
	}
	return lines, nil
}

// line returns a line for people: time, node, level, message, and the other attributes in their order. A line that is no
// JSON, such as the reason why a node has ended, belongs to the time of the line before it.
func (f *logFile) line(text string) logLine {
	d := json.NewDecoder(strings.NewReader(text))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return logLine{f.time, fmt.Sprintf("%s  node %d  %s", f.time.Format(clock), f.id, text)}
	}
	level, message := "", ""
	var rest strings.Builder
	for d.More() {
		key, _ := d.Token()
		var v json.RawMessage
		if d.Decode(&v) != nil {
			break
		}
		var s string
		if json.Unmarshal(v, &s) != nil || strings.ContainsAny(s, " \"=") && key != "msg" {
			s = string(v)
		}
		switch key {
		case "time":
			if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
				f.time = t
			}
		case "level":
			level = s
		case "msg":
			message = s
		default:
			fmt.Fprintf(&rest, " %s=%s", key, s)
		}
	}
	return logLine{f.time, fmt.Sprintf("%s  node %d  %-5s %s %s", f.time.Format(clock), f.id, level, message, rest.String())}
}

// clock is the format of times: a cluster on one machine is watched for minutes, not for days.
const clock = "15:04:05.000"
