package mysql

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/connector/binlog"
)

// group follows the events of a transaction, or of a statement outside of one.
type group struct {
	binlog.Begin
	// open is set from the first event until before the last.
	open bool
	// start is the position of the first event, and begin that of BEGIN.
	start, begin int64
	// index is the number of the current event, counted from BEGIN as Debezium does.
	index  int64
	thread any
	// stamp is a time that replicas keep: of the commit on MySQL, and of the first statement on MariaDB.
	stamp int64
}

// step takes the next event. It returns the statement in it, unless that only begins or commits a transaction.
func (g *group) step(e binlog.Event) (statement binlog.Statement, err error) {
	if e.Type != binlog.AnnotateRows { // Debezium does not ask for them
		g.index++
	}
	if g.stamp == 0 && (e.Type == binlog.TableMap || e.Type == binlog.Query) {
		g.stamp = e.Seconds
	}

	switch e.Type {
	case binlog.FormatDescription, binlog.XID, binlog.XAPrepare:
		g.open = false
	case binlog.MySQLGTID, binlog.AnonymousGTID, binlog.TaggedGTID, binlog.MariaDBGTID:
		*g = group{open: true, start: e.Start, begin: e.Start}
		g.Begin, err = e.Begin()
		g.stamp = g.Micros
	case binlog.LoadQuery:
		statement, err = e.Statement()
	case binlog.Query:
		statement, err = e.Statement()
		switch text := string(statement.SQL[:min(len(statement.SQL), len("XA START "))]); text {
		case "BEGIN", "XA START ":
			g.Explicit = true
			g.XA = text != "BEGIN"
			g.begin = e.Start
			g.index = 0
			g.thread = statement.Thread
			statement = binlog.Statement{}
		case "COMMIT":
			g.open, statement = false, binlog.Statement{}
		default:
			g.open = g.open && g.Explicit && text != "ROLLBACK"
		}
	}
	return statement, err
}

// addTo keeps a set of all transactions up to the last event that step has taken. A nil set is unknown until a file begins.
func (g *group) addTo(set *binlog.GTIDSet, e binlog.Event) error {
	switch {
	case e.Type == binlog.PreviousGTIDs, e.Type == binlog.GTIDList:
		earlier, err := e.EarlierGTIDs()
		if *set == nil {
			*set = binlog.GTIDSet{}
		}
		set.Merge(earlier)
		return err
	case !g.open && g.GTID.Source != "" && *set != nil:
		set.Add(g.GTID)
	}
	return nil
}

// id returns the transaction's id in Debezium's metadata.
func (g *group) id(file string) string {
	if g.GTID.Source == "" {
		return fmt.Sprintf("file=%s,pos=%d", file, g.begin)
	}
	return g.GTID.String()
}

// time returns when an event of the group has happened.
func (g *group) time(e binlog.Event) time.Time {
	if g.Micros != 0 {
		return time.UnixMicro(g.Micros)
	}
	return time.Unix(e.Seconds, 0)
}
