//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// server is a process with a SQL server, and a session in it.
type server struct {
	*launcher.Process
	ctx     context.Context
	session *pgconn.PgConn
}

// startServer runs a command until the caller stops it. All its files are below dir.
func startServer(ctx context.Context, dir string, command ...string) (_ *server, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	s := &server{ctx: ctx, Process: &launcher.Process{
		Args: command,
		Env:  []string{"HOME=" + dir, "TMPDIR=" + dir, "XDG_CACHE_HOME=" + dir},
		Log:  filepath.Join(dir, "log"),
	}}
	if err := s.Start(); err != nil {
		return nil, err
	}

	if err = s.Await(ctx, s.Ready); err == nil {
		s.session, err = pgconn.Connect(ctx, "postgres://klamm@"+s.address("postgres")+"/klamm?sslmode=disable")
	}
	if err != nil {
		s.Kill()
	}
	return s, err
}

// startNode is startServer for klamm dev, with a broker at an address.
func startNode(ctx context.Context, dir, binary, broker string, settings ...string) (*server, error) {
	settings = append(settings, "log.dirs="+filepath.Join(dir, "data"))
	return startServer(ctx, dir, launcher.DevCommand(binary, broker, settings...)...)
}

// address returns the host and port of a listener in the event ready.
func (s *server) address(name string) string {
	log, _ := os.ReadFile(s.Log) // the address is missing then
	if match := regexp.MustCompile(`"` + name + `":"\w+://([^/"]+)`).FindSubmatch(log); match != nil {
		return string(match[1])
	}

	return ""
}

// query runs some statements, and returns the first value of the last, or "".
func (s *server) query(format string, args ...any) (string, error) {
	statements := fmt.Sprintf(format, args...)
	results, err := s.session.Exec(s.ctx, statements).ReadAll()
	if err != nil {
		return "", fmt.Errorf("%.200s: %w", statements, err)
	}

	if last := results[len(results)-1]; len(last.Rows) > 0 {
		return string(last.Rows[0][0]), nil
	}
	return "", nil
}

func (s *server) run(format string, args ...any) error {
	_, err := s.query(format, args...)
	return err
}

// cpuOf returns the CPU time that some servers spend together during a function.
func cpuOf(servers []*server, work func() error) (total time.Duration, err error) {
	add := func(sign time.Duration) error {
		for _, s := range servers {
			used, err := usage.CPUTime(s.Pid())
			if err != nil {
				return err
			}
			total += sign * used
		}
		return nil
	}

	if err := add(-1); err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}

	err = add(1)
	return total, err
}

func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}

	return l.Addr().String(), l.Close()
}
