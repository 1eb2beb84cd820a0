// Sql runs ksqlDB's cases for the REST API, which are not part of this repository. Each case gets a klamm dev of its own. A case
// with several formats passes only if all of them do. Exactly the cases in known-failures must fail.
//
//	go run ./interop/sql/server -klamm ./klamm [-run PATTERN] [-every N] [-v] FOLDER
package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"regexp"

	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/interop/internal/known"
)

//go:embed known-failures
var knownFailures string

// restCase is a case with the fields that only the REST API's have.
type restCase struct {
	sqltest.Case
	Responses       []map[string]json.RawMessage
	InputConditions struct{ WaitForActivePushQuery bool }
	AlsoAsProtobuf  bool `json:"testPullWithProtoFormat"`
	ExpectedError   *struct {
		Message string
		Status  int
	}
}

func main() {
	klamm := flag.String("klamm", "klamm", "the binary")
	port := flag.Int("port", 21600, "the first of three ports")
	only := flag.String("run", "", "run only the cases whose file and name match this `pattern`")
	every := flag.Int("every", 1, "run only every nth of those cases")
	verbose := flag.Bool("v", false, "also print why each case fails, and each expected error beside Klamm's")
	flag.Parse()
	files, _ := filepath.Glob(filepath.Join(flag.Arg(0), "rest", "*.json"))
	if len(files) == 0 {
		log.Fatalf("%s has no cases in rest/", flag.Arg(0))
	}
	selected := regexp.MustCompile(*only)
	score := known.NewScore(os.Stdout, knownFailures)
	matched := 0
	for _, file := range files {
		for _, variants := range readCases(file) {
			name := filepath.Base(file) + ": " + variants[0].Name
			if !selected.MatchString(name) {
				continue
			}

			matched++
			if matched%*every != 0 {
				continue
			}

			err := runVariants(name, variants, *klamm, *port, *verbose)
			if err != nil && *verbose {
				fmt.Printf("differs %s: %v\n", name, err)
			}
			score.Add(name, err)
		}
	}

	if *only == "" && *every == 1 {
		score.CheckAllRan()
	}
	score.Report("rest-cases")
}

// readCases returns each case of a file once for each of its formats.
func readCases(path string) (cases [][]restCase) {
	var file struct{ Tests []json.RawMessage }
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	for _, raw := range file.Tests {
		variants := make([]restCase, 1)
		err = cmp.Or(err, json.Unmarshal(raw, &variants[0]))
		for _, format := range variants[0].Formats {
			var c restCase
			err = cmp.Or(err, json.Unmarshal(bytes.ReplaceAll(raw, []byte("{FORMAT}"), []byte(format)), &c))
			variants = append(variants, c)
		}
		cases = append(cases, variants[min(1, len(variants)-1):])
	}
	if err != nil {
		log.Fatalf("%s: %v", path, err)
	}
	return cases
}

// runVariants runs a case in each of its formats.
func runVariants(name string, variants []restCase, klamm string, port int, verbose bool) error {
	for _, c := range variants {
		err := runCase(c, klamm, port)
		refused, _ := errors.AsType[*refusal](err)

		switch want := c.ExpectedError; {
		case want != nil && err == nil:
			return fmt.Errorf("it works, and ksqlDB says %q", want.Message)
		case want != nil && refused != nil && refused.status == cmp.Or(want.Status, http.StatusBadRequest):
			if verbose {
				fmt.Printf("refused %s: %q for %q\n", name, refused.Message, want.Message)
			}
		case err != nil:
			return err
		}
	}

	return nil
}
