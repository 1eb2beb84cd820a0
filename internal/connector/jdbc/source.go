// Package jdbc has the connectors that poll tables into topics and write topics into tables, with the keys and the offsets of
// Confluent's JDBC connectors.
package jdbc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// The modes of a source.
const (
	modeBulk         = "bulk"
	modeIncrementing = "incrementing"
	modeTimestamp    = "timestamp"
	modeBoth         = "timestamp+incrementing"
)

// keyTables is the key in which a task gets its tables, as JSON.
const keyTables = "klamm.tables"

// Source polls tables or a query.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	number := func(name, value string, least int64, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyLong, Default: value, Validate: connect.AtLeast(least), Doc: doc}
	}
	return connect.Definition{
		Class:          "io.confluent.connect.jdbc.JdbcSourceConnector",
		Upgrade:        upgradeSource,
		Validate:       validateSource,
		CheckUndefined: database.CheckUndefined,
		Keys: slices.Concat(database.Keys(), tableKeys(), mappingKeys(), []connect.Key{
			{Name: "mode", Required: true, Importance: connect.High, Values: []string{modeBulk, modeIncrementing, modeTimestamp, modeBoth},
				Doc: "How to find the rows to copy: all each time, or those with a larger number, a later time, or both."},
			{Name: "incrementing.column.name", Doc: "The column whose numbers grow. The default is the primary key."},
			{Name: "timestamp.column.name", Type: connect.KeyList, Doc: "The column with the time of a change. Of several, the first not null."},
			{Name: "topic.prefix", Importance: connect.High, Doc: "The text before the table's name in a topic, or the topic of a query."},
			{Name: "query", Doc: "A SELECT to copy instead of tables."},
			{Name: "query.suffix", Doc: "Text to append to each statement, such as LIMIT 10000."},
			{Name: "validate.non.null", Type: connect.KeyBoolean, Default: "true", Doc: "Whether to refuse a mode's column that allows NULL."},
			{Name: "numeric.mapping", Default: "none", Values: []string{"none", "precision_only", "best_fit", "best_fit_eager_double"},
				Doc: "Which decimals become integers or floats."},
			number("poll.interval.ms", "5000", 1, "The pause between two queries of a table."),
			number("batch.max.rows", "2000", 1, "The most rows in one transaction."),
			number("timestamp.delay.interval.ms", "0", 0, "How old a row's time must be, so that earlier transactions can commit first."),
			number("timestamp.initial", "0", -1, "The Unix time in milliseconds at which to begin, or -1 for now."),
			granularityKey(),
			transactionsKey(),
			roundingKey(),
			{Name: "numeric.precision.mapping", Type: connect.KeyBoolean, Default: "false", Importance: connect.Low,
				Doc: "An older way to say numeric.mapping=precision_only."},
			{Name: "transaction.isolation.mode", Default: "DEFAULT", Importance: connect.Low,
				Values: []string{"DEFAULT", "READ_UNCOMMITTED", "READ_COMMITTED", "REPEATABLE_READ", "SERIALIZABLE"},
				Doc:    "Has no effect: each poll is one statement, with the database's default isolation."},
			{Name: "query.retry.attempts", Importance: connect.Low, Doc: "Has no effect: errors.retry.timeout limits the retries."},
			{Name: "table.poll.interval.ms", Importance: connect.Low, Doc: "Has no effect: the connector looks for new tables every minute."},
		}),
	}
}

func upgradeSource(properties map[string]string) []string {
	const older, current = "numeric.precision.mapping", "numeric.mapping"
	if !strings.EqualFold(strings.TrimSpace(properties[older]), "true") {
		return nil
	}

	if strings.TrimSpace(properties[current]) != "" {
		return []string{older + " is ignored, because " + current + " replaces it"}
	}
	properties[current] = "precision_only"
	return []string{older + " is an older key; use " + current + "=precision_only"}
}

func validateSource(c connect.Config) error {
	problems := []error{database.Validate(c), validateSuffix(c)}
	refuse := func(key, reason string) { problems = append(problems, &connect.KeyError{Key: key, Reason: reason}) }
	for mapping, name := range map[string]string{
		keyTimestampMapping: "timestamp.column.name", keyIncrementingMapping: "incrementing.column.name",
	} {
		if c.String(mapping) != "" && c.String(name)+userQuery(c) != "" {
			refuse(mapping, "it is for tables, and replaces "+name+"; remove it if that or a query is set")
		}
	}
	if usesTimestamp(c) && len(c.List("timestamp.column.name")) == 0 && c.String(keyTimestampMapping) == "" {
		refuse("timestamp.column.name", "mode="+c.String("mode")+" needs the column with the time of a change")
	}
	if query := userQuery(c); query != "" {
		if c.String("topic.prefix") == "" {
			refuse("topic.prefix", "a query needs the name of its topic here")
		}
		if usesIncrementing(c) && c.String("incrementing.column.name") == "" {
			refuse("incrementing.column.name", "a query has no primary key; name the column")
		}
		if c.String("table.whitelist")+c.String("table.blacklist")+c.String("table.include.list")+c.String("table.exclude.list") != "" {
			refuse("query", "set either a query or a list of tables")
		}
	}
	// SQLite would run a second statement, and ATTACH opens any file.
	if strings.Contains(c.String("connection.url"), "sqlite:") && strings.Contains(userQuery(c)+c.String("query.suffix"), ";") {
		refuse("query", "only one statement is allowed; write char(59) for a semicolon in a string")
	}
	return errors.Join(problems...)
}

func usesTimestamp(c connect.Config) bool { return strings.HasPrefix(c.String("mode"), modeTimestamp) }
func usesIncrementing(c connect.Config) bool {
	return strings.HasSuffix(c.String("mode"), modeIncrementing)
}
func userQuery(c connect.Config) string { return strings.TrimRight(c.String("query"), "; \t\r\n") }

// CanReplay implements connect.Replayer.
func (Source) CanReplay(c connect.Config) bool { return c.String("mode") != modeBulk }

// CheckOffset implements connect.OffsetChecker.
func (Source) CheckOffset(_ connect.Config, partition, offset map[string]any) error {
	if partition[partitionHistory] != nil {
		_, err := parseMark(offset)
		return err
	}

	_, err := parsePosition(offset, time.UTC)
	return err
}

// Split implements connect.Splitter.
func (Source) Split(ctx context.Context, env connect.Env, maxTasks int) ([]map[string]string, error) {
	if userQuery(env.Config) != "" {
		return []map[string]string{{}}, nil
	}
	db, err := database.Open(ctx, env, true)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	tables, err := selectTables(ctx, db, env.Config)
	if err != nil {
		return nil, err
	}
	groups := make([][]database.Table, min(maxTasks, len(tables)))
	for i, table := range tables {
		groups[i%len(groups)] = append(groups[i%len(groups)], table)
	}
	var tasks []map[string]string
	for _, group := range groups {
		text, _ := json.Marshal(group) // strings cannot fail
		tasks = append(tasks, map[string]string{keyTables: string(text)})
	}
	return tasks, nil
}

// Check implements connect.Checker. Opening a task reads the columns of every table.
func (s Source) Check(ctx context.Context, env connect.Env) error {
	task, err := s.OpenSource(ctx, connect.SourceEnv{Env: env, Offset: func(map[string]any) map[string]any { return nil }})
	if err != nil {
		return err
	}
	return task.Close()
}

// OpenSource implements connect.Source.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	o := sourceOptions(env.Config)
	task, err := openSource(ctx, env, o)
	if errors.Is(err, errBlurred) {
		o.FixedOffset = true
		return openSource(ctx, env, o)
	}
	return task, err
}

func openSource(ctx context.Context, env connect.SourceEnv, o database.Options) (connect.SourceTask, error) {
	db, err := database.OpenWith(ctx, env.Env, o)
	if err != nil {
		return nil, err
	}
	t := &sourceTask{db: db, env: env}
	if err := t.addPollers(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// sourceTask queries its tables in turn, one at a time.
type sourceTask struct {
	db      *database.DB
	env     connect.SourceEnv
	pollers []*poller // in the order in which they are due
	result  *result   // of the first poller, while it is being read
}

func (t *sourceTask) addPollers(ctx context.Context) (err error) {
	var tables []database.Table
	switch assigned := t.env.Config.String(keyTables); {
	case userQuery(t.env.Config) != "":
		tables = []database.Table{{}}
	case assigned != "":
		err = json.Unmarshal([]byte(assigned), &tables)
	default:
		tables, err = selectTables(ctx, t.db, t.env.Config)
	}
	if err != nil {
		return err
	}

	history, err := t.db.OpenHistory(ctx)
	if err != nil {
		return err
	}

	blindSpots := map[string]bool{}
	for _, table := range tables {
		p, err := newPoller(ctx, t.db, t.env, table)
		if err != nil {
			return err
		}

		if err := p.loadHistory(history, t.env); err != nil {
			return err
		}

		p.blindSpots = blindSpots
		if err := p.checkTransactions(ctx); err != nil {
			return err
		}
		t.pollers = append(t.pollers, p)
	}
	if len(t.pollers) == 0 {
		return fmt.Errorf("%s lists no table; remove that key", keyTables)
	}
	return nil
}

// Poll implements connect.SourceTask.
func (t *sourceTask) Poll(ctx context.Context) (records []connect.Record, err error) {
	p := t.pollers[0]
	if p.history.stop != nil {
		return nil, p.history.stop
	}

	if t.result == nil {
		// The first query has found no row to carry an offset, and a restart must not choose a later beginning.
		if p.unsaved && !p.due.IsZero() {
			p.unsaved = false
			return []connect.Record{p.offsetRecord()}, nil
		}

		if err := sleep(ctx, time.Until(p.due)); err != nil {
			return nil, err
		}
		if t.result, err = p.query(ctx); err != nil {
			return nil, err
		}
	}

	if t.result != nil {
		if records, err = t.result.batch(int(t.env.Config.Int("batch.max.rows"))); err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
		p.unsaved = p.unsaved && len(records) == 0
		if t.result.hasMore() {
			t.env.Progress(connect.Progress{Step: "reading " + p.name, Done: t.result.count})
			return p.withMark(records), nil
		}
	}

	t.result = nil
	if p.history.stop == nil {
		t.reschedule(p)
	}
	return p.withMark(records), nil
}

// reschedule ends the turn of the first poller.
func (t *sourceTask) reschedule(p *poller) {
	pause := t.env.Config.Millis("poll.interval.ms")
	switch {
	case p.unsaved:
		pause = 0
	case p.fence != nil:
		pause = p.fence.pause()
	}
	p.due = time.Now().Add(pause)
	slices.SortStableFunc(t.pollers, func(a, b *poller) int { return a.due.Compare(b.due) })

	var status connect.Progress
	for _, other := range t.pollers {
		status.Step = max(status.Step, other.held) // the same one each time
	}
	t.env.Progress(status)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close implements connect.SourceTask.
func (t *sourceTask) Close() error {
	if t.result != nil {
		t.result.close()
	}
	return t.db.Close()
}
