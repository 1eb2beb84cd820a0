package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

func (s *server) readSettings(ctx context.Context) (err error) {
	s.settings, err = queryMap(ctx, s.db, "the server's settings", `SHOW GLOBAL VARIABLES WHERE variable_name IN ('version', 'server_id',
		'log_bin', 'binlog_format', 'binlog_row_image', 'binlog_row_metadata', 'binlog_row_value_options', 'gtid_mode', 'gtid_slave_pos',
		'log_slave_updates', 'log_replica_updates', 'wsrep_on', 'innodb_native_foreign_keys', 'lower_case_table_names')`)
	if err != nil {
		return err
	}

	s.mariaDB = strings.Contains(s.settings["version"], "MariaDB")
	return checkSettings(s.settings, s.Config.String(keyServerID))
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
		{"binlog_format", "ROW"}, {"binlog_row_image", "FULL"}, {"binlog_row_metadata", "FULL"}, {"binlog_row_value_options", ""},
	} {
		if value, exists := settings[setting[0]]; exists && value != setting[1] {
			problems = append(problems, fmt.Errorf("the server has %[1]s=%[2]s; run SET GLOBAL %[1]s = '%[3]s', "+
				"and add the setting to its configuration file", setting[0], value, setting[1]))
		}
	}
	return errors.Join(problems...)
}

// hasGTIDs reports whether each new transaction gets one.
func (s *server) hasGTIDs() bool { return s.mariaDB || s.settings["gtid_mode"] == "ON" }

// logsReplication reports whether the log has the changes that come from other servers.
func (s *server) logsReplication() bool {
	return s.settings["log_slave_updates"] != "OFF" && s.settings["log_replica_updates"] != "OFF"
}

// checkCoverage refuses a server that leaves changes to captured tables out of its log.
func (s *server) checkCoverage(ctx context.Context) error {
	if err := s.checkLogFilters(ctx); err != nil {
		return err
	}
	return s.checkReplication(ctx)
}

func (s *server) checkLogFilters(ctx context.Context) error {
	const onlyColumn, ignoredColumn = 2, 3
	status, err := s.logStatus(ctx, s.db)
	if err != nil || status == nil || status[onlyColumn]+status[ignoredColumn] == "" {
		return err
	}

	// The server looks at the second list only if the first is empty.
	setting, list, logged := "binlog_do_db", status[onlyColumn], true
	if list == "" {
		setting, list, logged = "binlog_ignore_db", status[ignoredColumn], false
	}

	tables, err := s.listTables(ctx, s.captures)
	for _, name := range tables {
		if slices.Contains(strings.Split(list, ","), name.Schema) != logged {
			return fmt.Errorf("the server has %s=%s, so its log lacks the changes to %s; remove the setting from its configuration "+
				"file and restart it, or exclude the database", setting, list, name)
		}
	}

	if err != nil {
		return err
	}

	// Nothing shows such a statement later, so the operator has to decide in advance.
	loss := connect.Loss{
		Position: setting + "=" + list,
		Cause: "the server's log lacks other databases, and statements such as TRUNCATE from sessions that " +
			"use one of them or none",
		Remedy: "remove " + setting + " from its configuration file, and restart it",
	}
	s.warnInexact(loss.Error())
	if s.DryRun {
		return nil
	}
	return s.events.Lose(loss)
}

// checkReplication refuses a replica that does not log what it receives. A server can become one at any time.
func (s *server) checkReplication(ctx context.Context) error {
	if s.logsReplication() {
		return nil
	}

	replicates, err := s.replicates(ctx)
	if err != nil || !replicates {
		return err
	}

	setting := "log_replica_updates"
	if s.mariaDB {
		setting = "log_slave_updates"
	}
	return fmt.Errorf("the server is a replica with %[1]s=OFF, so its log lacks the changes from other servers; "+
		"connect to the primary, or add %[1]s to the server's configuration file and restart it", setting)
}

func (s *server) replicates(ctx context.Context) (bool, error) {
	const what = "the state of replication"
	if s.mariaDB { // SHOW SLAVE STATUS would need another right
		rows, err := query(ctx, s.db, what, `SELECT variable_value > 0 OR @@gtid_slave_pos <> ? FROM information_schema.global_status
			WHERE variable_name = 'SLAVES_RUNNING'`, s.settings["gtid_slave_pos"])
		return len(rows) > 0 && rows[0][0] == "1" || s.settings["wsrep_on"] == "ON", err
	}

	rows, err := query(ctx, s.db, what, "SHOW REPLICA STATUS")
	if errorNumber(err) == errSyntax { // before 8.0.22
		rows, err = query(ctx, s.db, what, "SHOW SLAVE STATUS")
	}
	const applierRuns = 11
	return slices.ContainsFunc(rows, func(row []string) bool { return row[applierRuns] == "Yes" }), err
}

// warnInexact reports a setting once. The next task finds it again, unless it has been corrected.
func (s *server) warnInexact(reason string) {
	if !s.warned[reason] {
		s.warned[reason] = true
		s.Warn("the topics may differ from the tables", "event", "connect_log_inexact", "reason", reason)
	}
}
