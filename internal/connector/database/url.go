package database

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/klamm/klamm/connect"
)

// parseURL parses a JDBC URL. Its errors do not repeat the URL, which may hold a password.
func parseURL(text string) (*Dialect, *url.URL, error) {
	scheme, rest, _ := strings.Cut(strings.TrimPrefix(text, "jdbc:"), ":")
	dialect := map[string]func() *Dialect{"postgresql": postgres, "mysql": mysql, "mariadb": mysql, "sqlite": sqlite}[scheme]
	if dialect == nil {
		return nil, nil, fmt.Errorf("%w; expected jdbc:postgresql:, jdbc:mysql:, jdbc:mariadb: or jdbc:sqlite:FILE",
			connect.ErrNoDriver)
	}

	// A JDBC URL has no fragment, so the parameters continue after a # in a password.
	escaped := strings.ReplaceAll(rest, "#", "%23")
	if scheme == "sqlite" {
		u, err := parseSQLiteURL(rest, escaped)
		return dialect(), u, err
	}

	u, err := url.Parse(scheme + ":" + escaped)
	if err == nil {
		_, err = url.ParseQuery(u.RawQuery)
	}
	if err != nil || u.User != nil || !namesHosts(u.Host) {
		return nil, nil, fmt.Errorf("expected jdbc:%s://HOST:PORT/DATABASE; put the login into %s and %s",
			scheme, keyUser, keyPassword)
	}

	// The server would get the password first, and only then refuse the database's name.
	if path, _, _ := strings.Cut(rest, "?"); strings.Contains(path, "=") {
		return nil, nil, errors.New("a parameter is in the host or the database; write DATABASE?name=value&name=value")
	}
	return dialect(), u, nil
}

// namesHosts reports whether each element of a list has a host. For one that lacks it, the driver would use a local socket.
func namesHosts(list string) bool {
	for address := range strings.SplitSeq(list, ",") {
		if address == "" || address[0] == ':' || strings.HasPrefix(address, "[]") {
			return false
		}
	}
	return true
}

// parseSQLiteURL parses a path or a file: URL. Only the URL has percent escapes.
func parseSQLiteURL(text, escaped string) (*url.URL, error) {
	invalid := errors.New("expected the path of a file, as in jdbc:sqlite:FILE")
	path, query, _ := strings.Cut(text, "?")

	if strings.HasPrefix(text, "file:") {
		u, err := url.Parse(escaped)
		if err != nil || u.Host != "" && u.Host != "localhost" {
			return nil, invalid
		}
		relative, err := url.PathUnescape(u.Opaque)
		if err != nil {
			return nil, invalid
		}
		path = cmp.Or(u.Path, relative)
	}

	// SQLite would end the name at a zero byte.
	if path == "" || strings.HasPrefix(path, ":") || strings.ContainsRune(path, 0) {
		return nil, invalid
	}
	return &url.URL{Scheme: "sqlite", Path: path, RawQuery: query}, nil
}
