package database

import (
	"cmp"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"unicode/utf8"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
)

// mysql returns the dialect of MySQL and MariaDB.
func mysql() *Dialect {
	return &Dialect{
		Name: "MySQL", open: openMySQL, classify: classifyMySQL, typeOf: serverType,
		checkSecurity:    checkMySQLSecurity,
		setZone:          setMySQLZone,
		transactionLists: []TransactionList{mysqlStatements, mysqlTransactions},
		findBlindSpot:    mysqlBlindSpot,
		readsUncommitted: true,
		roundsText:       true,

		quote: "`", checkName: checkMySQLName, ignoresCase: true, hasSchemas: true, hasRights: true, zonedType: "timestamp",
		types: map[string]string{
			"int8": "TINYINT", "int16": "SMALLINT", "int32": "INT", "int64": "BIGINT", "float32": "FLOAT", "float64": "DOUBLE",
			"boolean": "BOOLEAN", "string": "LONGTEXT CHARACTER SET utf8mb4", "bytes": "LONGBLOB",
			connect.DecimalName: "DECIMAL(65, SCALE)", connect.DateName: "DATE", connect.TimeName: "TIME(3)", connect.TimestampName: "DATETIME(3)",
		},
		logicalTypes: map[string]string{
			string(kindDate): "DATE", string(kindTime): "TIME(6)", string(kindZonedTime): "TIME(6)",
			string(kindTimestamp): "DATETIME(6)", string(kindZonedTimestamp): "DATETIME(6)",
			bitsName: "BIT(64)", jsonName: "JSON", uuidName: "VARCHAR(36)", anyScaleName: "DECIMAL(65, 30)",
			pointName: "POINT", geometryName: "GEOMETRY", geographyName: "GEOMETRY",
		},
		keys:     mysqlKeys(),
		fitKey:   fitMySQLKey,
		verbatim: "%s",
		// The default collation would make one row of the keys a and A.
		keyTypes: map[string]string{"string": "VARCHAR(256) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "bytes": "VARBINARY(1024)"},
		onConflict: func(keys, others []string) string {
			if len(others) == 0 {
				others = keys
			}
			return " ON DUPLICATE KEY UPDATE " + joinEach(others, "%[1]s = VALUES(%[1]s)")
		},
		nowQuery: `SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000`,
		tablesQuery: `SELECT table_schema, table_name, IF(table_type = 'VIEW', 'VIEW', 'TABLE') FROM information_schema.tables
			WHERE table_schema = COALESCE(DATABASE(), table_schema)
				AND table_schema NOT IN ('information_schema', 'performance_schema', 'mysql', 'sys')
			ORDER BY 1, 2`,
		columnsQuery: `SELECT column_name, data_type, column_type, is_nullable = 'YES', column_key = 'PRI' FROM information_schema.columns
			WHERE table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ? ORDER BY ordinal_position`,
	}
}

// checkMySQLName follows the manual's "Schema Object Names" and "Identifier Length Limits".
func checkMySQLName(name string) error {
	const maxCharacters = 64

	isForbidden := func(r rune) bool { return r == 0 || r > 0xffff }
	switch {
	case name == "" || utf8.RuneCountInString(name) > maxCharacters:
		return fmt.Errorf("names of 1 to %d characters", maxCharacters)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, isForbidden):
		return errors.New("names with only the characters from U+0001 to U+FFFF")
	case strings.HasSuffix(name, " "):
		return errors.New("names that do not end with a space")
	}
	return nil
}

// fitMySQLKey divides the bytes of an InnoDB key among its columns of text and bytes.
func fitMySQLKey(types []string) {
	const (
		maxKeyBytes    = 3072
		maxOtherBytes  = 144 // VARCHAR(36), for a UUID
		characterBytes = 4
		text, binary   = "VARCHAR(256)", "VARBINARY(1024)"
	)

	room, long := maxKeyBytes, 0
	for _, name := range types {
		if strings.HasPrefix(name, text) || name == binary {
			long++
		} else {
			room -= maxOtherBytes
		}
	}
	if long == 0 || room/long >= 1024 {
		return
	}

	share := max(room/long, characterBytes)
	shorten := strings.NewReplacer(text, fmt.Sprintf("VARCHAR(%d)", share/characterBytes), binary, fmt.Sprintf("VARBINARY(%d)", share))
	for i := range types {
		types[i] = shorten.Replace(types[i])
	}
}

func checkMySQLSecurity(t target) error {
	_, err := t.security.CheckMySQL(t.url.Scheme == "mariadb")
	return err
}

func openMySQL(t target) (*sql.DB, error) {
	if strings.Contains(t.url.Host, ",") {
		return nil, errors.New("only one host is supported; name the primary or a proxy")
	}
	config := MySQLConfig(net.JoinHostPort(t.url.Hostname(), cmp.Or(t.url.Port(), "3306")), t.user, t.password)
	config.DBName = strings.TrimPrefix(t.url.Path, "/")
	config.ClientFoundRows = true // an UPDATE that changes nothing has still found its row
	delete(config.Params, "time_zone")

	err := t.security.SecureMySQL(t.env, config, &tls.Config{}, t.url.Scheme == "mariadb")
	if err := errors.Join(err, config.Apply(driver.TinyInt1IsBool(false))); err != nil {
		return nil, err
	}
	connector, err := MySQLConnector(config, t.env)
	if err != nil {
		return nil, err
	}
	return t.session.open(connector, mysqlSetup(t)), nil
}

// MySQLConfig returns the driver's settings for sessions in the time zone UTC, without TLS. The driver sends no file for
// LOAD DATA LOCAL INFILE, whatever a query or the server asks for.
func MySQLConfig(address, user, password string) *driver.Config {
	config := driver.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd = "tcp", address, user, password
	config.Timeout, config.Logger = connectTimeout, &driver.NopLogger{}
	config.MaxAllowedPacket = 0 // ask the server
	config.Params = map[string]string{"time_zone": "'+00:00'"}
	return config
}

// ExplainLoss adds the causes to the one error that MySQL's driver has for all lost connections.
func ExplainLoss(err error) error {
	if errors.Is(err, driver.ErrInvalidConn) {
		return fmt.Errorf("%w: it broke, or %w", err, errSilent)
	}
	return err
}

// IsMySQLOutage reports whether an error from MySQL's driver may end by itself.
func IsMySQLOutage(err error) bool { return classifyMySQL(err) == outage }

func classifyMySQL(err error) errorClass {
	refusal, ok := errors.AsType[*driver.MySQLError](err)
	switch {
	case errors.Is(err, driver.ErrPktTooLarge):
		return badRow
	case isUntrusted(err):
		return failure
	case !ok:
		return outage
	}

	is := func(numbers ...uint16) bool { return slices.Contains(numbers, refusal.Number) }
	switch class := string(refusal.SQLState[:2]); {
	// A bad value, a constraint, a view's check, a trigger's SIGNAL.
	case slices.Contains([]string{"22", "23", "44", "45"}, class):
		return badRow
	// Too large for a page or a packet, cut, a missing value, a wrong value, a view's check, no partition, a check.
	case is(1118, 1153, 1301, 1265, 1364, 1366, 1369, 1526, 3819):
		return badRow
	case is(1105) && strings.Contains(refusal.Message, "max_allowed_packet"): // a parameter that was sent in parts
		return badRow
	// A column twice, too many parts in a key, a key too long, too many columns.
	case is(1060, 1070, 1071, 1117), is(1005) && strings.Contains(refusal.Message, "Too many columns"):
		return badDefinition
	// A full disk, a full table, a lock, an interruption, a killed or idle connection, too many connections in all or of the user.
	case class == "08", class == "40", is(1021, 1114, 1205, 1317, 1927, 4031, 1040, 1203, 1226):
		return outage
	case is(1290, 1792, 1836, 1874): // the ways in which a demoted primary is read-only
		return outage
	}
	return failure
}
