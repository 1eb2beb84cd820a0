//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
)

var (
	// directive matches a command of a SQL script and its input. TestScripts in internal/sql describes them.
	directive  = regexp.MustCompile(`(?ms)^(sql|values|produce topic=\S+)\n(.*?)^----$`)
	persistent = regexp.MustCompile(`(?is)^(CREATE|INSERT)\b.*\bSELECT\b`)
)

// sqlSession runs statements on the node's SQL server.
type sqlSession struct {
	*trial
	server *sqlclient.Client
	// hasQueries is set once a persistent query may change what a SELECT returns.
	hasQueries bool
}

func (t *trial) startSQL(ctx context.Context) (*sqlSession, error) {
	s := &sqlSession{trial: t, server: sqlclient.New("http://localhost:8088", http.DefaultClient, commandTimeout)}
	return s, t.startNode(ctx, defaultBroker, noExpiry...)
}

// runSQLScript runs a script of the SQL engine's tests.
func (t *trial) runSQLScript(ctx context.Context, text string) error {
	s, err := t.startSQL(ctx)
	if err != nil {
		return err
	}

	for _, at := range directive.FindAllStringSubmatchIndex(text, -1) {
		command, input := text[at[2]:at[3]], text[at[4]:at[5]]
		linesBefore := strings.Count(text[:at[4]], "\n")

		switch command {
		case "sql":
			s.runAll(ctx, linesBefore, input)
		case "values":
			for i, expression := range strings.Split(strings.TrimSpace(input), "\n") {
				s.runAll(ctx, linesBefore+i, "SELECT "+expression+" AS x")
			}
		default:
			if err := s.produce(ctx, strings.TrimPrefix(command, "produce topic="), input); err != nil {
				return fmt.Errorf("line %d: %w", linesBefore, err)
			}
		}
	}
	return nil
}

// runSQLExamples runs a file of queries in the standard dialect. Only those without a table work here.
func (t *trial) runSQLExamples(ctx context.Context, text string) error {
	s, err := t.startSQL(ctx)
	if err == nil {
		s.runAll(ctx, 0, "SET 'klamm.dialect' = 'standard'; "+text)
	}
	return err
}

// runSQLTests runs a file for klamm sql test.
func (t *trial) runSQLTests(ctx context.Context, _ string) error {
	_, err := shell(ctx, `klamm sql test "$1" >&2`, t.Path)
	return err
}

// produce writes a record for each line: its timestamp, its key and its value, with - for null.
func (s *sqlSession) produce(ctx context.Context, topic, lines string) error {
	if _, err := s.cl.Admin.CreateTopic(ctx, 1, 1, nil, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}

	orNull := func(text string) []byte {
		if text == "-" {
			return nil
		}
		return []byte(text)
	}

	var records []*kgo.Record
	for line := range strings.Lines(lines) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		ms, _ := strconv.ParseInt(fields[0], 10, 64)
		r := &kgo.Record{Topic: topic, Timestamp: time.UnixMilli(ms), Key: orNull(fields[1]), Value: orNull(fields[2])}
		records = append(records, r)
	}
	return s.cl.ProduceSync(ctx, records...).FirstErr()
}

func (s *sqlSession) runAll(ctx context.Context, linesBefore int, text string) {
	for _, statement := range syntax.Split(text) {
		place := fmt.Sprint("line ", linesBefore+statement.Pos.Line)
		if statement.Pos.Column > 1 {
			place += fmt.Sprint(".", statement.Pos.Column)
		}

		s.noteBeforeDeletion(ctx, place, statement.SQL)
		if s.Recorded[place] != refused { // if it works now, it may take a name that a later statement needs
			s.run(ctx, place, statement)
		}
	}
}

// run notes the columns and rows of a query. Of any other statement, it notes only whether it works.
func (s *sqlSession) run(ctx context.Context, place string, statement syntax.Text) {
	isPlace := func(name string) bool { return name == place }
	a := s.execute(ctx, statement)
	defer a.close()

	switch {
	case !sqlclient.IsQuery(statement):
		_, err := a.read()
		s.got[place] = outcome("", err)
		s.hasQueries = s.hasQueries || err == nil && persistent.MatchString(statement.SQL)
	case a.isPush:
		s.await(ctx, isPlace, func() results { return results{place: outcome(a.read())} })
	case s.hasQueries:
		s.await(ctx, isPlace, func() results {
			again := s.execute(ctx, statement)
			defer again.close()
			return results{place: outcome(again.read())}
		})
	default:
		s.got[place] = outcome(a.read())
	}
}

// execute returns once a statement has ended, or has turned out to be a push query.
func (s *sqlSession) execute(ctx context.Context, statement syntax.Text) *answer {
	a := &answer{pushing: make(chan struct{}), done: make(chan struct{})}
	ctx, a.cancel = context.WithTimeout(ctx, commandTimeout)

	go func() {
		defer close(a.done)
		err := s.server.Execute(ctx, statement, a)

		a.mu.Lock()
		defer a.mu.Unlock()
		a.err = err
	}()

	select {
	case <-a.pushing:
		a.isPush = true
	case <-a.done:
	}
	return a
}

// answer collects the result of a statement. It ignores messages and warnings, which are for people.
type answer struct {
	isPush        bool
	pushing, done chan struct{}
	cancel        context.CancelFunc

	mu    sync.Mutex // guards lines and err
	lines []string
	err   error
}

func (a *answer) Begin(columns []sqlclient.Column, live bool) bool {
	var header []string
	for _, c := range columns {
		header = append(header, c.Name+" "+c.Type)
	}
	_ = a.Line(strings.Join(header, ", "))

	if live {
		close(a.pushing)
	}
	return true
}

func (a *answer) Row(r sqlclient.Row) error {
	if r.Deleted {
		return a.Line(fmt.Sprintf("%s deleted", r.Cells))
	}
	return a.Line(fmt.Sprintf("%s", r.Cells))
}

func (a *answer) Line(line string) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.lines = append(a.lines, withoutNow(line))
	return nil
}

func (a *answer) Say(string)   {}
func (a *answer) Warn(string)  {}
func (a *answer) Flush() error { return nil }

// read returns what has arrived so far.
func (a *answer) read() (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	return abridge(strings.Join(a.lines, "\n")), a.err
}

func (a *answer) close() {
	a.cancel()
	<-a.done
}
