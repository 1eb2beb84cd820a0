package sql

import (
	"bytes"
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/explain"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// awaitExplanation repeats klamm explain until it prints something and has an exit code.
func (c *cluster) awaitExplanation(server, pattern string, wantExit int, args ...string) {
	c.t.Helper()
	env := map[string]string{"HOME": c.home, "XDG_CONFIG_HOME": c.home, "KLAMM_SQL_SERVER": server}
	commands := func(a *app.App) []*cobra.Command { return []*cobra.Command{explain.Command(a)} }

	var out bytes.Buffer
	exit := 0
	defer func() {
		if c.t.Failed() {
			c.t.Logf("the last exit code is %d, after:\n%s", exit, &out)
		}
	}()

	testcluster.Until(c.t, "explain prints "+pattern, func(context.Context) bool {
		out.Reset()
		a := &app.App{In: strings.NewReader(""), Out: &out, Err: &out, Env: func(name string) string { return env[name] }}
		exit = apptest.RunApp(c.t, a, commands, c.broker, append([]string{"explain"}, args...)...)
		return exit == wantExit && regexp.MustCompile(pattern).Match(out.Bytes())
	})
}

func TestExplainTakesTheIDOfAQuery(t *testing.T) {
	c := newCluster(t)
	run := func(statements string) {
		if r := c.run(false, "", "--server", c.server, statements); r.Exit != 0 {
			t.Fatal(r)
		}
	}

	run(`SET 'auto.offset.reset'='earliest';
		CREATE STREAM copy (id INT KEY, region STRING) WITH (kafka_topic='copy', partitions=1, value_format='JSON');
		INSERT INTO copy WITH (QUERY_ID='copier') SELECT id, region FROM orders;
		CREATE STREAM wrong (id INT KEY, region INT) WITH (kafka_topic='shop.orders', value_format='JSON');
		CREATE STREAM numbers (id INT KEY, region INT) WITH (kafka_topic='numbers', partitions=1, value_format='JSON');
		SET 'ksql.fail.on.deserialization.error'='true';
		INSERT INTO numbers WITH (QUERY_ID='strict') SELECT id, region FROM wrong`)

	c.awaitExplanation(c.server, `query COPIER\n  It runs.*\n+group _klamm`, app.ExitOK, "copier")
	c.awaitExplanation("", `No SQL server is known(?s:.*)group _klamm`, app.ExitOK, "query", "copier")
	c.awaitExplanation(c.server, `It has failed: topic shop.orders.*It is 3 records behind`, app.ExitUnhealthy, "strict")
	c.awaitExplanation(c.server, `query nobody not found`, app.ExitNotFound, "query", "nobody")

	run("PAUSE copier")
	c.awaitExplanation(c.server, `It is paused.\n  try: klamm sql 'RESUME COPIER'`, app.ExitUnhealthy, "copier")
}
