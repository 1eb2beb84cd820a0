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
	Database, Plugin       string
	Lost, Active, Failover bool
	// TwoPhase is set if the server would send transactions when they are prepared.
	TwoPhase bool
	// The server keeps the log from Restart, and sends the transactions that commit from Confirmed.
	Restart, Confirmed pglogrepl.LSN
}

// readSlot returns nil if the connector's slot does not exist.
func (s *server) readSlot(ctx context.Context) (*slot, error) {
	name := s.Config.String(keySlot)
	found, err := query[slot](ctx, s.conn, "the replication slot", `
		SELECT coalesce(database, ''), coalesce(plugin, ''),
			coalesce(wal_status = 'lost', false) OR to_jsonb(s)->>'invalidation_reason' IS NOT NULL,
			active, coalesce((to_jsonb(s)->>'failover')::bool, false), coalesce((to_jsonb(s)->>'two_phase')::bool, false),
			coalesce(restart_lsn, '0/0')::text, coalesce(confirmed_flush_lsn, '0/0')::text
		FROM pg_replication_slots s WHERE slot_name = $1`, name)
	switch {
	case len(found) == 0:
		return nil, err
	case found[0].Database != s.name || found[0].Plugin != "pgoutput":
		return nil, fmt.Errorf("the slot %s is not a slot of the database %q with the plugin pgoutput; set another %s", name, s.name, keySlot)
	case found[0].TwoPhase:
		return nil, fmt.Errorf("the slot %s has two_phase, so it sends transactions before their commit; set another %s", name,
			keySlot)
	case found[0].Lost:
		return nil, s.errGap("has lost its part of the log")
	}
	return &found[0], nil
}

const ownSlot = "the server ends a lost reader's session after wal_sender_timeout; " +
	"if another connector uses the slot, set another " + keySlot

const slotIsAhead = "is ahead of the connector's offset: it was recreated, or another client has used it"

func (s *server) errGap(reason string) error {
	return &gapError{"the replication slot " + s.Config.String(keySlot) + " " + reason}
}

func (s *server) errNoPublication() error {
	return s.errGap("has changes from a time without the publication " + quote(s.Config.String(keyPublication)))
}

// settings are what logical decoding needs from the server and the user.
type settings struct {
	Version           int
	WALLevel          string
	FreeSlots         int
	Super, CanPublish bool
	// Standbys are those that must have a change before a failover slot sends it.
	Standbys string
}

func (s *server) readSettings(ctx context.Context) (settings, error) {
	found, err := query[settings](ctx, s.conn, "the server's settings", `
		SELECT current_setting('server_version_num')::int, current_setting('wal_level'),
			current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots),
			current_setting('is_superuser')::bool, has_database_privilege(current_database(), 'CREATE'),
			coalesce(current_setting('synchronized_standby_slots', true), '')`)
	switch {
	case err != nil:
		return settings{}, err
	case found[0].Version < 13_00_00:
		err = errors.New("the server is older than PostgreSQL 13; upgrade it, or run Debezium in Java's worker")
	case found[0].WALLevel != "logical":
		err = fmt.Errorf("the server has wal_level=%s; run ALTER SYSTEM SET wal_level = logical, and restart it", found[0].WALLevel)
	}

	switch {
	case !s.Config.Bool(keyFailover):
	case !s.wantsFailover():
		s.warnOnce(keyFailover+" has no effect before PostgreSQL 17", "event", "connect_failover_unsafe", "slot", s.Config.String(keySlot))
	case found[0].Standbys == "":
		s.warnOnce("without synchronized_standby_slots, a failover to a standby that lags stops the task",
			"event", "connect_failover_unsafe",
			"slot", s.Config.String(keySlot))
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
	if isGap(slotErr) && s.snapshotMode() == "when_needed" { // the task replaces the slot
		slotErr = nil
	}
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
	if slot != nil {
		problems = append(problems, s.refuseForeignSlot(ctx))
	}
	if slot != nil && slot.Active {
		s.Logger.Warn("the replication slot is in use; "+ownSlot, "event", "connect_slot_active", "slot", s.Config.String(keySlot))
	}
	if len(p.captured) == 0 && publicationErr == nil && s.events.ExpectsTables() {
		problems = append(problems, errNoTables)
	}
	problems = append(problems, s.events.WarnOfUnmatched(func(kind string) ([]string, error) { return s.wholeNames(ctx, kind) }))
	switch {
	case p.statement == "" || settings.Super:
	case s.Config.String(keyAutocreate) == "all_tables":
		const remedy = "create the publication, or remove " + keyAutocreate
		problems = append(problems, errors.New("only a superuser can publish all tables; "+remedy))
	case !p.exists && !settings.CanPublish:
		problems = append(problems, errors.New("the user may not create the publication; create it, or grant CREATE on the database"))
	default:
		foreign := names(p.added, func(r relation) bool { return !r.Owned })
		report("the user must own %s to publish it; create the publication yourself", foreign)
	}
	if publicationErr == nil {
		problems = append(problems, s.refuseOmissions(p.omissions(p.added)), p.refuseLeaks(ctx), s.checkColumns(ctx, p))
	}
	if s.wantsSnapshot() {
		unreadable := func(r relation) bool { return !r.Readable && s.events.Snapshots(r.name()) }
		report("the user may not read %s; grant SELECT on it and USAGE on its schema", names(p.captured, unreadable))
	}
	return errors.Join(problems...)
}

// checkColumns refuses, before the first event, the tables at which a task would stop because of their columns.
func (s *server) checkColumns(ctx context.Context, p publication) error {
	var generated []uint32
	err := s.conn.QueryRow(ctx, `
		SELECT array_agg(DISTINCT attrelid) FROM pg_attribute
		WHERE NOT attisdropped AND (attgenerated = 'v' OR attgenerated = 's' AND NOT $1)`, p.sendsStored()).Scan(&generated)
	if err != nil {
		return wrap("read the generated columns", err)
	}

	for _, r := range p.captured {
		if !s.events.HidesColumns() && !slices.Contains(generated, r.OID) {
			continue
		}

		attributes, err := readAttributes(ctx, s.conn, r.OID)
		if err != nil {
			return err
		}
		if err := s.checkAttributes(ctx, p, r, attributes); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) checkAttributes(ctx context.Context, p publication, r relation, attributes []attribute) error {
	for _, a := range attributes {
		if a.Virtual || a.Generated && !p.sendsStored() {
			if err := s.refuseUnloggedColumn(r.name(), a.Name); err != nil {
				return err
			}
		}
	}

	if !slices.ContainsFunc(attributes, func(a attribute) bool { return s.events.Hides(r.name(), a.Name) }) {
		return nil
	}

	_, err := s.newTable(ctx, r.OID, r.name(), attributes, eventKey(attributes))
	return err
}

// refuseUnloggedColumn is for a generated column that the log lacks, so that only snapshots would have it.
func (s *server) refuseUnloggedColumn(table debezium.TableName, column string) error {
	if !s.events.CapturesColumn(table, column) {
		return nil
	}

	name := table.String() + "." + column
	if !s.events.ToleratesUnlogged() {
		return fmt.Errorf("the log lacks the generated column %s, so changes would lose its value; add it to column.exclude.list",
			name)
	}

	s.warnOnce("the log lacks a generated column, so only snapshots have it; add it to column.exclude.list",
		"event", "connect_column_unlogged", "column", name)
	s.events.KeepsDiffering(table, "the log lacks its generated column "+column+", which belongs in column.exclude.list")
	return nil
}

// wholeNames returns the names of all tables or columns, as patterns match them.
func (s *server) wholeNames(ctx context.Context, kind string) ([]string, error) {
	found, err := query[struct{ Names []string }](ctx, s.conn, "the "+kind+"s", `
		SELECT array_agg(DISTINCT concat_ws('.', n.nspname, c.relname, a.attname))
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			LEFT JOIN pg_attribute a ON $1 AND a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		WHERE c.relkind IN ('r', 'p')`, kind == debezium.ColumnNames)
	if err != nil {
		return nil, err
	}
	return found[0].Names, nil
}

func (s *server) snapshotMode() string { return s.Config.String(debezium.KeySnapshotMode) }

func (s *server) wantsSnapshot() bool {
	return slices.Contains([]string{"initial", "when_needed", "always", "initial_only"}, s.snapshotMode())
}

func (s *server) wantsFailover() bool { return s.Config.Bool(keyFailover) && s.version >= 17_00_00 }
