package jdbc_test

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

// withTable returns a fixture for one case, with a table of its own.
func (f *fixture) withTable(t *testing.T) *fixture {
	own := &fixture{T: t, db: f.db, url: f.url, table: "t_" + strings.ToLower(rand.Text()[:8])}
	own.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)")
	return own
}

func (f *fixture) parsedURL() *url.URL {
	u, err := url.Parse(strings.TrimPrefix(f.url, "jdbc:"))
	if err != nil {
		f.Fatal(err)
	}
	return u
}

// through returns the properties for a connection through the relay.
func (f *fixture) through(login outage.Login, pairs ...string) map[string]string {
	u := f.parsedURL()
	u.Host = login.Address

	return f.properties(append(pairs, "connection.url=jdbc:"+u.String(), "connection.password="+login.Password(u.Query().Get("password")),
		fmt.Sprint("klamm.silence.timeout.ms=", login.Timeout.Milliseconds()))...)
}

func TestTheSinksKeepTheContractForOutages(t *testing.T) {
	eachServer(t, func(f *fixture) {
		for _, sink := range []connect.Sink{jdbc.Sink{}, jdbc.DebeziumSink{}} {
			f.Run(fmt.Sprintf("%T", sink), func(t *testing.T) {
				tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site { return f.withTable(t).sinkSite(sink) }})
			})
		}
	})
}

func (f *fixture) sinkSite(sink connect.Sink) outage.Site {
	s := tasks.Sink{
		Connector: sink,
		Record:    func(n int) connect.Record { return f.record(person, n, "a") },
		Stored:    func() []string { return strings.Fields(f.rows("SELECT id FROM " + f.table)) },
	}

	server := f.parsedURL().Host
	return outage.Site{
		Server: server,
		Open: func(t *testing.T, login outage.Login) outage.Client {
			s.Config = f.through(login, "insert.mode=upsert", "pk.mode=record_key", "pk.fields=id",
				"primary.key.mode=record_key", "primary.key.fields=id")
			return s.Client(t)
		},
		// One server plays both parts: the open connection becomes read-only, and new ones are not.
		Failover: func() string {
			demote := f.pick("", "SET default_transaction_read_only = on", "SET SESSION TRANSACTION READ ONLY")
			if _, err := jdbc.DatabaseOf(s.Task).Exec(demote); err != nil {
				f.Fatal(err)
			}
			return server
		},
	}
}

func TestTheSourceKeepsTheContractForOutages(t *testing.T) {
	eachServer(t, func(shared *fixture) {
		tasks.Run(shared.T, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
			f := shared.withTable(t)

			return outage.Site{Server: f.parsedURL().Host, Open: func(t *testing.T, login outage.Login) outage.Client {
				s := tasks.Source{
					Connector: jdbc.Source{},
					Config: f.through(login, "mode=incrementing", "incrementing.column.name=id", "table.whitelist=$T",
						"topic.prefix=p", "poll.interval.ms=10"),
					Add:  func(n int) { f.exec(fmt.Sprintf("INSERT INTO $T VALUES (%d, 'a')", n)) },
					Item: func(r connect.Record) string { return fmt.Sprint(r.Value.(*connect.Struct).Get("id")) },
				}
				return s.Client(t)
			}}
		}})
	})
}

func TestAStatementMayRunLongerThanTheServerMayBeSilent(t *testing.T) {
	eachServer(t, func(f *fixture) {
		query := f.pick("", "SELECT 7 AS id FROM pg_sleep(3)", "SELECT 7 + SLEEP(3) AS id")
		f.equal(f.source("mode=bulk", "topic.prefix=q", "query="+query, "klamm.silence.timeout.ms=1000").ids(), "7")
	})
}
