package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// publication is the connector's publication, as it is or as the connector would make it.
type publication struct {
	exists, viaRoot bool
	// statement creates or updates it, if that is necessary, and added lists the tables that it would newly publish.
	statement string
	added     []relation
	// captured are the tables that pass the filters, and missing are the names of those whose changes the log will lack.
	captured []relation
	missing  []string
}

// planPublication changes nothing. It refuses to publish a table whose updates and deletes PostgreSQL would then refuse.
func (s *server) planPublication(ctx context.Context) (p publication, err error) {
	name, mode := s.Config.String(keyPublication), s.Config.String(keyAutocreate)
	found, err := query[struct{ All, ViaRoot bool }](ctx, s.conn, "the publication",
		`SELECT puballtables, pubviaroot FROM pg_publication WHERE pubname = $1`, name)
	if err != nil {
		return p, err
	}
	p.exists = len(found) > 0
	p.viaRoot = p.exists && found[0].ViaRoot || !p.exists && s.Config.Bool(keyViaRoot)
	all, err := readRelations(ctx, s.conn, p.viaRoot)
	if err != nil {
		return p, err
	}
	published, err := query[debezium.TableName](ctx, s.conn, "the publication's tables",
		`SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1`, name)
	if err != nil {
		return p, err
	}
	var tables []string // the quoted names of the unpublished tables
	var unpublished []relation
	for _, r := range all {
		if s.events.Captures(r.name()) {
			p.captured = append(p.captured, r)
			if !slices.Contains(published, r.name()) {
				unpublished, tables = append(unpublished, r), append(tables, r.quoted())
			}
		}
	}
	create, with := "CREATE PUBLICATION "+quote(name), fmt.Sprintf(" WITH (publish_via_partition_root = %t)", p.viaRoot)
	switch filtered := mode == "filtered" && !(p.exists && found[0].All); {
	case filtered && len(p.captured) == 0:
		return p, errNoTables
	case filtered && !p.exists:
		p.statement, p.added = create+" FOR TABLE "+strings.Join(tables, ", ")+with, unpublished
	case filtered && len(unpublished) > 0:
		// Debezium also removes the other tables. A connector that shares the publication would then silently lose their changes.
		p.statement, p.added = "ALTER PUBLICATION "+quote(name)+" ADD TABLE "+strings.Join(tables, ", "), unpublished
	case p.exists:
		p.missing = names(unpublished, func(relation) bool { return true })
	case mode == "all_tables":
		p.statement, p.added = create+" FOR ALL TABLES"+with, all
	case mode == "no_tables":
		p.statement = create + with
	default:
		return p, fmt.Errorf("the publication %q does not exist; create it, or change %s", name, keyAutocreate)
	}
	if keyless := names(p.added, func(r relation) bool { return !r.Identified }); len(keyless) > 0 {
		return p, fmt.Errorf("publishing %s would make PostgreSQL refuse your application's UPDATE and DELETE there, for lack of a key; "+
			"add a primary key, run ALTER TABLE with REPLICA IDENTITY FULL, or exclude the table and set %s=filtered",
			list(keyless), keyAutocreate)
	}
	return p, nil
}

var errNoTables = errors.New("no table passes the filters; table.include.list takes patterns for SCHEMA.TABLE, such as public.orders")

func names(relations []relation, keep func(relation) bool) (found []string) {
	for _, r := range relations {
		if keep(r) {
			found = append(found, r.name().String())
		}
	}
	return found
}

func list(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// slot is a replication slot.
type slot struct {
	Database, Plugin string
	Lost, Active     bool
	// The server keeps the log from Restart, and sends the transactions that commit from Confirmed.
	Restart, Confirmed pglogrepl.LSN
}

// readSlot returns nil if the connector's slot does not exist.
func (s *server) readSlot(ctx context.Context) (*slot, error) {
	name := s.Config.String(keySlot)
	found, err := query[slot](ctx, s.conn, "the replication slot", `
		SELECT coalesce(database, ''), coalesce(plugin, ''), coalesce(wal_status = 'lost', false), active,
			coalesce(restart_lsn, '0/0')::text, coalesce(confirmed_flush_lsn, '0/0')::text
		FROM pg_replication_slots WHERE slot_name = $1`, name)
	switch {
	case len(found) == 0:
		return nil, err
	case found[0].Database != s.name || found[0].Plugin != "pgoutput":
		return nil, fmt.Errorf("the slot %s is not a slot of the database %q with the plugin pgoutput; set another %s", name, s.name, keySlot)
	case found[0].Lost:
		return nil, s.errGap("has lost its part of the log")
	}
	return &found[0], nil
}

const ownSlot = "if another connector uses the slot, set another " + keySlot

const slotIsAhead = "is ahead of the connector's offset: it was recreated, or another client has used it"

func (s *server) errGap(reason string) error {
	return fmt.Errorf("the replication slot %s %s, so changes may be missing; "+
		"to start again with a new snapshot, stop the connector, delete its offsets and drop the slot",
		s.Config.String(keySlot), reason)
}

// settings are what logical decoding needs from the server and the user.
type settings struct {
	Version           int
	WALLevel          string
	FreeSlots         int
	Super, CanPublish bool
}

func (s *server) readSettings(ctx context.Context) (settings, error) {
	found, err := query[settings](ctx, s.conn, "the server's settings", `
		SELECT current_setting('server_version_num')::int, current_setting('wal_level'),
			current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots),
			current_setting('is_superuser')::bool, has_database_privilege(current_database(), 'CREATE')`)
	switch {
	case err != nil:
		return settings{}, err
	case found[0].Version < 13_00_00:
		err = errors.New("the server is older than PostgreSQL 13; upgrade it, or run Debezium in Java's worker")
	case found[0].WALLevel != "logical":
		err = fmt.Errorf("the server has wal_level=%s; run ALTER SYSTEM SET wal_level = logical, and restart it", found[0].WALLevel)
	}
	return found[0], err
}

// check returns all problems that it finds.
func (s *server) check(ctx context.Context) error {
	settings, err := s.readSettings(ctx)
	if err != nil {
		return err
	}
	conn, replicationErr := s.openReplication(ctx)
	if replicationErr == nil {
		hangUp(conn)
	}
	slot, slotErr := s.readSlot(ctx)
	p, publicationErr := s.planPublication(ctx)
	problems := []error{replicationErr, slotErr, publicationErr}
	report := func(format string, tables []string) {
		if len(tables) > 0 {
			problems = append(problems, fmt.Errorf(format, list(tables)))
		}
	}
	if slot == nil && slotErr == nil && settings.FreeSlots < 1 {
		problems = append(problems, errors.New("the server has no free replication slot; raise max_replication_slots"))
	}
	if slot != nil && slot.Active {
		s.Logger.Warn("the replication slot is in use; "+ownSlot, "event", "connect_slot_active", "slot", s.Config.String(keySlot))
	}
	if len(p.captured) == 0 && publicationErr == nil {
		problems = append(problems, errNoTables)
	}
	problems = append(problems, debezium.WarnOfUnmatched(s.Env, func(kind string) ([]string, error) { return s.wholeNames(ctx, kind) }))
	switch {
	case p.statement == "" || settings.Super:
	case s.Config.String(keyAutocreate) == "all_tables":
		const remedy = "create the publication, or set " + keyAutocreate + "=filtered"
		problems = append(problems, errors.New("only a superuser can publish all tables; "+remedy))
	case !p.exists && !settings.CanPublish:
		problems = append(problems, errors.New("the user may not create the publication; create it, or grant CREATE on the database"))
	default:
		foreign := names(p.added, func(r relation) bool { return !r.Owned })
		report("the user must own %s to publish it; create the publication yourself", foreign)
	}
	report("the publication lacks %s; add it with ALTER PUBLICATION, or exclude it", p.missing)
	if s.wantsSnapshot() {
		unreadable := func(r relation) bool { return !r.Readable && s.events.Snapshots(r.name()) }
		report("the user may not read %s; grant SELECT on it and USAGE on its schema", names(p.captured, unreadable))
	}
	return errors.Join(problems...)
}

// wholeNames returns the names of all tables or columns, as patterns match them.
func (s *server) wholeNames(ctx context.Context, kind string) ([]string, error) {
	found, err := query[struct{ Names []string }](ctx, s.conn, "the "+kind+"s", `
		SELECT array_agg(DISTINCT concat_ws('.', n.nspname, c.relname, a.attname))
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			LEFT JOIN pg_attribute a ON $1 AND a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		WHERE c.relkind IN ('r', 'p')`, kind == "column")
	if err != nil {
		return nil, err
	}
	return found[0].Names, nil
}

func (s *server) wantsSnapshot() bool { return s.Config.String(debezium.KeySnapshotMode) == "initial" }
