//go:build unix

// Command jdbc tests the JDBC connectors against real databases. The script suite runs it, in the repository's root.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// server is a database server, and a connection to it.
type server struct {
	launcher.Process
	url string
	db  *database.DB
}

func main() {
	var p pipeline
	flag.StringVar(&p.klamm, "klamm", "klamm", "the binary")
	flag.IntVar(&p.port, "port", 21900, "the first of ten ports")
	flag.IntVar(&p.rows, "rows", 1_000_000, "the rows to copy")
	flag.Uint64Var(&p.seed, "seed", 1, "seed for the choice of victims")
	installed := flag.String("servers", "", "the servers that interop/internal/databases has installed")
	flag.Parse()
	launcher.Main("jdbc", func(ctx context.Context, dir string) error {
		// PostgreSQL runs as another user.
		if err := os.Chmod(dir, 0o711); err != nil {
			return err
		}
		servers := map[string]*server{}
		for i, name := range []string{"mysql", "mariadb", "postgres"} {
			if !slices.Contains(strings.Fields(*installed), name) {
				fmt.Println("skip", name, "it could not be installed")
				continue
			}
			servers[name] = &server{}
			defer servers[name].Kill()
			if err := servers[name].start(ctx, name, filepath.Join(dir, name), p.port+6+i); err != nil {
				return fmt.Errorf("start %s: %w", name, err)
			}
			report(name, servers[name].test(ctx))
		}
		if p.dir, p.from, p.to = dir, servers["postgres"], servers["mariadb"]; p.from == nil || p.to == nil {
			fmt.Println("skip crashes it needs PostgreSQL and MariaDB")
			return nil
		}
		if err := p.run(ctx); err != nil {
			return err
		}
		fmt.Println("ok crashes", p.rows, "rows")
		return nil
	})
}

func report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "))
	} else {
		fmt.Println("ok", name)
	}
}

func (s *server) start(ctx context.Context, name, dir string, port int) error {
	scheme := cmp.Or(map[string]string{"postgres": "postgresql"}[name], name)
	s.url = fmt.Sprintf("jdbc:%s://127.0.0.1:%d/klamm?user=klamm&password=klamm-test", scheme, port)
	s.Args, s.Log = []string{"interop/internal/databases", "run", name, dir, strconv.Itoa(port)}, dir+".log"
	config, err := connect.Definition{Keys: database.Keys()}.Parse(map[string]string{"connection.url": s.url})
	if err := cmp.Or(err, s.Start()); err != nil {
		return err
	}
	return launcher.Retry(ctx, func() (err error) {
		s.db, err = database.Open(ctx, connect.Env{Config: config}, false)
		return err
	})
}

// test runs the connectors' own tests on the server.
func (s *server) test(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "./internal/connector/jdbc")
	cmd.Env = append(os.Environ(), "KLAMM_TEST_DATABASES="+s.url)

	// The tests of failover start servers of their own.
	if bins, _ := filepath.Glob("/usr/lib/postgresql/*/bin"); len(bins) > 0 && s.db.Name == "PostgreSQL" {
		cmd.Env = append(cmd.Env, "KLAMM_TEST_POSTGRES_BIN="+bins[0])
	}

	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
