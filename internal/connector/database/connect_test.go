package database

import (
	"fmt"
	"net"
	"strings"
	"testing"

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
