//go:build unix

// Command debezium tests change data capture against PostgreSQL and Debezium. The script suite runs it, in the repository's root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/interop/internal/procs"
)

// rig is a database server and three brokers.
type rig struct {
	klamm, jars, dir, bootstrap string
	port, rows                  int
	postgres                    procs.Process
	brokers                     []*procs.Process
}

func main() {
	var r rig
	flag.StringVar(&r.klamm, "klamm", "klamm", "the binary")
	flag.StringVar(&r.jars, "jars", "", "the directory with Java's worker and Debezium")
	flag.IntVar(&r.port, "port", 22000, "the first of ten ports")
	flag.IntVar(&r.rows, "rows", 1_000_000, "the rows to capture under crashes")
	only := flag.String("only", "", "the one part to run")
	flag.Parse()
	procs.Main("debezium", func(ctx context.Context, dir string) (err error) {
		r.dir = dir
		r.postgres.Args = []string{"interop/systems", "run", "postgres", filepath.Join(dir, "postgres"), strconv.Itoa(r.port + 6)}
		r.postgres.Log = filepath.Join(dir, "postgres.log")
		// PostgreSQL runs as another user.
		if err := errors.Join(os.Chmod(dir, 0o711), r.postgres.Start()); err != nil {
			return err
		}
		defer r.postgres.Kill()
		r.brokers, r.bootstrap, err = procs.StartBrokers(ctx, r.klamm, dir, r.port, "default.replication.factor=3")
		for _, b := range r.brokers {
			defer b.Kill()
		}
		if err := errors.Join(err, procs.Retry(ctx, func() error { return r.exec(ctx, "klamm", "") })); err != nil {
			return err
		}
		for _, part := range []struct {
			name string
			run  func(context.Context) error
		}{{"tests", r.test}, {"debezium", r.compare}, {"crashes", r.crash}} {
			if *only != "" && *only != part.name {
				continue
			}
			if err := part.run(ctx); err != nil {
				return fmt.Errorf("%s: %w", part.name, err)
			}
		}
		return nil
	})
}

func (r *rig) url(database string) string {
	return fmt.Sprintf("postgres://klamm:klamm-test@127.0.0.1:%d/%s", r.port+6, database)
}

// exec runs each statement in a transaction of its own.
func (r *rig) exec(ctx context.Context, database string, statements ...string) error {
	conn, err := pgconn.Connect(ctx, r.url(database))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, statement := range statements {
		if err := conn.Exec(ctx, statement).Close(); err != nil {
			return err
		}
	}
	return nil
}

// copyIn loads the ids from first to last with one COPY. The second column repeats the id, except in row 50.
func (r *rig) copyIn(ctx context.Context, database, table string, first, last int) error {
	conn, err := pgconn.Connect(ctx, r.url(database))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var lines strings.Builder
	for id := first; id <= last; id++ {
		if id == 50 {
			fmt.Fprintf(&lines, "%d,fifty\n", id)
		} else {
			fmt.Fprintf(&lines, "%d,%d\n", id, id)
		}
	}
	_, err = conn.CopyFrom(ctx, strings.NewReader(lines.String()), "COPY "+table+" FROM STDIN CSV")
	return err
}

// test runs the connector's own tests.
func (r *rig) test(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "./internal/connector/postgres")
	cmd.Env = append(os.Environ(), "KLAMM_TEST_POSTGRES="+r.url("klamm"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	fmt.Println("ok tests")
	return nil
}

// connector returns the properties of a connector whose name is also its slot and its prefix.
func (r *rig) connector(name, database string, more ...string) []string {
	return append([]string{
		"name=" + name, "connector.class=io.debezium.connector.postgresql.PostgresConnector", "plugin.name=pgoutput",
		"database.hostname=127.0.0.1", fmt.Sprint("database.port=", r.port+6), "database.user=klamm", "database.password=klamm-test",
		"database.dbname=" + database, "topic.prefix=" + name, "slot.name=" + name,
	}, more...)
}

// writeProperties returns the path of the new file.
func (r *rig) writeProperties(name string, lines []string) (string, error) {
	path := filepath.Join(r.dir, name+".properties")
	return path, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600)
}

// consume passes the committed records of the matching topics to f, until f returns true or an error.
func (r *rig) consume(ctx context.Context, pattern string, f func(*kgo.Record) (done bool, err error)) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.bootstrap, ",")...), kgo.ConsumeTopics(pattern), kgo.ConsumeRegex(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(50*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		for _, record := range cl.PollFetches(ctx).Records() {
			if done, err := f(record); done || err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("records are missing from %s", pattern)
}
