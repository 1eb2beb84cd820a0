package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// Ping connects. It gives up on a server that accepts the connection and then says nothing, as another kind of server may.
func Ping(ctx context.Context, db *sql.DB) error {
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err := db.PingContext(limited)
	if err != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
		return errors.New("the server does not answer; check its host and port")
	}
	return err
}

// ExplainConnect shortens a driver's error about connecting to one line, and adds a remedy if the login was refused.
func ExplainConnect(err error, userKey, passwordKey string) error {
	var state string
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		err, state = refusal, refusal.Code
	} else if refusal, ok := errors.AsType[*driver.MySQLError](err); ok {
		state = string(refusal.SQLState[:])
	} else if attempts, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		// The driver has a line for each attempt, and tries each address with and without TLS.
		lines := slices.Compact(strings.Split(attempts.Unwrap().Error(), "\n"))
		return errors.New(strings.Join(lines, "; "))
	}
	if strings.HasPrefix(state, "28") { // invalid authorization
		return fmt.Errorf("%w; check %s and %s", err, userKey, passwordKey)
	}
	return err
}
