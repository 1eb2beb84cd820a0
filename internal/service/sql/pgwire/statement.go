package pgwire

import (
	"context"
	"fmt"
	"github.com/klamm/klamm/internal/service/sql/pgcatalog"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	maxParams  = math.MaxUint16
	maxColumns = math.MaxInt16
	// tokensShare divides the memory for parsing a statement. That much is for the tokens by which this package recognizes it.
	tokensShare = 3
)

// statement is a parsed statement. It has open if it returns rows, run if it does not, and neither if it is empty.
type statement struct {
	// open changes nothing. It gives the params that have neither a type nor a value their types.
	open func(ctx context.Context, params []check.Param) (*result, error)
	run  func(ctx context.Context, params []check.Param) (tag string, err error)
	// infer, which may be nil, finds the types of params for a statement with run.
	infer func(ctx context.Context, params []check.Param) error
	// params is the highest number of a parameter.
	params int
	// treeBytes is the memory of its syntax tree.
	treeBytes int64

	// prepared is what is remembered between uses. A statement that has no name has its own.
	*prepared
}

// resultShape is a hash of the names and types of the first columns that a statement has had, which clients remember. 0
// means none.
type resultShape uint64

func shapeOfResult(columns []types.Field) resultShape {
	hash := xxhash.New()
	for _, column := range columns {
		fmt.Fprintf(hash, "%q %d,", column.Name, postgresType(column.Type).oid)
	}

	return resultShape(hash.Sum64() | 1)
}

// describe finds the types of the parameters, and returns the columns.
func (s *statement) describe(ctx context.Context) (columns []types.Field, err error) {
	params := make([]check.Param, len(s.declared))
	for i, oid := range s.declared {
		params[i].Type = typeOf(oid)
	}
	if s.open != nil {
		var r *result
		if r, err = s.openChecked(ctx, params); err == nil {
			columns = r.columns
		}
	} else if s.infer != nil {
		err = s.infer(ctx, params)
	}
	if err != nil {
		return nil, err
	}
	s.oids = slices.Clone(s.declared)
	for i, oid := range s.oids {
		if isUnspecified(oid) {
			s.oids[i] = postgresType(params[i].Type).oid
		}
	}
	return columns, nil
}

func isUnspecified(oid uint32) bool { return oid == 0 || oid == pgtype.UnknownOID }

// openChecked opens the statement, unless the client would misread its rows. The columns of a topic change with its records.
func (s *statement) openChecked(ctx context.Context, params []check.Param) (*result, error) {
	r, err := s.open(ctx, params)
	switch {
	case err != nil:
		return nil, err
	case len(r.columns) > maxColumns:
		return nil, sqlstate.ProgramLimitExceeded.Errorf(
			"the result has %d columns, and the protocol has room for %d; select fewer", len(r.columns), maxColumns)
	case s.shape == 0:
		s.shape = shapeOfResult(r.columns)
	case s.shape != shapeOfResult(r.columns):
		return nil, errResultChanged
	}
	return r, nil
}

func (s *statement) decodeParams(ctx context.Context, codec codec, formats formats, values [][]byte) ([]check.Param, error) {
	if len(values) != len(s.declared) {
		return nil, sqlstate.ProtocolViolation.Errorf("the statement has %d parameters, and the client has sent %d",
			len(s.declared), len(values))
	}
	if err := formats.check(len(values)); err != nil {
		return nil, err
	}
	if s.oids == nil && !slices.ContainsFunc(s.declared, isUnspecified) {
		s.oids = s.declared
	} else if s.oids == nil {
		if _, err := s.describe(ctx); err != nil {
			return nil, err
		}
	}
	params := make([]check.Param, len(values))
	for i, data := range values {
		if err := budget.FromContext(ctx).Charge("the parameters", paramBytes(s.oids[i], data)); err != nil {
			return nil, err
		}

		var err error
		params[i], err = codec.decode(s.oids[i], formats.of(i), data)
		switch open := isUnspecified(s.declared[i]); {
		case open && data != nil && (s.oids[i] == pgtype.TextOID || err != nil && formats.of(i) == pgtype.TextFormatCode):
			params[i] = check.Param{Value: string(data)} // the engine reads it like a literal, or says why it cannot
		case err != nil:
			return nil, sqlstate.InvalidParameterValue.Errorf("the parameter $%d is invalid: %v", i+1, err)
		}
	}
	return params, nil
}

// paramBytes returns the memory of a parameter once it is decoded. Two bytes can be an element of an array.
func paramBytes(oid uint32, data []byte) int64 {
	const elementByteCost = 32

	switch t := typeOf(oid); t.Kind {
	case types.KindArray:
		if t.Has(types.KindJSON) {
			return elementByteCost*int64(len(data)) + budget.JSONBytes(string(data))
		}
		return elementByteCost * int64(len(data))
	case types.KindJSON:
		return budget.JSONBytes(string(data))
	}

	return int64(len(data))
}

// prepare parses a statement, and charges the account of ctx for it.
func (c *conn) prepare(ctx context.Context, text syntax.Text) (*statement, error) {
	treeBytes := syntax.ParseBytes(text)
	if err := budget.FromContext(ctx).Charge("the statement", treeBytes/tokensShare); err != nil {
		return nil, err
	}

	s, err := c.recognize(ctx, text)
	if err != nil {
		return nil, err
	}

	s.treeBytes = treeBytes
	s.prepared = &prepared{}
	return s, nil
}

// recognize returns a statement of Postgres, a query on its catalog, or else a statement for the engine.
func (c *conn) recognize(ctx context.Context, text syntax.Text) (*statement, error) {
	if len(text.SQL) > syntax.MaxStatementBytes {
		return c.prepareForEngine(ctx, text) // which refuses it
	}
	tokens := syntax.Tokens(text.SQL)
	if err := c.transaction.admits(tokens[0].Word); err != nil {
		return nil, err
	}
	if s, err := c.prepareCommand(ctx, text, tokens); s != nil || err != nil {
		return s, err
	}
	if local := c.withoutDatabase(text.SQL, tokens); local != text.SQL {
		text.SQL, tokens = local, syntax.Tokens(local)
	}
	if s, err := c.prepareCatalogQuery(ctx, text, tokens); s != nil || err != nil {
		return s, err
	}
	text.SQL = withoutSchema(text.SQL, tokens)
	return c.prepareForEngine(ctx, text)
}

func (c *conn) prepareForEngine(ctx context.Context, text syntax.Text) (*statement, error) {
	parsed, err := c.session.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	c.foldNames(parsed)

	s := &statement{params: parsed.Params}
	switch tree := parsed.Statement.(type) {
	case *syntax.Select, *syntax.Print, *syntax.Show, *syntax.Describe, *syntax.Explain:
		s.open = func(ctx context.Context, params []check.Param) (*result, error) { return c.open(ctx, parsed, params) }
		return s, nil
	case *syntax.Insert:
		s.infer = func(ctx context.Context, params []check.Param) error { return c.inferInsert(ctx, tree, params) }
	}
	s.run = func(ctx context.Context, params []check.Param) (string, error) { return c.change(ctx, parsed, params) }
	return s, nil
}

// open executes a statement that changes nothing.
func (c *conn) open(ctx context.Context, parsed *engine.Statement, params []check.Param) (*result, error) {
	outcome, err := c.session.Execute(ctx, parsed, params)
	if err != nil {
		return nil, err
	}
	switch outcome := outcome.(type) {
	case *engine.Query:
		return &result{
			columns: pgcatalog.ShownColumns(outcome.Plan), live: outcome.Plan.Mode == plan.Push,
			warnings: warningsOf(outcome), faults: outcome.Faults,
			produce: func(ctx context.Context, each func(types.Row) error) error {
				_, err := outcome.Run(ctx, func(change exec.Change) error { return each(change.Row) }, nil)
				return err
			},
		}, nil
	case *engine.Printout:
		r := textResult([]string{"record"}, nil)
		r.live, r.produce = true, func(ctx context.Context, each func(types.Row) error) error {
			return outcome.Run(ctx, func(line string) error { return each(types.Row{line}) })
		}
		return r, nil
	case engine.Listing:
		// The types of its columns depend on its rows, and a prepared statement has to keep them.
		columns, rows := outcome.Table()
		names := make([]string, len(columns))
		for i, column := range columns {
			names[i] = column.Name
		}

		r := textResult(names, rows)
		r.warnings = outcome.Warnings()
		return r, nil
	}
	return nil, fmt.Errorf("%w: the result is a %T", engine.ErrBug, outcome)
}

// warningsOf adds a warning if deletions would look like insertions, because this protocol has no flag for them.
func warningsOf(q *engine.Query) []string {
	hasValue := slices.ContainsFunc(q.Plan.Columns, func(c plan.Output) bool { return c.Key == 0 })
	if q.Plan.Mode != plan.Push || !q.Plan.Root.Table || hasValue {
		return q.Warnings
	}

	return append(slices.Clip(q.Warnings), "a deleted row will look like a new one, because all these columns belong to "+
		"the key; also select true AS present, which is NULL for a deleted row")
}

// change executes a statement that returns no rows, and returns its command tag.
func (c *conn) change(ctx context.Context, parsed *engine.Statement, params []check.Param) (string, error) {
	tag := commandTag(parsed.SQL)
	if err := c.transaction.admits(tag); err != nil {
		return "", err
	}
	if c.isReadOnly() && !session.ChangesNothing(parsed.Statement) {
		return "", sqlstate.ReadOnlySQLTransaction.Errorf(
			"cannot execute %s in a read-only transaction; run it after BEGIN READ WRITE", tag)
	}

	if err := c.beforeChange(ctx, parsed.Statement, tag); err != nil {
		return "", err
	}

	if set, ok := parsed.Statement.(*syntax.Set); ok && set.Verb == "DEFINE" {
		if err := c.memory.Resize(sessionMemory, c.sessionSize()+len(set.Name.Spelling)+len(set.Value)); err != nil {
			return "", err
		}
	}

	outcome, err := c.session.Execute(ctx, parsed, params)
	if err != nil {
		return "", err
	}

	c.reportZone()

	status, ok := outcome.(*engine.Status)
	c.transaction.noteChange(tag, status)
	if !ok {
		return tag, nil
	}
	for _, warning := range status.Warnings {
		c.notice("WARNING", warning)
	}
	if status.QueryID != "" || status.Cascaded {
		c.notice("NOTICE", status.Message)
	}
	if _, ok := parsed.Statement.(*syntax.Insert); ok {
		tag = fmt.Sprint("INSERT 0 ", status.Rows)
	}
	return tag, nil
}

// commandTag returns the words that name the kind of a statement, such as CREATE STREAM.
func commandTag(sql string) string {
	tokens := syntax.Tokens(sql)
	tag := tokens[0].Word
	for _, t := range tokens[1:min(len(tokens), 5)] {
		if tag != "SET" && t.Word == "MATERIALIZED" {
			return tag + " MATERIALIZED VIEW"
		}
		if tag != "SET" && slices.Contains([]string{"STREAM", "TABLE", "VIEW", "TYPE", "CONNECTOR", "SYSTEM"}, t.Word) {
			return tag + " " + t.Word
		}
	}

	return tag
}

// inferInsert gives each parameter that is a whole value of INSERT the type of its column.
func (c *conn) inferInsert(ctx context.Context, insert *syntax.Insert, params []check.Param) error {
	if insert.Select != nil || len(params) == 0 {
		return nil
	}
	inserter, err := c.session.NewInserter(ctx, insert.Target)
	if err != nil {
		return err
	}
	columns := slices.DeleteFunc(slices.Clone(inserter.Target.Columns), func(column plan.Column) bool {
		return column.Role == plan.HeaderRole || column.Role == plan.HeadersRole
	})
	for _, row := range insert.Rows {
		for i, value := range row {
			found := []int{i}
			if i < len(insert.Columns) {
				found = insert.Columns[i].Find(len(columns), func(n int) string { return columns[n].Name })
			}
			if param, ok := value.(*syntax.Param); ok && len(found) == 1 && found[0] < len(columns) {
				params[param.Number-1].Type = columns[found[0]].Type
			}
		}
	}
	return nil
}
