package postgres_test

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/testing/capturetest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

func TestTheCaptureKeepsTheContractForOutages(t *testing.T) {
	if os.Getenv("KLAMM_TEST_POSTGRES") == "" {
		t.Skip("it needs a server in KLAMM_TEST_POSTGRES; interop/run debezium starts one")
	}

	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site { return newFixture(t).site() }})
}

func (f *fixture) site() outage.Site {
	f.exec(items)

	server := net.JoinHostPort(f.Properties["database.hostname"], f.Properties["database.port"])
	return outage.Site{Server: server, Open: func(t *testing.T, login outage.Login) outage.Client {
		f.Through(login)
		s := tasks.Source{
			Connector: postgres.Source{},
			Config:    f.Properties,
			Add:       func(n int) { f.exec(fmt.Sprintf("INSERT INTO items VALUES (%d, 'a')", n)) },
			Item:      func(r connect.Record) string { return fmt.Sprint(capturetest.Field(r.Value, "after", "id")) },
		}
		return s.Client(t)
	}}
}
