//go:build unix

// Command sql-crashes lets two SQL servers join two streams and sum the matches in windows, on three nodes. Servers and brokers are
// killed and paused meanwhile, and each number must be added exactly once.
//
// It prints a line "ok NAME" or "FAIL NAME: why".
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/ledger"
)

var (
	klamm  = flag.String("klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	port   = flag.Int("port", 22000, "first port; uses eight")
	rounds = flag.Int("rounds", 2, "how often each fault happens")
	rate   = flag.Int("rate", 2000, "the numbers to write in a second")
	seed   = flag.Uint64("seed", 1, "seed for the choice of victims")
)

// statements go to the two servers in turn. A number gets its digit through the join, so a match that is lost or repeated shows in
// the sums. The grace periods outlast the run, so that no outage makes a record late.
var statements = []string{
	`CREATE STREAM IF NOT EXISTS numbers (id STRING KEY, n BIGINT) WITH (KAFKA_TOPIC = 'sql-numbers', FORMAT = 'KAFKA');`,
	`CREATE STREAM IF NOT EXISTS digits WITH (VALUE_FORMAT = 'JSON') AS SELECT id, CAST(n % 10 AS STRING) AS digit FROM numbers;`,
	// The ledger needs an update for each number. The second table has the default, and is checked at the end.
	`SET 'klamm.merge.updates' = 'false'; CREATE TABLE IF NOT EXISTS sums WITH (KAFKA_TOPIC = 'sql-results') AS ` + sums,
	`CREATE TABLE IF NOT EXISTS merged AS ` + sums,
}

const sums = `SELECT digit, SUM(n) AS total
	FROM numbers JOIN digits WITHIN 1 SECOND GRACE PERIOD 1 HOUR ON numbers.id = digits.id
	WINDOW TUMBLING (SIZE 5 SECONDS, GRACE PERIOD 1 HOUR)
	GROUP BY digit;`

func main() {
	flag.Parse()
	launcher.Main("sql-crashes", run)
}

func serverURL(i int) string { return fmt.Sprintf("http://127.0.0.1:%d", *port+6+i) }

func run(ctx context.Context, dir string) error {
	var servers []*launcher.Process
	brokers, bootstrap, err := launcher.StartThree(ctx, *klamm, dir, *port, launcher.QuickStreamsGroups...)
	defer func() {
		for _, p := range slices.Concat(servers, brokers) {
			p.Kill()
		}
	}()
	if err != nil {
		return err
	}
	l, err := ledger.New(ctx, bootstrap, "sql")
	if err != nil {
		return err
	}
	closeLedger := sync.OnceFunc(l.Close)
	defer closeLedger()
	for i := range 2 {
		name := filepath.Join(dir, fmt.Sprint("server-", i+1))
		servers = append(servers, &launcher.Process{Log: name + ".log", Args: []string{
			*klamm, "sql", "serve", "-b", bootstrap, "--listen", serverURL(i), "--override", "ksql.streams.state.dir=" + name,
		}})
		if err := servers[i].Start(); err != nil {
			return err
		}
	}
	for i, statement := range statements {
		if err := launcher.Retry(ctx, func() error { return execute(ctx, serverURL(i%2), statement) }); err != nil {
			return err
		}
	}
	// The queries start at the end of their topics, and must miss nothing that was written after their statements.
	l.KeepWriting(ctx, *rate)
	await := func() error { return l.Await(ctx, 500) }
	if err := await(); err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(*seed, 0))
	for range *rounds {
		if err := launcher.Attack(rng, await, await, servers[:1], servers[1:], brokers); err != nil {
			return err
		}
	}
	fmt.Printf("ok exact-join-and-sums %d numbers\n", l.Added())
	closeLedger()
	if err := launcher.Retry(ctx, func() error { return checkMerged(ctx, bootstrap) }); err != nil {
		return err
	}
	fmt.Println("ok exact-merged-sums")
	return nil
}

// checkMerged compares the table whose updates were merged with sums that a pull query computes from the input.
func checkMerged(ctx context.Context, bootstrap string) error {
	var answers [2][]byte
	for i, query := range []string{
		"SELECT digit, WINDOWSTART AS w, total FROM merged ORDER BY 1, 2",
		"SELECT CAST(n % 10 AS STRING) AS digit, WINDOWSTART AS w, SUM(n) AS total FROM numbers WINDOW TUMBLING (SIZE 5 SECONDS) GROUP BY 1 ORDER BY 1, 2",
	} {
		var err error
		if answers[i], err = exec.CommandContext(ctx, *klamm, "sql", "--dialect=ksql", "-b", bootstrap, "-o", "csv", query).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", query, err, answers[i])
		}
	}
	if !bytes.Equal(answers[0], answers[1]) || bytes.Count(answers[0], []byte("\n")) <= ledger.Digits {
		return fmt.Errorf("the merged sums are %q, and should be %q", answers[0], answers[1])
	}
	return nil
}

func execute(ctx context.Context, server, statement string) error {
	body, _ := json.Marshal(map[string]string{"ksql": statement}) // it cannot fail
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, server+"/ksql", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answered %s: %s", server, resp.Status, answer)
	}
	return err
}
