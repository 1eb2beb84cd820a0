// Package engine carries out statements for a user: it plans them, checks the user's rights, changes the catalog, and runs pull and
// push queries. Persistent queries only enter the catalog here.
package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// The defaults of Options.
const (
	DefaultServiceID        = "default_"
	DefaultQueryMemoryBytes = 256 << 20
	DefaultSpillBytes       = 16 << 30
)

// Options configure an Engine. Only Store must be set.
type Options struct {
	Store *catalog.Store
	// ServiceID separates the servers that share a cluster. It is part of the names of internal topics and groups.
	ServiceID string
	// ProcessingLog is zero unless this process is a server.
	ProcessingLog ProcessingLog
	// Settings are the server's. ALTER SYSTEM and SET override them.
	Settings settings.Settings
	// QueryMemoryBytes limits the rows that one pull query holds. TotalMemoryBytes limits all pull and push queries together; 0 means
	// four times as much.
	QueryMemoryBytes, TotalMemoryBytes int64
	// SpillBytes limits what all pull queries together write to disk when their rows do not fit in memory. A negative
	// number keeps all rows in memory. SpillDir is where they write; "" means the directory for temporary files.
	SpillBytes int64
	SpillDir   string
	// TableCacheBytes is the memory for copies of tables, which make repeated lookups by key fast. 0 means none.
	TableCacheBytes int64
	// Memory is the budget that the copies of tables are part of. It may be nil. A statement charges the account of its context.
	Memory *budget.Pool
	// MaxPersistentQueries limits the threads of all persistent queries. 0 means no limit.
	MaxPersistentQueries int
	// MaxCatalogBytes limits the memory of everything that users have created. 0 means no limit.
	MaxCatalogBytes int64
	// OnFault is told about the faults of pull and push queries, by their goroutines. It may be nil.
	OnFault func(queryID string, f exec.Fault)
	// StateOf says how a persistent query that is not paused is doing. It is nil unless this process runs them.
	StateOf func(*catalog.Query) QueryState
	// StoppedAt returns the loss at which a query has failed in this process, or nil. It is set with StateOf.
	StoppedAt func(*catalog.Query) *loss.Error
	// MissingRight names a right that the server lacks to run an application for a team, or returns "". It may be nil.
	MissingRight func(ctx context.Context, application string) (string, error)
	// CheckOwner returns why a new query could not run with the rights of its owner. It may be nil.
	CheckOwner func(context.Context, *catalog.Query) error
	// OwnClient returns a client with the server's login, and IndexOf the index of a materialized view or nil. They are
	// set with StateOf.
	OwnClient func(context.Context) (*client.Client, error)
	IndexOf   func(*catalog.Query) *materialize.Index
	// Peers is nil unless this process is a server.
	Peers Peers
}

// Engine is what the sessions of one process share. It is safe for concurrent use.
type Engine struct {
	Options
	Functions *function.Library

	tables   *exec.TableCache
	captures captures
	stops    stops
	disk     *spill.Disk  // may be nil
	reserved atomic.Int64 // bytes of all queries
	// heldReadings has a servedReading for each snapshot that another server holds, by its id.
	heldReadings sync.Map
	// transactionalIDs are for Session.Commit.
	transactionalIDs idPool
}

// New returns an engine.
func New(o Options) *Engine {
	o.ServiceID, o.QueryMemoryBytes = cmp.Or(o.ServiceID, DefaultServiceID), cmp.Or(o.QueryMemoryBytes, DefaultQueryMemoryBytes)
	o.TotalMemoryBytes = cmp.Or(o.TotalMemoryBytes, 4*o.QueryMemoryBytes)
	e := &Engine{Options: o, Functions: function.NewLibrary()}
	e.stops.log = loss.NewStopLog()
	e.captures.tracker = frontier.NewTracker()
	e.captures.types = map[string]knownTypes{}
	if o.SpillBytes >= 0 {
		e.disk = spill.NewDisk(o.SpillDir, cmp.Or(o.SpillBytes, DefaultSpillBytes))
	}
	if o.TableCacheBytes > 0 {
		e.tables = exec.NewTableCache(o.TableCacheBytes, o.Memory)
	}
	return e
}

// Session runs the statements of one user, one at a time. Its queries may outlive a statement, and run beside later ones.
type Session struct {
	*Engine
	// Cluster acts with the user's rights.
	Cluster Cluster
	// Connect carries out the statements about connectors, unless it is zero.
	Connect Connect
	// State has what SET and DEFINE have changed.
	session.State
	// DefaultDialect applies unless a setting has chosen one. It depends on the protocol that the client speaks.
	DefaultDialect string
	// Login ends when the cluster no longer accepts the user's credentials. Its cause says so.
	Login context.Context
	// Identify returns who the user is. It is nil without logins.
	Identify func(context.Context) (auth.Identity, error)
	// OnChange gets the entries for the audit log, without their principal. It may be nil.
	OnChange func(context.Context, audit.Entry)
	// Caller is where the user connects from.
	Caller audit.Caller
	// Pending takes the rows of INSERT … VALUES until Commit. If it is nil, they are written at once.
	Pending *Pending

	// insertedFraction is set once INSERT has warned of a fraction of a millisecond.
	insertedFraction bool
}

// NewSession returns a session without overrides and variables.
func (e *Engine) NewSession(c Cluster) *Session {
	return &Session{
		Engine:  e,
		Cluster: c,
		State:   session.NewState(),
		Login:   context.Background(),

		DefaultDialect: settings.Standard,
	}
}

// SettingsIn returns the settings of the session's statements, with the ones of ALTER SYSTEM from a catalog. They name a dialect.
func (s *Session) SettingsIn(c *catalog.Catalog) settings.Settings {
	return settings.Settings{settings.Dialect: s.DefaultDialect}.With(s.Settings, c.Settings, s.Overrides)
}

// WhileLoggedIn returns a context that also ends with the user's login. The caller must call stop.
func (s *Session) WhileLoggedIn(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	unlink := context.AfterFunc(s.Login, func() { cancel(context.Cause(s.Login)) })

	return ctx, func() {
		unlink()
		cancel(nil)
	}
}

// Statement is a parsed statement.
type Statement struct {
	syntax.Statement
	// SQL is its text with a semicolon. Params is the highest number of a parameter in it.
	SQL    string
	Params int

	dialect   string // in which it was parsed, which a later SET does not change
	extension Extension
	// precondition may refuse the catalog on which the statement is about to run. It may be nil.
	precondition func(*catalog.Catalog) error
}

// Result is a *Status, a *Query, a *Printout or a Listing.
type Result interface{ IsResult() }

// Status is the result of a statement that returns no rows.
type Status = session.Status

// Parse parses a statement with the session's variables and the catalog's types. It charges the account of ctx for the tree.
func (s *Session) Parse(ctx context.Context, text syntax.Text) (*Statement, error) {
	if err := budget.FromContext(ctx).Charge("the statement", syntax.ParseBytes(text)); err != nil {
		return nil, err
	}

	c, err := s.Store.Read(ctx)
	if err != nil {
		c = catalog.New() // Execute reports the error if the statement needs the catalog
	}
	current := s.SettingsIn(c)
	parsed, params, err := syntax.Parse(text, syntax.Options{
		Variables: s.Variables,
		Types:     c.Types,
		Standard:  current.IsStandard(),
	})
	if err != nil {
		return nil, err
	}

	dialect := current.String(settings.Dialect)
	if definesView(parsed) {
		dialect = settings.Standard
	}

	return &Statement{
		Statement: parsed,
		SQL:       text.SQL + ";",
		Params:    params,
		dialect:   dialect,
	}, nil
}

// Run parses and executes a statement without parameters.
func (s *Session) Run(ctx context.Context, text syntax.Text) (Result, error) {
	statement, err := s.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	return s.Execute(ctx, statement, nil)
}

// Execute carries out a statement. A query is only prepared, so executing one is also the way to learn its columns and, with params
// that have neither a type nor a value, their types. A mistake in the statement is often a *syntax.Error. Missing rights give an
// error that wraps ErrForbidden. It charges the account of ctx for the plan and the result.
func (s *Session) Execute(ctx context.Context, statement *Statement, params []check.Param) (result Result, err error) {
	defer func() { s.audit(ctx, statement.Statement, err) }()
	defer recoverAsError(&err)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if set, ok := statement.Statement.(*syntax.Set); ok && set.Verb != "ALTER SYSTEM" {
		status, err := s.Apply(set)
		if err != nil {
			return nil, err // a nil *Status would not be a nil Result
		}
		return status, nil
	}

	var createdTopic string
	defer func() {
		if status, _ := result.(*Status); createdTopic != "" && (status == nil || status.CommandID == "") {
			err = errors.Join(err, s.discardTopic(ctx, createdTopic))
		}
	}()

	for {
		c, err := s.Store.Read(ctx)
		if _, isQuery := statement.Statement.(*syntax.Select); isQuery && isForbidden(err) {
			c, err = catalog.New(), nil // topics can be queried without any right on the command topic
		}
		if err != nil {
			return nil, fmt.Errorf("read the command topic %s: %w", catalog.Topic(s.ServiceID), err)
		}
		if statement.precondition != nil {
			if err := statement.precondition(c); err != nil {
				return nil, err
			}
		}

		x := s.newExecution(ctx, c)
		x.sql = statement.SQL
		x.meter = meter.New(ctx, "the statement")
		x.resolver.keepsRunning = keepsRunning(statement.Statement)
		x.views.acceptsLoss = statement.precondition != nil
		x.Functions = cmp.Or(statement.extension.Functions, s.Functions)
		x.planner = &plan.Planner{
			Builtin:          statement.extension.Builtin,
			Checker:          &check.Checker{Functions: x.Functions, Params: params, Meter: x.meter},
			Resolve:          x.resolver.resolve,
			Place:            x.resolver.place,
			DescribeCaptured: x.resolver.describeCaptured,
			Settings:         s.SettingsIn(c),
		}
		if statement.dialect != "" {
			x.planner.Settings[settings.Dialect] = statement.dialect
		}
		x.planner.Standard = x.planner.Settings.IsStandard()
		if x.planner.Zone, err = x.planner.Settings.Zone(); err != nil {
			return nil, err
		}

		x.views.createdTopic = createdTopic
		result, err = x.execute(statement.Statement)
		createdTopic = x.views.createdTopic
		if err == nil {
			return result, nil
		} else if !errors.Is(err, catalog.ErrStale) {
			return nil, err
		}
	}
}

// ErrBug is wrapped by the error of a statement that has panicked.
var ErrBug = sqlstate.InternalError.Errorf("the statement has met a bug in Klamm; please report it")

// recoverAsError returns the reason why a meter has aborted a statement, and keeps a bug in one statement from ending the others.
func recoverAsError(err *error) {
	switch r := recover().(type) {
	case nil:
	case *meter.Abort:
		*err = r.Err
	default:
		*err = fmt.Errorf("%w: %v\n%s", ErrBug, r, debug.Stack())
	}
}
