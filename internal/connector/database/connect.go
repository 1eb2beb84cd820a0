package database

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// explainConnect shortens a driver's error about connecting to one line, and adds a remedy if the login was refused.
func explainConnect(err error) error {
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
		return fmt.Errorf("%w; check %s and %s", err, keyUser, keyPassword)
	}
	return err
}
