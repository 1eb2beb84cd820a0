package mysql

import (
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
	errNoRight        = 1227
	errReadingLog     = 1236
	errTableChanged   = 1412
)

// server is the captured server, and a pool of connections to it.
type server struct {
	connect.Env
	db      *sql.DB
	events  *debezium.Events
	mariaDB bool
	// charsets has the character set of each collation's id.
	charsets map[int]string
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
	s := &server{Env: env, db: db, events: events}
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
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector), nil
}

func (s *server) close() { _ = s.db.Close() }

func (s *server) readSettings(ctx context.Context) error {
	settings, err := queryMap(ctx, s.db, "the server's settings", `SHOW GLOBAL VARIABLES WHERE variable_name IN ('version', 'server_id',
		'log_bin', 'binlog_format', 'binlog_row_image', 'binlog_row_metadata', 'binlog_row_value_options',
		'binlog_transaction_compression', 'log_bin_compress')`)
	if err != nil {
		return err
	}
	s.mariaDB = strings.Contains(settings["version"], "MariaDB")
	return checkSettings(settings, s.Config.String(keyServerID))
}

func checkSettings(settings map[string]string, serverID string) error {
	if settings["binlog_row_metadata"] == "" {
		return fmt.Errorf("the server has the version %s; change data capture needs MySQL 8.0 or MariaDB 10.5", settings["version"])
	}
	var problems []error
	if settings["log_bin"] != "ON" {
		problems = append(problems, errors.New("the server writes no binary log; add log_bin to its configuration file, and restart it"))
	}
	if settings["server_id"] == serverID {
		problems = append(problems, &connect.KeyError{Key: keyServerID, Reason: "the server itself has this id; choose another"})
	}
	for _, setting := range [][2]string{
		{"binlog_format", "ROW"}, {"binlog_row_image", "FULL"}, {"binlog_row_metadata", "FULL"},
		{"binlog_row_value_options", ""}, {"binlog_transaction_compression", "OFF"}, {"log_bin_compress", "OFF"},
	} {
		if value, exists := settings[setting[0]]; exists && value != setting[1] {
			problems = append(problems, fmt.Errorf("the server has %[1]s=%[2]s; run SET GLOBAL %[1]s = '%[3]s', "+
				"and add the setting to its configuration file", setting[0], value, setting[1]))
		}
	}
	return errors.Join(problems...)
}

// endOfLog returns the position after the last transaction.
func (s *server) endOfLog(ctx context.Context, q querier) (position, error) {
	const what = "the end of the log, which needs the right REPLICATION CLIENT"
	rows, err := query(ctx, q, what, "SHOW BINARY LOG STATUS")
	if errorNumber(err) == errSyntax { // MariaDB, and MySQL before 8.2
		rows, err = query(ctx, q, what, "SHOW MASTER STATUS")
	}
	if err != nil {
		return position{}, err
	} else if len(rows) == 0 {
		return position{}, errors.New("the server writes no binary log")
	}
	return s.newPosition(ctx, rows[0][0], rows[0][1], strings.Join(rows[0][4:], ""))
}

// newPosition takes the GTIDs from MySQL's status, and asks MariaDB for them.
func (s *server) newPosition(ctx context.Context, file, pos, gtids string) (p position, err error) {
	p.file = file
	if p.pos, err = strconv.ParseInt(pos, 10, 64); err != nil {
		return p, fmt.Errorf("the server reports the position %q in its log", pos)
	}
	if s.mariaDB {
		rows, err := query(ctx, s.db, "the position's GTIDs", "SELECT BINLOG_GTID_POS(?, ?)", file, p.pos)
		if err != nil {
			return p, err
		}
		gtids = rows[0][0]
	}
	p.gtids, err = binlog.ParseGTIDSet(gtids)
	return p, err
}

// logFiles returns the names of the log's files, the oldest first.
func (s *server) logFiles(ctx context.Context) (files []string, err error) {
	rows, err := query(ctx, s.db, "the files of the log, which needs the right REPLICATION CLIENT", "SHOW BINARY LOGS")
	for _, row := range rows {
		files = append(files, row[0])
	}
	if err == nil && files == nil {
		err = errors.New("the server writes no binary log")
	}
	return files, err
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
	err = fmt.Errorf("%s: %w", action, err)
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
