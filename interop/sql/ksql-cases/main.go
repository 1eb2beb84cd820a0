// Ksql-cases scores Klamm's SQL on ksqlDB's validation cases, which are not part of this repository. It counts a case with several
// formats once, and only if all of them pass. Cases that expect an error are scored separately.
//
//	go run ./interop/sql/ksql-cases [-v] FOLDER [FILE-PATTERN]
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/service/sql/sqltest"
)

// requiredShare is how many of the cases with outputs must pass.
const requiredShare = 0.95

type score struct{ passed, all int }

func main() {
	verbose := flag.Bool("v", false, "also print each expected error beside Klamm's")
	flag.Parse()
	index, err := os.ReadFile(filepath.Join(flag.Arg(0), "index.tsv"))
	if err != nil {
		log.Fatal(err)
	}
	selected, inapplicable := regexp.MustCompile("^query/.*"+flag.Arg(1)), regexp.MustCompile("java-|disabled")
	files := map[string][]json.RawMessage{}
	var outputs, failures score
	for line := range strings.Lines(string(index)) {
		// The file, the position in it, the name, the number of formats, and the tags.
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if !selected.MatchString(fields[0]) || inapplicable.MatchString(fields[4]) {
			continue
		}
		if files[fields[0]] == nil {
			files[fields[0]] = readTests(filepath.Join(flag.Arg(0), fields[0]))
		}
		position, _ := strconv.Atoi(fields[1])
		s := &outputs
		if strings.Contains(fields[4], "error") {
			s = &failures
		}
		if s.all++; passes(fields[0], files[fields[0]][position], *verbose) {
			s.passed++
		}
	}
	fmt.Printf("with outputs: %d of %d pass; expecting an error: %d of %d fail as they should\n", outputs.passed, outputs.all, failures.passed, failures.all)
	if float64(outputs.passed) < requiredShare*float64(outputs.all) {
		os.Exit(1)
	}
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

func passes(file string, test json.RawMessage, verbose bool) bool {
	cases, err := sqltest.ReadCases(fmt.Appendf(nil, `{"tests":[%s]}`, test))
	if err != nil {
		fmt.Printf("differs %s: %v\n", file, err)
		return false
	}
	for _, c := range cases {
		refusal, err := sqltest.Run(context.Background(), c)
		if err != nil {
			fmt.Printf("differs %s: %s: %s\n", file, c.Name, strings.ReplaceAll(err.Error(), "\n", " "))
			return false
		}
		if refusal != nil && verbose {
			fmt.Printf("refused %s: %s: %q for %q\n", file, c.Name, refusal, c.Failure.Message)
		}
	}
	return true
}
