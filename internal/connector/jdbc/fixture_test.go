package jdbc_test

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/jdbc"
	"github.com/klamm/klamm/internal/data/convert"
)

// fixture is a database, and the name of a table that does not exist yet.
type fixture struct {
	*testing.T
	db    *database.DB
	url   string
	table string
}

// eachDatabase runs a test on SQLite, and on the JDBC URLs in KLAMM_TEST_DATABASES, which interop/connect/jdbc sets.
func eachDatabase(t *testing.T, test func(f *fixture)) {
	urls := append(strings.Fields(os.Getenv("KLAMM_TEST_DATABASES")), "jdbc:sqlite:"+filepath.Join(t.TempDir(), "a test #1.db"))
	for _, url := range urls {
		t.Run(strings.Split(url, ":")[1], func(t *testing.T) {
			f := &fixture{T: t, url: url, table: "t_" + strings.ToLower(rand.Text()[:8])}
			var err error
			if f.db, err = database.Open(t.Context(), f.env(jdbc.Sink{}), false); err != nil {
				t.Fatal(err)
			}
			defer f.db.Close()
			test(f)
		})
	}
}

func (f *fixture) properties(pairs ...string) map[string]string {
	properties := map[string]string{"connection.url": f.url}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(strings.ReplaceAll(pair, "$T", f.table), "=")
		properties[key] = value
	}
	return properties
}

func (f *fixture) env(c connect.Connector, pairs ...string) connect.Env {
	f.Helper()
	config, err := c.Definition().Parse(f.properties(pairs...))
	if err != nil {
		f.Fatal(err)
	}
	return connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler), CheckPath: func(string) error { return nil }}
}

// exec runs statements, in which $T is the table.
func (f *fixture) exec(statements ...string) {
	f.Helper()
	for _, statement := range statements {
		if _, err := f.db.Exec(strings.ReplaceAll(statement, "$T", f.table)); err != nil {
			f.Fatalf("%s: %v", statement, err)
		}
	}
}

// pick returns the text for this database. SQLite's is the default for the others.
func (f *fixture) pick(sqlite, postgres, mysql string) string {
	return cmp.Or(map[string]string{"PostgreSQL": postgres, "MySQL": mysql}[f.db.Name], sqlite)
}

// source is a source task, and the offsets that a worker would have stored for it.
type source struct {
	*fixture
	connect.SourceTask
	pairs     []string
	offsets   map[string]map[string]any
	checkLoss func(connect.Loss) error
}

func (f *fixture) source(pairs ...string) *source {
	s := &source{fixture: f, pairs: append([]string{"poll.interval.ms=1"}, pairs...), offsets: map[string]map[string]any{}}
	f.Cleanup(s.crash)
	return s
}

func (s *source) open() (err error) {
	env := s.env(jdbc.Source{}, s.pairs...)
	env.CheckLoss = s.checkLoss

	s.SourceTask, err = jdbc.Source{}.OpenSource(s.Context(), connect.SourceEnv{
		Env:      env,
		Offset:   func(partition map[string]any) map[string]any { return s.offsets[fmt.Sprint(partition)] },
		Progress: func(connect.Progress) {},
	})
	return err
}

func (s *source) crash() {
	if s.SourceTask != nil {
		_ = s.Close()
		s.SourceTask = nil
	}
}

// poll returns one batch, from a new task after a crash.
func (s *source) poll() []connect.Record {
	s.Helper()
	if s.SourceTask == nil {
		if err := s.open(); err != nil {
			s.Fatal(err)
		}
	}
	records, err := s.Poll(s.Context())
	for err == nil && len(records) == 0 && jdbc.ResumeAfterServer(s.SourceTask) {
		records, err = s.Poll(s.Context())
	}
	if err != nil {
		s.Fatal(err)
	}
	for _, r := range records {
		if r.SourceOffset != nil {
			s.offsets[fmt.Sprint(r.SourcePartition)] = r.SourceOffset
		}
	}
	return slices.DeleteFunc(records, func(r connect.Record) bool { return r.SourcePartition["klamm.history"] != nil })
}

// ids returns the field id of the next batch.
func (s *source) ids() string {
	s.Helper()
	var ids []any
	for _, r := range s.poll() {
		ids = append(ids, r.Value.(*connect.Struct).Get("id"))
	}
	return strings.Trim(fmt.Sprint(ids), "[]")
}

// plain returns the values of records as JSON.
func (f *fixture) plain(records []connect.Record) string {
	f.Helper()
	c, _ := convert.New("Json", map[string]string{"schemas.enable": "false", "decimal.format": "NUMERIC"}, false)
	var texts []string
	for _, r := range records {
		text, err := c.Encode(f.Context(), "t", r.ValueSchema, r.Value)
		if err != nil || !json.Valid(text) {
			f.Fatal(string(text), err)
		}
		texts = append(texts, string(text))
	}
	return strings.Join(texts, " ")
}

// rows returns the result of a query, with spaces between rows and commas between values.
func (f *fixture) rows(query string) string {
	f.Helper()
	s := f.source("mode=bulk", "topic.prefix=q", "query="+query, "query.suffix=ORDER BY 1")
	defer s.crash()
	var rows []string
	for _, r := range s.poll() {
		var texts []string
		for _, v := range r.Value.(*connect.Struct).Values {
			texts = append(texts, fmt.Sprint(v))
		}
		rows = append(rows, strings.Join(texts, ","))
	}
	return strings.Join(rows, " ")
}

func (f *fixture) equal(got, want string) {
	f.Helper()
	if got != want {
		f.Errorf("\n got %s\nwant %s", got, want)
	}
}

func (f *fixture) fails(err error, words ...string) {
	f.Helper()
	for _, word := range words {
		if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), word) {
			f.Errorf("got %v, want a final error with %q", err, word)
		}
	}
}
