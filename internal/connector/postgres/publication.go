package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// publication is the connector's publication, as it is or as the connector would make it.
type publication struct {
	*coverage
	exists, viaRoot bool
	// statement creates or updates it, if that is necessary, and added lists the tables that it would newly publish.
	statement string
	added     []relation
	// optional are the tables to add for the future: a partitioned table for its next partitions, and a partition for the time
	// after it is detached.
	optional []relation
	// captured are the tables that pass the filters, and that are published or will be.
	captured []relation
}

// isFiltered reports whether the connector keeps the publication's list of tables up to date. Unless the user asks for it, it
// does not add to someone else's list, which may leave tables out on purpose.
func (c *coverage) isFiltered() bool {
	mode := c.Config.String(keyAutocreate)
	isOurs := c.publication.OID == 0 || slices.Contains(commentLines(c.publication.Comment), managedNote)
	return !c.publication.All && (mode == "filtered" || mode == "" && isOurs)
}

// planPublication changes nothing. It refuses to publish a table whose updates and deletes PostgreSQL would then refuse.
func (s *server) planPublication(ctx context.Context) (p publication, err error) {
	every, err := readRelations(ctx, s.conn)
	if err != nil {
		return p, err
	}
	c, err := s.readCoverage(ctx)
	if err != nil {
		return p, err
	}
	p = publication{coverage: c, exists: c.publication.OID != 0, viaRoot: c.publication.ViaRoot}

	all := namedInLog(every, p.viaRoot)
	var unpublished []relation
	for _, r := range all {
		if m := c.byOID[r.OID]; m != nil && s.events.Captures(r.name()) {
			if len(c.routes(m)) > 0 || !p.exists || c.isFiltered() {
				p.captured = append(p.captured, r)
			}
			if len(c.routes(m)) == 0 {
				unpublished = append(unpublished, r)
			}
		}
	}

	name, mode := s.Config.String(keyPublication), s.Config.String(keyAutocreate)
	create, with := "CREATE PUBLICATION "+quote(name), fmt.Sprintf(" WITH (publish_via_partition_root = %t)", p.viaRoot)
	if s.version >= 18_00_00 {
		with = strings.TrimSuffix(with, ")") + ", publish_generated_columns = stored)"
	}

	if c.isFiltered() && !p.viaRoot {
		p.optional = slices.DeleteFunc(every, func(r relation) bool { return !p.isWorthAdding(r) })
	}

	switch filtered := c.isFiltered(); {
	case filtered && len(p.captured) == 0 && len(p.optional) == 0 && !p.exists && s.events.ExpectsTables():
		return p, errors.Join(errNoTables, s.refuseOmissions(c.omissions(nil)))
	case filtered && !p.exists && len(unpublished) > 0:
		p.statement, p.added = create+" FOR TABLE "+quoteAll(unpublished)+with, unpublished
	case filtered && len(unpublished) > 0:
		// Debezium also removes the other tables. A connector that shares the publication would then silently lose their changes.
		p.statement, p.added = p.add(unpublished), unpublished
	case p.exists:
	case mode == "all_tables":
		p.statement, p.added = create+" FOR ALL TABLES"+with, all
	case mode == "no_tables" || filtered:
		p.statement = create + with
	default:
		return p, fmt.Errorf("the publication %q does not exist; create it, or change %s", name, keyAutocreate)
	}
	return p, p.refuseUnwritable()
}

func (p *publication) isWorthAdding(r relation) bool {
	m := p.byOID[r.OID]
	if m == nil || !p.events.Captures(r.name()) || !r.Owned || !r.Identified || p.hidesIdentity(r) {
		return false
	}

	// A new partition inherits a primary key, but not REPLICA IDENTITY FULL.
	if r.Partitioned {
		return r.HasPrimaryKey && len(p.routes(m)) == 0
	}
	return r.Partition && m.Entry == 0 && m.SchemaEntry == 0 && len(p.routes(m)) > 0
}

// hidesIdentity reports whether a table's replica identity has a generated column that the publication would not send.
// PostgreSQL 18 then refuses updates and deletes.
func (p *publication) hidesIdentity(r relation) bool {
	return p.version >= 18_00_00 && (r.VirtualIdentity || r.StoredIdentity && !p.sendsStored())
}

// sendsStored reports whether the log has the stored generated columns.
func (p *publication) sendsStored() bool {
	return p.version >= 18_00_00 && (!p.exists || p.publication.Generated)
}

func (p *publication) refuseUnwritable() (err error) {
	const refusal = "publishing %s would make PostgreSQL refuse your application's UPDATE and DELETE there, %s, " +
		"or exclude the table, unless the publication is for all tables"

	if keyless := names(p.added, func(r relation) bool { return !r.Identified }); len(keyless) > 0 {
		err = fmt.Errorf(refusal, list(keyless), "for lack of a key that is not DEFERRABLE; add such a primary key, "+
			"run ALTER TABLE with REPLICA IDENTITY FULL")
	}
	if hidden := names(p.added, p.hidesIdentity); len(hidden) > 0 {
		err = errors.Join(err, fmt.Errorf(refusal, list(hidden), "because its replica identity has a generated column that is "+
			"not published; use a replica identity without it, "+
			"give the publication publish_generated_columns = stored if it is stored"))
	}
	return err
}

func (p *publication) add(tables []relation) string {
	return "ALTER PUBLICATION " + quote(p.Config.String(keyPublication)) + " ADD TABLE " + quoteAll(tables)
}

// publish carries a plan out.
func (s *server) publish(ctx context.Context, p publication) error {
	action := "set up the publication " + quote(s.Config.String(keyPublication))
	if statement := p.statement; statement != "" {
		if !p.exists && p.isFiltered() { // in the same transaction
			statement += "; " + commentOn(s.Config.String(keyPublication), []string{managedNote})
		}
		if err := s.conn.PgConn().Exec(ctx, statement).Close(); err != nil {
			return wrap(action, err)
		}
	}
	if len(p.optional) == 0 {
		return nil
	}

	_, err := s.conn.Exec(ctx, p.add(p.optional))
	if err = wrap(action, err); err == nil || connect.IsRetriable(err) || isLockTimeout(err) {
		return err
	}

	s.warnOnce("partitioned tables or their partitions could not be added to the publication", "event", "connect_partitions_unpublished",
		"error", err.Error())
	return nil
}

func quoteAll(tables []relation) string {
	var quoted []string
	for _, r := range tables {
		quoted = append(quoted, r.quoted())
	}
	return strings.Join(quoted, ", ")
}
