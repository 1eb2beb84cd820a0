package cli

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestCommandsReadOnlyCommittedRecordsUnlessAsked(t *testing.T) {
	t.Parallel()
	c, broker := startPlainCluster(t)
	c.run("topic create payments -p 1")

	producer := testclient.Connect(t, broker, kgo.TransactionalID("payer"))
	for _, value := range []string{"undone", "paid"} {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(t.Context(), value == "paid"); err != nil {
			t.Fatal(err)
		}
	}

	c.run("consume payments -o start -n 1 -q", "^paid\n$") // which also waits for the commit's marker
	c.run("consume payments -g g -n 1 -q", "^paid\n$")
	c.run("topic sample payments -q", `^0@2\s+paid\n$`)
	c.run("topic count payments -o name", "^1\n$")
	c.run("topic count payments --exact -o name", "^1\n$")
	c.expect(app.ExitFailed, "", "topic grep payments undone")

	c.run("consume payments -o start:end -q --isolation read_uncommitted", "^undone\npaid\n$")
	c.run("consume payments -o start:end -q -X isolation.level=read_uncommitted", "^undone\npaid\n$")
}

// expect fails for every output that has the password.
func TestNoCommandShowsAConnectorsPasswordUnasked(t *testing.T) {
	t.Parallel()
	c, _ := startPlainCluster(t)
	c.run("topic create settings -p 1")
	c.expect(app.ExitOK, `{"properties":{"connector.class":"C","pin":"s3cret"}}`, "produce settings -k connector-shop")

	for _, line := range []string{
		"consume settings -o start:end",
		"consume settings -g g -n 1",
		"consume sett.* --regex -o start:end",
		"tail settings -n 1",
		"topic grep settings s3c -c",
		"topic sample settings",
		"topic export settings",
		"topic replay settings copy",
	} {
		c.expect(app.ExitRefused, "", line, "--show-secrets")
	}

	const declare = "CREATE STREAM s (line text) WITH (kafka_topic='settings', value_format='KAFKA');"
	for _, statement := range []string{"SELECT * FROM settings;", "PRINT settings FROM BEGINNING LIMIT 1;", declare + "TABLE s;"} {
		c.expect(app.ExitFailed, statement, "sql", "can hold passwords")
	}

	c.run("topic count settings --exact -o name", "^1\n$")
	c.run("topic grep settings s3c -c --show-secrets", "^1\n")
}
