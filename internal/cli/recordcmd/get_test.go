package recordcmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestGetAndLatestPrintTheCurrentValues(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "people", 2, 0)

	write := func(partition, timestamp, lines string) {
		c.ok(t, lines, "produce", "people", "-f", `%k %v\n`, "-p", partition, "--timestamp", timestamp, "--tombstone")
	}
	write("0", "1767225602000", "ann {\"age\":1}\nbob {\"age\":2}\nann {\"age\":3}\nbob \nmoved {\"age\":5}\n")
	write("1", "1767225601000", "moved {\"age\":4}\n")
	c.ok(t, "no key\n", "produce", "people", "-p", "1")

	commands := func(a *app.App) []*cobra.Command { return []*cobra.Command{Get(a), Consume(a)} }
	for _, want := range []struct {
		line, out, err string
		exit           int
	}{
		{line: "get people ann", out: "{\"age\":3}\n"},
		{line: "get people bob", exit: app.ExitNoValue},
		{line: "get people nobody", exit: app.ExitNoValue},
		{line: "get people bob ann nobody -f %k,", out: "ann,", err: "key \"bob\" is deleted\nkey \"nobody\" not found\n", exit: app.ExitNoValue},
		{line: "get people moved -f %p,", out: "1,0,", err: "is in partitions 1"},
		{line: "get people moved -f %p, -p 1", out: "1,"},
		{line: "get people 616e6e --key hex -f %k", out: "616e6e"},
		{line: "get people 6 --key hex", err: "the key is not valid as hex", exit: app.ExitUsage},
		{line: "get people ann --key msgpack", err: "cannot be given as", exit: app.ExitUsage},
		{line: "get missing ann", err: "topic missing not found", exit: app.ExitNotFound},

		{line: "consume people --latest -p 0 -f csv", out: "age\n3\n5\n", err: "2 records"},
		{line: "consume people --latest -p 1 -f %k,", out: "moved,", err: "left out 1 record of topic people without a key"},
		{line: "consume people --latest -p 0 -o start:2 -f %k%o,", out: "ann0,bob1,", err: "2 records"},
		{line: "consume people --latest -p 0 -n 1 -f %k", out: "ann", err: "1 record"},
		{line: "consume people --latest -g g", err: "cannot be combined", exit: app.ExitUsage},
	} {
		got := apptest.Run(t, commands, c.addr, "", strings.Fields(want.line)...)
		got.Out = strings.ReplaceAll(got.Out, "\r", "")
		if got.Exit != want.exit || got.Out != want.out || !strings.Contains(got.Err, want.err) || want.err == "" && got.Err != "" {
			t.Errorf("%s: exit %d\n%q\n%s", want.line, got.Exit, got.Out, got.Err)
		}
	}
}
