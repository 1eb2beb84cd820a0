// Package postgres captures the changes of a PostgreSQL database with pgoutput, and writes them as Debezium's connector does.
//
// A task copies the tables in a fixed order from a snapshot, and then follows the log. Its offset always says: the topics hold the
// rows up to a cursor, as they were at a position in the log. A snapshot does not survive a crash. The next task therefore takes a
// new one, reads the log up to it while it keeps only the changes to rows up to the cursor, and then copies the remaining rows.
package postgres

import (
	"context"
	"errors"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

const (
	keyDatabase       = "database.dbname"
	keySlot           = "slot.name"
	keyPublication    = "publication.name"
	keyAutocreate     = "publication.autocreate.mode"
	keyViaRoot        = "publish.via.partition.root"
	keyStatusInterval = "status.update.interval.ms"
	keyIntervalMode   = "interval.handling.mode"
	keyMoneyDigits    = "money.fraction.digits"
	keyFailover       = "slot.failover"

	keyTables          = "table.include.list"
	keyExcludedTables  = "table.exclude.list"
	keySchemas         = "schema.include.list"
	keyExcludedSchemas = "schema.exclude.list"
)

// Source is Debezium's PostgresConnector.
type Source struct{}

func flavor() debezium.Flavor {
	return debezium.Flavor{
		Name: "postgresql", Port: "5432", Namespace: "schema", TopicNaming: "SchemaTopicNamingStrategy",
		SnapshotModes: []string{"when_needed", "always", "initial_only"},
		Fields: []connect.Field{
			debezium.Required("schema", connect.TypeString), debezium.Required("table", connect.TypeString),
			debezium.Optional("txId", connect.TypeInt64), debezium.Optional("lsn", connect.TypeInt64),
			debezium.Optional("xmin", connect.TypeInt64),
			debezium.Optional("origin", connect.TypeString), debezium.Optional("origin_lsn", connect.TypeInt64),
		},
	}
}

// Definition lists the keys.
func (Source) Definition() connect.Definition {
	const useJava = "remove the key, or run Debezium in Java's worker"
	keys := append(flavor().Keys(), []connect.Key{
		{Name: keyDatabase, Required: true, Importance: connect.High, Doc: "The database to capture."},
		database.SilenceKey(),
		{
			Name:   "database.sslmode",
			Doc:    "Whether the connection needs TLS, and what it verifies. By default verify-full, and prefer on loopback.",
			Values: []string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"},
		},
		{Name: "database.sslrootcert", Doc: "The PEM file with the certificates to trust."},
		{Name: "database.sslcert", Doc: "The PEM file with the client's certificate."},
		{Name: "database.sslkey", Doc: "The PEM file with the client's key."},
		{Name: "database.sslpassword", Type: connect.KeyPassword, Doc: "The password of the client's key."},
		{Name: "plugin.name", Default: "pgoutput", Values: []string{"pgoutput"}, Doc: "The server's output plugin."},
		{Name: keySlot, Default: "debezium", Validate: validateSlot, Doc: "The replication slot. Each connector needs its own."},
		{
			Name: keyFailover, Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether standbys keep a copy of the slot, from PostgreSQL 17.",
		},
		{Name: keyPublication, Default: "dbz_publication", Doc: "The publication that lists the tables for the log."},
		{
			Name: keyAutocreate, Values: []string{"filtered", "all_tables", "no_tables", "disabled"},
			Doc: "The tables of a new publication. Unset, it is filtered, but adds no tables to a publication " +
				"that you have created.",
		},
		{Name: keyViaRoot, Type: connect.KeyBoolean, Default: "false", Doc: "Whether a new publication names partitions by their root."},
		{
			Name: keyStatusInterval, Type: connect.KeyInt, Default: "10000", Validate: connect.AtLeast(1),
			Doc: "How often the slot advances while no captured table changes, up to a third of klamm.silence.timeout.ms.",
		},
		{
			Name: keyIntervalMode, Values: []string{"numeric", "string"},
			Doc: "The type of intervals. Unset, they are numbers without months.",
		},
		{Name: keyMoneyDigits, Type: connect.KeyInt, Default: "2", Validate: connect.AtLeast(0), Doc: "The scale of the type money."},
		debezium.Unsupported("database.sslfactory", "", "use database.sslmode and database.sslrootcert"),
		debezium.Unsupported("hstore.handling.mode", "json", useJava),
		debezium.Unsupported("message.prefix.include.list", "", "logical decoding messages are not captured; "+useJava),
		debezium.Unsupported("replica.identity.autoset.values", "", "run ALTER TABLE with REPLICA IDENTITY yourself"),
		debezium.Unsupported("slot.drop.on.stop", "false", "it loses changes; drop the slot when you delete the connector"),
		debezium.Unsupported("slot.stream.params", "", useJava),
		debezium.Unsupported("flush.lsn.source", "true", "the connector always advances its slot"),
		debezium.Unsupported("lsn.flush.mode", "connector", "the connector always advances its slot, also while it is idle"),
		debezium.Unsupported("xmin.fetch.interval.ms", "0", useJava),
		debezium.Unsupported("sourceinfo.struct.maker", "io.debezium.connector.postgresql.PostgresSourceInfoStructMaker", useJava),
	}...)
	return connect.Definition{
		Class:          "io.debezium.connector.postgresql.PostgresConnector",
		Keys:           append(keys, debezium.SignalKeys()...),
		Validate:       validate,
		Upgrade:        flavor().Upgrade,
		CheckUndefined: database.PassToDriver(debezium.DriverPrefixes()...),
	}
}

func validate(config connect.Config) error {
	return errors.Join(flavor().Validate(config), security(config).CheckPostgres())
}

func security(config connect.Config) *database.Security {
	return database.ReadSecurity(config, nil, debezium.DriverPrefixes()...)
}

// validateSlot also keeps the name safe in replication commands, which take no parameters.
func validateSlot(name string) error {
	if len(name) > 63 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		return errors.New("expected at most 63 lower-case letters, digits and underscores")
	}
	return nil
}

// CanReplay reports true, because the slot keeps all changes after the committed offset.
func (Source) CanReplay(connect.Config) bool { return true }

// Captures reports true, because each task reports its frontier.
func (Source) Captures(connect.Config) bool { return true }

// CheckOffset refuses an offset without a position in the log.
func (Source) CheckOffset(_ connect.Config, partition, offset map[string]any) error {
	if isApart, err := debezium.CheckSelection(partition, offset); isApart || err != nil {
		return err
	}
	if _, err := parseBaseline(offset); err != nil || partition[offsetBaseline] != nil {
		return err
	}

	_, err := parsePosition(offset)
	return err
}

// SignalTopic names the topic with signals, if that channel is enabled.
func (Source) SignalTopic(config connect.Config) connect.SignalTopic {
	return debezium.SignalTopic(config)
}

// CheckSignal refuses a snapshot of a table that is not captured, or cannot be read in chunks.
func (Source) CheckSignal(ctx context.Context, env connect.Env, signal []byte) error {
	db, err := openServer(ctx, env)
	if err != nil {
		return err
	}
	defer db.close()
	return debezium.CheckSignal(ctx, &chunkReader{server: db, position: &position{}}, signal)
}

// Check verifies the server's settings, the user's rights and the tables' keys.
func (Source) Check(ctx context.Context, env connect.Env) error {
	db, err := openServer(ctx, env)
	if err != nil {
		return err
	}
	defer db.close()
	return db.check(ctx)
}

// OpenSource creates the publication and the slot if this is the first start.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	db, err := openServer(ctx, env.Env)
	if err != nil {
		return nil, err
	}
	t := &task{server: db, progress: env.Progress, env: env}
	if err := t.open(ctx, env.Offset(db.events.Partition)); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}
