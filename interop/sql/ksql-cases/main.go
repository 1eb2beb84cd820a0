// Ksql-cases runs ksqlDB's validation cases, which are not part of this repository. A case with several formats passes only if all
// of them do. Exactly the cases in known-failures must fail.
//
//	go run ./interop/sql/ksql-cases [-v] FOLDER [FILE-PATTERN]
package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/interop/internal/known"
)

//go:embed known-failures
var knownFailures string

func main() {
	verbose := flag.Bool("v", false, "also print why each case fails, and each expected error beside Klamm's")
	flag.Parse()

	index, err := os.ReadFile(filepath.Join(flag.Arg(0), "index.tsv"))
	if err != nil {
		log.Fatal(err)
	}

	selected := regexp.MustCompile("^query/.*" + flag.Arg(1))
	inapplicable := regexp.MustCompile("java-|disabled")
	files := map[string][]json.RawMessage{}
	score := known.NewScore(os.Stdout, knownFailures)
	for line := range strings.Lines(string(index)) {
		// The file, the position in it, the name, the number of formats, and the tags.
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		file := fields[0]
		if !selected.MatchString(file) || inapplicable.MatchString(fields[4]) {
			continue
		}
		if files[file] == nil {
			files[file] = readTests(filepath.Join(flag.Arg(0), file))
		}

		position, err := strconv.Atoi(fields[1])
		if err != nil {
			log.Fatal(err)
		}

		name := filepath.Base(file) + ": " + fields[2]
		err = run(name, files[file][position], *verbose)
		if err != nil && *verbose {
			fmt.Printf("differs %s: %v\n", name, err)
		}
		score.Add(name, err)
	}

	if flag.Arg(1) == "" {
		score.CheckAllRan()
	}
	score.Report("ksql-cases")
}

func readTests(path string) []json.RawMessage {
	var file struct{ Tests []json.RawMessage }
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	if err != nil {
		log.Fatal(err)
	}
	return file.Tests
}

// run runs a case in each of its formats.
func run(name string, test json.RawMessage, verbose bool) error {
	cases, err := sqltest.ReadCases(fmt.Appendf(nil, `{"tests":[%s]}`, test))
	if err != nil {
		return err
	}

	for _, c := range cases {
		refusal, err := sqltest.Run(context.Background(), c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		if refusal != nil && verbose {
			fmt.Printf("refused %s: %q for %q\n", name, refusal, c.Failure.Message)
		}
	}

	return nil
}
