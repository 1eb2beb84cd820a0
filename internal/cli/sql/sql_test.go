package sql

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"unicode/utf16"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/sql"
)

func commands(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a)} }

// cluster is a broker with a stream of three orders, and a SQL server.
type cluster struct {
	t                    *testing.T
	broker, server, home string
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{t: t, broker: apptest.Broker(t), home: t.TempDir()}
	o, _ := sql.ParseOptions(map[string]string{"listeners": "http://127.0.0.1:0"}, "")
	o.InMemory = true
	s, err := sql.New(o, service.Env{
		Client: map[string]string{"bootstrap.servers": c.broker}, Listen: net.Listen, Logger: slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	c.server = s.URL()
	if r := c.run(false, "", `CREATE STREAM orders (id INT KEY, region STRING, price DECIMAL(20,2))
			WITH (kafka_topic='shop.orders', partitions=1, value_format='JSON');
		INSERT INTO orders VALUES (1, 'eu', 123456789012345678.50), (2, 'us', NULL), (3, 'eu', 1)`); r.Exit != 0 {
		t.Fatal(r)
	}
	return c
}

func (c *cluster) run(terminal bool, in string, args ...string) apptest.Result {
	var out, messages bytes.Buffer
	env := map[string]string{"HOME": c.home, "XDG_CONFIG_HOME": c.home}
	a := &app.App{
		In: strings.NewReader(in), Out: &out, Err: &messages, Env: func(name string) string { return env[name] },
		Terminal: func() bool { return terminal },
	}
	exit := apptest.RunApp(c.t, a, commands, c.broker, append([]string{"sql", "--timeout=2m"}, args...)...)
	return apptest.Result{Exit: exit, Out: out.String(), Err: messages.String()}
}

func TestServerGivesWhatThisProcessGives(t *testing.T) {
	c := newCluster(t)
	for script, want := range map[string]string{
		"SELECT *, ARRAY[id] AS `a, b` FROM orders": "1   eu      123456789012345678.50  [1]\n",
		"DESCRIBE orders": "PRICE   DECIMAL(20, 2)",
		"PRINT 'shop.orders' FROM BEGINNING LIMIT 1":                                                      `"REGION":"eu"`,
		"SET 'auto.offset.reset'='earliest'; DEFINE n='3'; SELECT id FROM orders EMIT CHANGES LIMIT ${n}": "id\n1\n2\n3\n",
		"SELECT 1 / (id - 1) AS x FROM orders":                                                            "has failed: division by zero",
		"SET 'klamm.dialect'='ksql'; SELECT 1 / (id - 1) AS x FROM orders":                                "warning: 1 expression failed",
		"SELECT 1 AS a;\n  SELECT idd FROM orders":                                                        "line 2, column 10: ",
		"SELECT 1 AS a; DROP\nSTREAM ordres":                                                              "line 2, column 8: ",
	} {
		here, there := c.run(false, "", script), c.run(false, "", script, "--server", c.server)
		if here != there || !strings.Contains(here.Out+here.Err, want) {
			t.Errorf("%s\nwant %q in both:\n%v\n%v", script, want, here, there)
		}
	}

	// Only a server has a processing log.
	const show, log = "SHOW STREAMS", "KSQL_PROCESSING_LOG,default_ksql_processing_log,KAFKA,JSON,false\n"
	here, there := c.run(false, "", show, "-o", "csv"), c.run(false, "", show, "-o", "csv", "--server", c.server)
	before, after, found := strings.Cut(there.Out, log)
	if !found || here.Out != before+after || !strings.Contains(here.Out, "ORDERS,shop.orders") {
		t.Errorf("%s:\n%v\n%v", show, here, there)
	}
}

func TestLongResultsAreOneDocument(t *testing.T) {
	c := newCluster(t)
	const rows = 2*batchRows + 1
	query := fmt.Sprintf("SELECT n FROM generate_series(1, %d) AS n", rows)
	for form, unmarshal := range map[string]func([]byte, any) error{"json": json.Unmarshal, "yaml": yaml.Unmarshal} {
		var got []map[string]int
		if err := unmarshal([]byte(c.run(false, "", query, "-o", form).Out), &got); err != nil || len(got) != rows || got[rows-1]["n"] != rows {
			t.Errorf("%s has %d rows: %v", form, len(got), err)
		}
	}
	for _, form := range []string{"table", "csv"} {
		if out := c.run(false, "", query, "-o", form).Out; strings.Count(out, "\n") != rows+1 || strings.Count(out, "n") != 1 {
			t.Errorf("%s has %d lines", form, strings.Count(out, "\n"))
		}
	}

	// A file as Windows saves it.
	saved := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune("-- ü\r\nSELECT 'ü' AS s;\r\n")) {
		saved = append(saved, byte(unit), byte(unit>>8))
	}
	path := filepath.Join(c.home, "saved.sql")
	if err := os.WriteFile(path, saved, 0o600); err != nil {
		t.Fatal(err)
	}
	if r := c.run(false, "", "-f", path); r.Out != "s\nü\n" {
		t.Error(r)
	}
}

func TestShellCompletesAndRemembers(t *testing.T) {
	c := newCluster(t)
	const up, left = "\x1b[A", "\x1b[D"
	r := c.run(true, "output csv\r"+
		"DROP STREAM orders\r\x03"+ // Ctrl-C drops all lines of a statement
		"nonsense;\r"+
		"selec\t count(*) AS n\r  from ord\t;\r"+
		"select ucas\t(regi) as r from orders limit 1;"+strings.Repeat(left, len(") as r from orders limit 1;"))+"\t\r"+
		"select count(*) as m from sho\t;\r"+
		"DEFINE password='hidden';\r"+
		"select 1 as x "+strings.Repeat(" ", maxLineLength)+", 2;\r"+
		"exit\r")
	if r.Exit != 0 || r.Out != "n\n3\nr\nEU\nm\n3\n" || !strings.Contains(r.Err, "a line has room") {
		t.Errorf("%q\n%q", r.Out, r.Err)
	}
	saved, _ := os.ReadFile(filepath.Join(c.home, "klamm", "sql_history"))
	if !strings.Contains(string(saved), "select count(*) AS n from ORDERS;\n") || strings.Contains(string(saved), "hidden") {
		t.Errorf("the history is\n%s", saved)
	}
	if r := c.run(true, up+up+"\r", "--server", c.server); r.Exit != 0 || r.Out != "m\n3\n" {
		t.Errorf("%q\n%q", r.Out, r.Err)
	}
}

func TestTheStandardDialectWorksHereAndOnAServer(t *testing.T) {
	c := newCluster(t)

	const query = `(SELECT count(price), count(*), interval '1 day' * 1.5,
		'{"a":[1]}'::jsonb -> 'a', 2 / 3.0 FROM orders)`
	const want = `{"count":2,"count_2":3,"?column?":"1 day 12:00:00","?column?_2":[1],` +
		`"?column?_3":0.66666666666666666667}` + "\n"
	for _, where := range []string{"--server=", "--server=" + c.server} {
		r := c.run(false, "", where, "--standard", "-o", "jsonl", query)
		if r.Exit != 0 || r.Out != want || r.Err != "" {
			t.Errorf("%s: %+v", where, r)
		}

		r = c.run(false, "", where, "--standard", "SELECT 1 / (id - 1) FROM orders")
		if r.Exit == 0 || !strings.Contains(r.Err, "division by zero") {
			t.Errorf("%s: %+v", where, r)
		}
	}
}
