package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// The numbers of the server's errors.
const (
	errDatabaseDenied = 1044
	errLoginDenied    = 1045
	errUnknownColumn  = 1054
	errSyntax         = 1064
	errTableDenied    = 1142
	errLockTimeout    = 1205
	errNoRight        = 1227
	errReadingLog     = 1236
	errTableChanged   = 1412
	errLockedRow      = 3572
)

// server is the captured server, and a pool of connections to it.
type server struct {
	connect.Env
	db      *sql.DB
	events  *debezium.Events
	mariaDB bool
	// charsets has the character set of each collation's id.
	charsets    map[int]string
	repertoires map[string]*repertoire
	// settings has some global variables as they were at the start.
	settings map[string]string
	// committing has the ids of the last XA transactions that the task has read from MariaDB, and that queries may not see yet.
	committing []string
	// warned has the reasons that warnInexact has reported.
	warned map[string]bool
}

// openServer refuses a server whose log would lack changes or column names.
func openServer(ctx context.Context, env connect.Env, flavor debezium.Flavor) (*server, error) {
	events, err := flavor.NewEvents(env)
	if err != nil {
		return nil, err
	}
	db, err := openPool(env, flavor.Name == mariaDBFlavor)
	if err != nil {
		return nil, err
	}
	s := &server{Env: env, db: db, events: events, repertoires: map[string]*repertoire{}, warned: map[string]bool{}}
	err = database.ExplainConnect(database.Ping(ctx, db), debezium.KeyUser, debezium.KeyPassword)
	if err = wrap("connect to "+address(env.Config), err); err == nil {
		err = s.readSettings(ctx)
	}
	if err == nil {
		err = s.readCharsets(ctx)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func address(config connect.Config) string {
	return net.JoinHostPort(config.String(debezium.KeyHostname), config.String(debezium.KeyPort))
}

func openPool(env connect.Env, mariaDB bool) (*sql.DB, error) {
	config := database.MySQLConfig(address(env.Config), env.Config.String(debezium.KeyUser), env.Config.String(debezium.KeyPassword))
	// The snapshot and the log must spell values alike, and the server must wait while Kafka is slow.
	config.Params["sql_mode"], config.Params["net_write_timeout"] = "''", "3600"
	config.Params["sql_select_limit"] = "18446744073709551615"
	config.InterpolateParams = true // one round trip for each query
	config.Params["lock_wait_timeout"] = strconv.FormatInt(max(1, env.Config.Int(keyLockTimeout)/1000), 10)
	certificates, err := tlsNames().Config(env)
	if err != nil {
		return nil, err
	}
	err = security(env.Config).SecureMySQL(env, config, certificates, mariaDB)
	if err := errors.Join(err, config.Apply(driver.TinyInt1IsBool(false))); err != nil {
		return nil, err
	}
	connector, err := database.MySQLConnector(config, env)
	if err != nil {
		return nil, err
	}

	db := sql.OpenDB(connector)
	db.SetConnMaxLifetime(database.SilenceTimeout(env.Config)) // for checkAddress
	return db, nil
}

func (s *server) close() { _ = s.db.Close() }

// logStatus returns the end of the log, its filters and MySQL's GTIDs, or nil if there is no log.
func (s *server) logStatus(ctx context.Context, q querier) ([]string, error) {
	const what = "the end of the log, which needs the right REPLICATION CLIENT"
	rows, err := query(ctx, q, what, "SHOW BINARY LOG STATUS")
	if errorNumber(err) == errSyntax { // MariaDB, and MySQL before 8.2
		rows, err = query(ctx, q, what, "SHOW MASTER STATUS")
	}
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

// endOfLog returns the place after the last transaction.
func (s *server) endOfLog(ctx context.Context, q querier) (end place, gtids string, err error) {
	status, err := s.logStatus(ctx, q)
	if status == nil {
		return place{}, "", cmp.Or(err, errors.New("the server writes no binary log"))
	}

	end, err = parsePlace(status[0], status[1])
	return end, strings.Join(status[4:], ""), err
}

func parsePlace(file, pos string) (place, error) {
	n, err := strconv.ParseInt(pos, 10, 64)
	if err != nil {
		return place{}, fmt.Errorf("the server reports the position %q in its log", pos)
	}
	return place{file, n}, nil
}

// lastPosition returns the position after the last transaction.
func (s *server) lastPosition(ctx context.Context, q querier) (position, error) {
	end, gtids, err := s.endOfLog(ctx, q)
	if err != nil {
		return position{}, err
	}
	return s.newPosition(ctx, end, gtids)
}

// newPosition takes the GTIDs from MySQL's status, and asks MariaDB for them.
func (s *server) newPosition(ctx context.Context, at place, gtids string) (p position, err error) {
	p.place = at
	if s.mariaDB {
		rows, err := query(ctx, s.db, "the position's GTIDs", "SELECT BINLOG_GTID_POS(?, ?)", p.file, p.pos)
		if err != nil {
			return p, err
		}
		gtids = rows[0][0]
	}
	p.gtids, err = binlog.ParseGTIDSet(gtids)
	return p, err
}

// logFiles returns the names and sizes of the log's files, the oldest first.
func (s *server) logFiles(ctx context.Context) (files []string, sizes []int64, err error) {
	rows, err := query(ctx, s.db, "the files of the log, which needs the right REPLICATION CLIENT", "SHOW BINARY LOGS")
	for _, row := range rows {
		size, _ := strconv.ParseInt(row[1], 10, 64)
		files = append(files, row[0])
		sizes = append(sizes, size)
	}
	if err == nil && files == nil {
		err = errors.New("the server writes no binary log")
	}
	return files, sizes, err
}

// querier is the pool or one of its connections.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// query returns the rows of a result as text, in which NULL is empty.
func query(ctx context.Context, q querier, what, statement string, args ...any) (all [][]string, err error) {
	rows, err := q.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, wrap("read "+what, err)
	}
	defer rows.Close()
	names, _ := rows.Columns()
	for rows.Next() {
		cells, targets := make([]sql.NullString, len(names)), make([]any, len(names))
		for i := range cells {
			targets[i] = &cells[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, wrap("read "+what, err)
		}
		row := make([]string, len(cells))
		for i := range cells {
			row[i] = cells[i].String
		}
		all = append(all, row)
	}
	return all, wrap("read "+what, rows.Err())
}

// queryMap returns the second column of a result by its first, in lower case.
func queryMap(ctx context.Context, q querier, what, statement string) (map[string]string, error) {
	rows, err := query(ctx, q, what, statement)
	values := map[string]string{}
	for _, row := range rows {
		values[strings.ToLower(row[0])] = row[1]
	}
	return values, err
}

// wrap says what has failed in the driver, and marks an outage as retriable. It returns nil for nil.
func wrap(action string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", action, database.ExplainLoss(err))
	if database.IsMySQLOutage(err) || errorNumber(err) == errTableChanged {
		return connect.Retriable(err)
	}
	return err
}

// errorNumber returns 0 unless the server has sent the error.
func errorNumber(err error) uint16 {
	if refusal, ok := errors.AsType[*driver.MySQLError](err); ok {
		return refusal.Number
	}
	return 0
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func quoteTable(name debezium.TableName) string { return quote(name.Schema) + "." + quote(name.Table) }
