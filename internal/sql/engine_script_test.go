package sql_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The scripts have these commands:
//
//	produce topic=NAME   a record for each line: its timestamp, its key and its value, with - for null
//	sql                  statements; a push query ends with the records that exist
//	values               an expression in each line, with its type and its value
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		cluster := &sqltest.Cluster{}
		s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory(), QueryMemoryBytes: 9 << 20}), cluster)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			switch d.Cmd {
			case "produce":
				produceLines(t, cluster, d.CmdArgs[0].Vals[0], d.Input)
			case "sql":
				for _, text := range syntax.Split(d.Input) {
					out.WriteString(show(t.Context(), s, text))
				}
			case "values":
				for line := range strings.SplitSeq(d.Input, "\n") {
					result := show(t.Context(), s, syntax.Split("SELECT " + line + " AS x")[0])
					fmt.Fprintf(&out, "%s => %s\n", line, strings.Join(strings.Fields(strings.TrimPrefix(result, "`X`")), " "))
				}
			}
			return out.String()
		})
	})
}

func produceLines(t *testing.T, cluster engine.Cluster, topic, lines string) {
	t.Helper()
	if err := cluster.CreateTopic(t.Context(), topic, plan.TopicSpec{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	orNull := func(text string) []byte {
		if text == "-" {
			return nil
		}
		return []byte(text)
	}
	for line := range strings.Lines(lines) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		ms, _ := strconv.ParseInt(fields[0], 10, 64)
		r := &kgo.Record{Topic: topic, Timestamp: time.UnixMilli(ms), Key: orNull(fields[1]), Value: orNull(fields[2])}
		if err := cluster.Produce(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
}

func show(ctx context.Context, s *engine.Session, text syntax.Text) string {
	result, err := s.Run(ctx, text)
	if err != nil {
		return "error: " + err.Error() + "\n"
	}
	if listing, ok := result.(engine.Listing); ok {
		var out strings.Builder
		_, rows := listing.Table()
		for _, row := range rows {
			out.WriteString(strings.TrimSpace(fmt.Sprintln(row...)) + "\n")
		}
		return out.String()
	}

	q, isQuery := result.(*engine.Query)
	if !isQuery {
		status := result.(*engine.Status)
		return strings.Join(append([]string{status.Message}, status.Warnings...), "\nwarning: ") + "\n"
	}
	var header []string
	for _, f := range q.Plan.Fields() {
		header = append(header, f.String())
	}
	lines := []string{strings.Join(header, ", ")}
	_, err = q.Run(ctx, func(c exec.Change) error {
		row := types.TimesAsText.AppendArray(nil, c.Row, q.Plan.Fields())
		if lines = append(lines, string(row[1:len(row)-1])); c.Deleted {
			lines[len(lines)-1] += " deleted"
		}
		return nil
	}, nil)
	for _, warning := range append(q.Warnings, q.Faults()) {
		if warning != "" {
			lines = append(lines, "warning: "+warning)
		}
	}
	if err != nil {
		lines = append(lines, "error: "+err.Error())
	}
	return strings.Join(lines, "\n") + "\n"
}
