// Package mysql captures the changes of a MySQL or MariaDB server from its binary log, and writes them as Debezium's connectors do.
//
// The log must name the columns of each changed table, so there is no history of schemas to keep and no DDL to parse. The catalog
// only adds what the log lacks, such as defaults.
//
// A task copies the tables in a fixed order from a snapshot, and then follows the log. It survives a crash during the snapshot as
// package postgres does: the next task takes a new one, reads the log up to it while it keeps only the changes to rows that were
// copied, and then copies the remaining rows.
package mysql

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

const (
	keyServerID     = "database.server.id"
	keyTLSMode      = "database.ssl.mode"
	keyUnsignedMode = "bigint.unsigned.handling.mode"
	keyTimeAdjuster = "enable.time.adjuster"
	keyLockTimeout  = "snapshot.lock.timeout.ms"
	keyPollInterval = "poll.interval.ms"
	keyLockingMode  = "snapshot.locking.mode"
	keyQuery        = "include.query"
	keyBufferSize   = "binlog.buffer.size"
	keyFailureMode  = "event.deserialization.failure.handling.mode"
	keyGTIDSources  = "gtid.source.includes"

	keySchemaChanges         = "include.schema.changes"
	keyOnlyCapturedTables    = "schema.history.internal.store.only.captured.tables.ddl"
	keyOnlyCapturedDatabases = "schema.history.internal.store.only.captured.databases.ddl"
)

// mariaDBFlavor is the name of MariaDbConnector in events.
const mariaDBFlavor = "mariadb"

// Source is Debezium's MySqlConnector or its MariaDbConnector. They differ in their names, and each works with both servers.
type Source struct {
	// MariaDB chooses the names of MariaDbConnector.
	MariaDB bool
}

func (s Source) flavor() debezium.Flavor {
	f := debezium.Flavor{
		Name: "mysql", Port: "3306", Namespace: "database", TopicNaming: "DefaultTopicNamingStrategy",
		SnapshotModes: []string{"when_needed", "always", "initial_only"},
		Fields: []connect.Field{
			debezium.Optional("table", connect.TypeString), debezium.Required("server_id", connect.TypeInt64),
			debezium.Optional("gtid", connect.TypeString), debezium.Required("file", connect.TypeString),
			debezium.Required("pos", connect.TypeInt64), debezium.Required("row", connect.TypeInt32),
			debezium.Optional("thread", connect.TypeInt64), debezium.Optional("query", connect.TypeString),
		},
	}
	if s.MariaDB {
		f.Name = mariaDBFlavor
	}
	return f
}

func tlsNames() connecttls.Names {
	return connecttls.Names{Prefix: "database.", Renamed: map[string]string{
		"ssl.truststore.location": "database.ssl.truststore", "ssl.keystore.location": "database.ssl.keystore",
	}}
}

// tlsKeys returns the TLS keys that are not driver parameters.
func tlsKeys() []connect.Key {
	return append(tlsNames().Keys(),
		debezium.Unsupported("database.sslMode", "", "use "+keyTLSMode),
		debezium.Unsupported("database.useSSL", "false", "use "+keyTLSMode),
		debezium.Unsupported("database.requireSSL", "false", "use "+keyTLSMode))
}

func security(config connect.Config) *database.Security {
	return database.ReadSecurity(config, tlsKeys(), debezium.DriverPrefixes()...)
}

// Definition lists the keys.
func (s Source) Definition() connect.Definition {
	const useJava = "remove the key, or run Debezium in Java's worker"
	keys := slices.Concat(s.flavor().Keys(), debezium.SignalKeys(), tlsKeys(), []connect.Key{
		database.SilenceKey(),
		{
			Name: keyServerID, Type: connect.KeyLong, Required: true, Importance: connect.High, Validate: validateServerID,
			Doc: "A number that no server, replica or other connector uses.",
		},
		{
			Name:   keyTLSMode,
			Doc:    "Whether the connection needs TLS, and what it verifies. By default verify_identity, and preferred on loopback.",
			Values: []string{"disabled", "preferred", "required", "verify_ca", "verify_identity", "disable", "trust", "verify-ca", "verify-full"},
		},
		{
			Name: keyUnsignedMode, Values: []string{"long", "precise"},
			Doc: "The type of BIGINT UNSIGNED. Unset, it is a long that never wraps.",
		},
		{
			Name: keyTimeAdjuster, Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether the years before 100 become 1970 to 2069.",
		},
		{
			Name: keyLockTimeout, Type: connect.KeyLong, Default: "10000", Validate: connect.AtLeast(0),
			Doc: "How long the start of a snapshot waits for a lock before it tries again.",
		},
		{
			Name: keyLockingMode, Default: "minimal", Values: []string{"minimal", "minimal_percona", "none"},
			Doc: "Whether writes to MySQL wait for a moment when a snapshot begins. With none, some changes may come twice.",
		},
		{
			Name: keyPollInterval, Type: connect.KeyLong, Default: "500", Validate: connect.AtLeast(1),
			Doc: "How often the offset advances while no captured table changes.",
		},
		{Name: keySchemaChanges, Type: connect.KeyBoolean, Default: "false", Doc: "Whether the topic named by topic.prefix gets the DDL."},
		{Name: keyOnlyCapturedTables, Type: connect.KeyBoolean, Default: "false", Doc: "Whether it gets only that of captured tables."},
		{Name: keyOnlyCapturedDatabases, Type: connect.KeyBoolean, Default: "false", Doc: "Whether it gets only that of captured databases."},
		{Name: keyQuery, Type: connect.KeyBoolean, Default: "false", Doc: "Whether events have their statement, if the server logs it."},
		{Name: keyBufferSize, Importance: connect.Low, Doc: "Has no effect."},
		{Name: "schema.history.internal*", Type: connect.KeyPassword, Doc: "Has no effect, because the log describes the tables."},
		debezium.Unsupported("table.ignore.builtin", "true", useJava),
		debezium.Unsupported(keyGTIDSources, "", useJava),
		debezium.Unsupported("gtid.source.excludes", "", useJava),
		debezium.Unsupported(keyFailureMode, "fail", "it loses changes; remove the key"),
	})
	class := "io.debezium.connector.mysql.MySqlConnector"
	if s.MariaDB {
		class = "io.debezium.connector.mariadb.MariaDbConnector"
	}
	return connect.Definition{
		Class:          class,
		Keys:           keys,
		Validate:       s.validate,
		Upgrade:        s.upgrade,
		CheckUndefined: database.PassToDriver(debezium.DriverPrefixes()...),
	}
}

func validateServerID(text string) error {
	if id, err := strconv.ParseUint(text, 10, 32); err != nil || id == 0 {
		return errors.New("expected a number from 1 to 4294967295")
	}
	return nil
}

func (s Source) validate(config connect.Config) error {
	usesTLS, err := security(config).CheckMySQL(s.MariaDB)
	if !usesTLS {
		err = errors.Join(err, tlsNames().Unused(config, "set "+keyTLSMode+"=verify_identity"))
	}
	if config.Bool(keyQuery) && s.flavor().HidesColumns(config) {
		reason := "the statements would publish the values of the columns that are excluded or masked; remove the key"
		err = errors.Join(err, &connect.KeyError{Key: keyQuery, Reason: reason})
	}
	return errors.Join(s.flavor().Validate(config), err)
}

// CanReplay reports true, because the server keeps its log for some time.
func (Source) CanReplay(connect.Config) bool { return true }

// Captures reports true, because each task reports its frontier.
func (Source) Captures(connect.Config) bool { return true }

// CheckOffset refuses an offset without a position in the log.
func (Source) CheckOffset(_ connect.Config, partition, offset map[string]any) error {
	if isApart, err := debezium.CheckSelection(partition, offset); isApart || err != nil {
		return err
	}

	_, err := parsePosition(offset)
	return err
}

// Check verifies the server's settings, and that the user may read the log and the tables.
func (s Source) Check(ctx context.Context, env connect.Env) error {
	db, err := openServer(ctx, env, s.flavor())
	if err != nil {
		return err
	}
	defer db.close()
	return db.check(ctx)
}

// SignalTopic names the topic with signals, if the user has enabled that channel.
func (Source) SignalTopic(config connect.Config) connect.SignalTopic {
	return debezium.SignalTopic(config)
}

// CheckSignal verifies that the tables of a signal can be copied.
func (s Source) CheckSignal(ctx context.Context, env connect.Env, signal []byte) error {
	if env.Config.String(debezium.KeySnapshotMode) == "initial_only" {
		return errors.New("with snapshot.mode=initial_only the connector reads no log, which an incremental snapshot needs")
	}

	db, err := openServer(ctx, env, s.flavor())
	if err != nil {
		return err
	}
	defer db.close()

	reader := &chunkReader{server: db, position: &position{gtids: binlog.GTIDSet{}}}
	defer reader.close()
	return debezium.CheckSignal(ctx, reader, signal)
}

// OpenSource starts with a snapshot, or continues at the stored position.
func (s Source) OpenSource(ctx context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	db, err := openServer(ctx, env.Env, s.flavor())
	if err != nil {
		return nil, err
	}
	t := &task{server: db, progress: env.Progress, restored: env.Restored}
	t.chunks = chunkReader{server: db, position: &t.position}
	offset := env.Offset(db.events.Partition)
	if t.incremental, err = debezium.NewIncremental(env, db.events, &t.chunks, offset); err == nil {
		err = db.events.RestoreSelection(env, offset)
	}
	if err == nil {
		err = t.start(ctx, offset)
	}
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}
