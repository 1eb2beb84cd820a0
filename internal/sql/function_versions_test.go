package sql_test

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/incremental"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var recordResults = flag.Bool("record.results", false, "write "+resultsPath+", unless a result has changed without its version")

const (
	// resultsPath has a line for each operation with a version above 1, and one for each signature of functionSamples. That
	// has a checksum of each sample's result.
	resultsPath = "testdata/function-results.txt"
	// noResult is the checksum of a sample that no view can have.
	noResult = "..."
)

// sampleResult is what a query of functionSamples has given.
type sampleResult struct {
	query, sum string
	operations []string
}

// recordedResults is the content of resultsPath.
type recordedResults struct {
	versions function.Versions
	sums     map[string]string
}

func TestAResultChangesOnlyWithTheVersionOfItsFunction(t *testing.T) {
	recorded, versions := readResults(t), function.CurrentVersions()
	results := runSamples(t, function.NewLibrary())

	for _, problem := range recorded.compare(results, versions) {
		t.Error(problem)
	}

	text := formatResults(results, versions)
	if *recordResults && !t.Failed() {
		if err := os.WriteFile(resultsPath, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, _ := os.ReadFile(resultsPath); string(stored) != text && !t.Failed() {
		t.Errorf("%s is stale; run: go test ./internal/sql -run %s -record.results", resultsPath, t.Name())
	}

	for signature, samples := range results {
		hasResult := slices.ContainsFunc(samples, func(r sampleResult) bool { return r.sum != noResult })
		if !hasResult && !isVolatile(signature) {
			t.Errorf("no sample of %s has a result; give it arguments that fit, unlike: %s", signature, samples[0].query)
		}
	}
}

// isVolatile reports whether a function is random or reads the clock. A view computes neither.
func isVolatile(signature string) bool {
	name, params, _ := strings.Cut(signature, "(")
	call := check.Expr{Op: check.OpCall, Name: name}

	return call.IsVolatile() || strings.HasPrefix(params, ") → TIMESTAMP") ||
		strings.HasPrefix(signature, "UNIX_") && params[0] == ')'
}

func TestAChangedFunctionIsNoticedUntilItHasANewVersion(t *testing.T) {
	same := func(args []any) (any, error) { return args[0], nil }
	definition := function.Definition{Name: "INITCAP", Signature: "text STRING -> STRING", Body: same}
	changed := function.NewLibrary().With([]function.Definition{definition})

	f := newSampleFixture(t, changed)
	initcap := changed.LookupStandard("INITCAP")
	results := map[string][]sampleResult{}
	for _, query := range callSamples(initcap, initcap.Variants[0]) {
		signature := initcap.Signature(initcap.Variants[0])
		results[signature] = append(results[signature], f.runSample(query))
	}

	recorded := readResults(t)
	if problems := recorded.compare(results, recorded.versions); len(problems) != 1 || !strings.Contains(problems[0], "INITCAP") {
		t.Errorf("without a new version, the problems are %q", problems)
	}

	raised := maps.Clone(recorded.versions)
	raised["INITCAP"] = raised.Of("INITCAP") + 1
	if problems := recorded.compare(results, raised); problems != nil {
		t.Errorf("with a new version, the problems are %q", problems)
	}
}

func TestANewVersionStopsOnlyTheViewsThatUseItsOperation(t *testing.T) {
	changed := function.Versions{"UPPER": 2, "SUM": 2, "LAG": 2, "%": 3, "CAST AS DATE": 2}

	for query, want := range map[string]string{
		"SELECT lower(s), count(*), max(a + 1), min(at::text) FROM t0 GROUP BY 1": "",
		"SELECT k FROM t0 WHERE upper(s) = 'A'":                                   "UPPER version 2",
		"SELECT k, sum(a) OVER (ORDER BY k) FROM t0":                              "SUM version 2",
		"SELECT k, lag(a) OVER (ORDER BY k) FROM t0":                              "LAG version 2",
		"SELECT k FROM t0 JOIN t1 ON t0.a % 2 = t1.a":                             "% version 3",
		"SELECT count(*) FROM t0 GROUP BY at::date":                               "CAST AS DATE version 2",
	} {
		r := newView(t, query)
		r.options.Rules = "functions 1" // as release 0.6 has stored it
		r.runWith(3, r.change)

		r.options.Rules = incremental.RulesWith(r.plan, changed)
		err := r.tryWith(3, r.change)
		isLost := errors.As(err, new(*materialize.LostError))
		if isLost != (want != "") || !strings.Contains(r.options.Rules, want) {
			t.Errorf("%s has the rules %q and the error %v, want %q", query, r.options.Rules, err, want)
		}
	}
}

func newSampleFixture(t *testing.T, functions *function.Library) *fixture {
	e := engine.New(engine.Options{Store: catalog.InMemory()})
	e.Functions = functions

	f := &fixture{t, ksqlSession(e, &sqltest.Cluster{})}
	f.execute("SET 'klamm.dialect'='standard'")
	f.execute("SET 'klamm.time.zone'='Europe/Berlin'")
	return f
}

func runSamples(t *testing.T, functions *function.Library) map[string][]sampleResult {
	f, results := newSampleFixture(t, functions), map[string][]sampleResult{}
	for signature, queries := range functionSamples(functions) {
		for _, query := range queries {
			result := sampleResult{query: query, sum: noResult}
			if !isVolatile(signature) {
				result = f.runSample(query)
			}
			results[signature] = append(results[signature], result)
		}
	}

	return results
}

func (f *fixture) runSample(query string) sampleResult {
	result, err := f.session.Run(f.Context(), syntax.Split(query)[0])
	if err != nil {
		return sampleResult{query: query, sum: noResult}
	}

	sum, q := crc32.NewIEEE(), result.(*engine.Query)
	_, err = q.Run(f.Context(), func(c exec.Change) error {
		if v, ok := c.Row[0].(float64); ok { // processors differ in the last digits
			c.Row[0] = strconv.FormatFloat(v, 'g', 12, 64)
		}
		_, err := sum.Write(types.AppendRow(nil, c.Row))
		return err
	}, nil)
	if err != nil { // a view stores the error too
		fmt.Fprint(sum, sqlstate.Of(err), err)
	}

	return sampleResult{query, fmt.Sprintf("%03x", sum.Sum32()&0xfff), incremental.Operations(q.Plan)}
}

// compare returns a problem for each signature with a result that has changed while its operations have kept their versions.
func (r recordedResults) compare(results map[string][]sampleResult, versions function.Versions) (problems []string) {
	for operation, version := range r.versions {
		if versions.Of(operation) < version {
			problems = append(problems, fmt.Sprintf("the version of %s has fallen below %d", operation, version))
		}
	}

	isRaised := func(operation string) bool { return versions.Of(operation) > r.versions.Of(operation) }
	for signature, samples := range results {
		before := slices.Collect(slices.Chunk([]byte(r.sums[signature]), len(noResult)))
		for i, sample := range samples[:min(len(samples), len(before))] {
			// A stored plan is not checked again, so what the checker accepts may change.
			isComparable := string(before[i]) != noResult && sample.sum != noResult
			if isComparable && string(before[i]) != sample.sum && !slices.ContainsFunc(sample.operations, isRaised) {
				problems = append(problems, fmt.Sprintf("%s has another result, so a stored view could not take its rows back; "+
					"restore it, or raise one of %q in function.CurrentVersions", sample.query, sample.operations))
				break
			}
		}
	}

	return problems
}

func readResults(t *testing.T) recordedResults {
	text, err := os.ReadFile(resultsPath)
	if err != nil && !(errors.Is(err, fs.ErrNotExist) && *recordResults) {
		t.Fatal(err)
	}

	r := recordedResults{function.Versions{}, map[string]string{}}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if version, ok := strings.CutPrefix(value, "version "); ok {
			r.versions[name], _ = strconv.Atoi(version)
		} else {
			r.sums[name] = value
		}
	}

	return r
}

func formatResults(results map[string][]sampleResult, versions function.Versions) string {
	var text strings.Builder
	for _, operation := range slices.Sorted(maps.Keys(versions)) {
		fmt.Fprintf(&text, "%s\tversion %d\n", operation, versions[operation])
	}

	for _, signature := range slices.Sorted(maps.Keys(results)) {
		text.WriteString(signature + "\t")
		for _, sample := range results[signature] {
			text.WriteString(sample.sum)
		}
		text.WriteString("\n")
	}

	return text.String()
}
