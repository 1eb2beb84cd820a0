//go:build unix

// Package pgserver runs PostgreSQL servers for the tests that stop, copy or promote them.
package pgserver

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Server is a server of a test's own. Its files are in "data", below Dir.
type Server struct {
	// Port is where it listens on 127.0.0.1.
	Port int
	// Dir is where its commands run.
	Dir string

	t *testing.T
}

// New returns a server without files. It skips the test unless KLAMM_TEST_POSTGRES_BIN names PostgreSQL's programs.
func New(t *testing.T) *Server {
	if os.Getenv("KLAMM_TEST_POSTGRES_BIN") == "" {
		t.Skip("it needs PostgreSQL's programs in KLAMM_TEST_POSTGRES_BIN")
	}

	// The server may run as another user, who cannot enter the test's own directory.
	dir, err := os.MkdirTemp("", "klamm-postgres-")
	listener, listenErr := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, listenErr); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Chmod(dir, 0o777), listener.Close()); err != nil {
		t.Fatal(err)
	}

	s := &Server{t: t, Dir: dir, Port: listener.Addr().(*net.TCPAddr).Port}
	t.Cleanup(func() {
		_ = s.Command("pg_ctl", "stop", "-D", "data", "-m", "immediate").Run()
		_ = os.RemoveAll(dir)
	})
	return s
}

// Command returns one of PostgreSQL's programs.
func (s *Server) Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(os.Getenv("KLAMM_TEST_POSTGRES_BIN"), name), args...)
	cmd.Dir = s.Dir
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	return cmd
}

// Run runs a program that must succeed, and returns its output.
func (s *Server) Run(name string, args ...string) string {
	s.t.Helper()
	out, err := s.Command(name, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", name, err, out)
	}
	return strings.TrimSpace(string(out))
}

// Init creates the files of a primary, whose superuser klamm needs no password.
func (s *Server) Init() {
	s.Run("initdb", "-D", "data", "-U", "klamm", "-A", "trust", "--no-locale", "--no-sync")
}

// Start returns once the server accepts connections.
func (s *Server) Start() {
	const options = "-h 127.0.0.1 -k '' -c wal_level=logical -c fsync=off -c hot_standby_feedback=on -c autovacuum=off -p "
	s.Run("pg_ctl", "start", "-D", "data", "-l", "log", "-o", fmt.Sprint(options, s.Port))
}

// Stop shuts the server down cleanly.
func (s *Server) Stop() { s.Run("pg_ctl", "stop", "-D", "data", "-m", "fast") }

// Crash ends the server without a checkpoint.
func (s *Server) Crash() { s.Run("pg_ctl", "stop", "-D", "data", "-m", "immediate") }

// Address returns the host and the port.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.Port) }

// URL returns the superuser's URL for a database.
func (s *Server) URL(database string) string {
	return "postgres://klamm@" + s.Address() + "/" + database
}

// SQL runs a statement in the database postgres, and returns its result.
func (s *Server) SQL(statement string) string {
	s.t.Helper()
	return s.Run("psql", "-XAt", "-c", statement, s.URL("postgres"))
}

// Set changes a setting, as in "work_mem = '1MB'".
func (s *Server) Set(assignment string) {
	s.SQL("ALTER SYSTEM SET " + assignment)
	s.SQL("SELECT pg_reload_conf()")
}
