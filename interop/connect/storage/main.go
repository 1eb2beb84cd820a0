//go:build unix

// Command storage tests the S3 and HDFS sinks against MinIO and Hadoop. The script suite runs it, in the repository's root.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// store is MinIO or HDFS.
type store struct {
	name, class, url string
	port             int
	roles            []string // of its processes, as the script stores names them
	processes        []*launcher.Process
}

func main() {
	var p pipeline
	flag.StringVar(&p.klamm, "klamm", "klamm", "the binary")
	flag.StringVar(&p.python, "python", "python3", "a Python that has boto3, duckdb and fastavro")
	flag.IntVar(&p.port, "port", 21900, "the first of twelve ports")
	flag.IntVar(&p.records, "records", 300_000, "the records to copy")
	flag.IntVar(&p.rounds, "rounds", 3, "how often a worker is killed and paused")
	flag.DurationVar(&p.outage, "outage", workerOutage, "how long a fault of a broker or store lasts")
	flag.Uint64Var(&p.seed, "seed", 1, "seed of the faults")
	short := flag.Bool("short", false, "let the sinks' tests break only a sample of their requests")
	installed := flag.String("stores", "", "the stores to test, which must be installed")
	flag.Parse()
	launcher.Main("storage", func(ctx context.Context, dir string) error {
		p.dir = dir
		for _, s := range []*store{
			{name: "minio", class: "S3Sink", url: "http", port: p.port + 6, roles: []string{"minio"}},
			{name: "hdfs", class: "Hdfs3Sink", url: "webhdfs", port: p.port + 7, roles: []string{"namenode", "datanode"}},
		} {
			if !slices.Contains(strings.Fields(*installed), s.name) {
				continue
			}
			s.url += "://127.0.0.1:" + strconv.Itoa(s.port)
			defer s.kill()
			if err := s.start(ctx, &p); err != nil {
				return fmt.Errorf("start %s: %w", s.name, err)
			}
			report(s.name, s.test(ctx, fmt.Sprint("-short=", *short)))
			p.stores = append(p.stores, s)
		}
		if len(p.stores) == 0 {
			return nil
		}
		return p.run(ctx)
	})
}

func report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "))
	} else {
		fmt.Println("ok", name)
	}
}

func (s *store) start(ctx context.Context, p *pipeline) error {
	for _, role := range s.roles {
		process := &launcher.Process{
			Args: launcher.StoreCommand(role, filepath.Join(p.dir, s.name), s.port),
			Log:  filepath.Join(p.dir, role+".log"),
		}
		if err := process.Start(); err != nil {
			return err
		}
		s.processes = append(s.processes, process)
	}
	return p.read(ctx, "await", s.url)
}

func (s *store) kill() {
	for _, process := range s.processes {
		process.Kill()
	}
}

// test runs the sink's own tests on the store.
func (s *store) test(ctx context.Context, testFlag string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-timeout=20m", testFlag, "./internal/connector/storage")
	cmd.Env = append(os.Environ(), "KLAMM_TEST_STORES="+s.url)
	return runCommand(cmd)
}

func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
