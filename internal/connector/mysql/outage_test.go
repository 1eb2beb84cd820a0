package mysql_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/testing/capturetest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

func (f *fixture) address() string {
	return net.JoinHostPort(f.Properties["database.hostname"], f.Properties["database.port"])
}

func TestTheCaptureKeepsTheContractForOutages(t *testing.T) {
	if os.Getenv("KLAMM_TEST_MYSQL") == "" {
		t.Skip("it needs a server in KLAMM_TEST_MYSQL; interop/run debezium starts one")
	}

	var readers atomic.Int64
	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
		f := newFixture(t, fmt.Sprint("database.server.id=", 100+readers.Add(1)), "include.schema.changes=false")
		f.exec(items)

		return outage.Site{Server: f.address(), Open: func(t *testing.T, login outage.Login) outage.Client {
			f.Through(login)
			s := tasks.Source{
				Connector: mysql.Source{MariaDB: f.mariaDB},
				Config:    f.Properties,
				Add:       func(n int) { f.exec(fmt.Sprintf("INSERT INTO items VALUES (%d, 'a')", n)) },
				Item:      func(r connect.Record) string { return fmt.Sprint(capturetest.Field(r.Value, "after", "id")) },
			}
			return s.Client(t)
		}}
	}})
}

func TestATaskLeavesAnOldPrimaryThatStillAnswers(t *testing.T) {
	f := newFixture(t)
	r := f.startReplica()
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")

	relay := outage.NewRelay(t, new(outage.Network), f.address())
	f.Through(outage.Login{Address: relay.Addr(), Timeout: 2 * outage.ShortTimeout})
	f.Expect(f.Drain(), "r[1 a]")

	r.catchUp(f)
	r.exec("STOP REPLICA", "INSERT INTO items VALUES (2, 'b')")
	relay.Switch(r.address())

	if err := f.Outage(); !strings.Contains(err.Error(), "another primary") {
		t.Error(err)
	}
	f.Expect(f.Until(1), "c[2 b]")
}
