package database

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/connect"
)

// refusingPostgres returns the address of a server that has no TLS and answers every login with an error.
func refusingPostgres(t *testing.T, code string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			server := pgproto3.NewBackend(conn, conn)
			first, _ := server.ReceiveStartupMessage()
			if _, ok := first.(*pgproto3.SSLRequest); ok {
				_, _ = conn.Write([]byte("N"))
			} else {
				server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: "not now"})
				_ = server.Flush()
			}
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestARefusedConnectionHasItsReasonOnOneLine(t *testing.T) {
	for code, want := range map[string]string{
		"28P01": "/db: FATAL: not now (SQLSTATE 28P01); check connection.user and connection.password",
		"57P03": "/db: FATAL: not now (SQLSTATE 57P03)",
	} {
		url := "jdbc:postgresql://" + refusingPostgres(t, code) + "/db"
		config, _ := connect.Definition{Keys: Keys()}.Parse(map[string]string{keyURL: url, keyUser: "me"})
		_, err := Open(t.Context(), connect.Env{Config: config}, true)
		if got := fmt.Sprint(err); !strings.HasSuffix(got, want) || strings.Contains(got, "\n") {
			t.Errorf("got %s, want %s", got, want)
		}
		if connect.IsRetriable(err) != (code == "57P03") {
			t.Errorf("%s: retriable is %t", code, connect.IsRetriable(err))
		}
	}
}

// silentServer never finishes a login.
type silentServer struct{ driver.Connector }

func (silentServer) Connect(ctx context.Context) (driver.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestPingGivesUpOnASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sql.OpenDB(silentServer{})
		defer db.Close()
		if err := Ping(t.Context(), db); !IsMySQLOutage(err) || !strings.Contains(fmt.Sprint(err), "check its host and port") {
			t.Errorf("got %v", err)
		}
	})
}
