package database

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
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

// ExplainConnect shortens a driver's error about connecting to one line, and adds a remedy if the login was refused or the
// server cannot be trusted.
func ExplainConnect(err error, userKey, passwordKey string) error {
	if isUntrusted(err) {
		return untrusted{err}
	}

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

// untrusted says that a server has no TLS, or no certificate that the connector trusts. Waiting does not help.
type untrusted struct{ cause error }

func (u untrusted) Error() string {
	return strings.Join(strings.Fields(u.cause.Error()), " ") + "; name the certificate's authority with sslrootcert, " +
		"serverSslCert or a trust store, or choose a TLS mode that checks less, such as sslmode=prefer or sslMode=PREFERRED"
}

func (u untrusted) Unwrap() error { return u.cause }

func isUntrusted(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, driver.ErrNoTLS) {
		return true
	}

	// PostgreSQL's driver has no value for this error. If it has gone on without TLS, the last attempt has another one.
	attempts, ok := errors.AsType[*pgconn.ConnectError](err)
	return ok && strings.HasSuffix(attempts.Error(), "server refused TLS connection")
}

// isLoopback reports whether all addresses in a list are on this machine, so that nobody can get between it and the server.
func isLoopback(addresses string) bool {
	for address := range strings.SplitSeq(addresses, ",") {
		host := (&url.URL{Host: address}).Hostname()
		ip, err := netip.ParseAddr(host)
		if !strings.EqualFold(host, "localhost") && (err != nil || !ip.IsLoopback()) {
			return false
		}
	}

	return true
}
