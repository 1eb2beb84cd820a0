package jdbc

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
)

// mode is what replaces modeAuto for a record.
type mode struct{ insert, key string }

// optionsFor returns the options for a change, without modeAuto. The changes of a table are applied by their keys, and other
// records are appended. If that would make the table differ from its source, only a setting can decide. So most errors are no
// bad records, which errors.tolerance=all would all skip.
func (t *sinkTask) optionsFor(ctx context.Context, c change) (*sinkOptions, error) {
	m, err := t.modeOf(ctx, c)
	if err != nil {
		return nil, err
	}

	switch {
	case c.operation == opDelete && t.deletes == undecided:
		err = t.checkDelete(c, m)
	case c.operation == opTruncate && t.truncates == undecided:
		err = t.checkTruncation(ctx, c)
	case c.event != nil && c.event.Get("op") == "u" && m.key == keyFromNothing && !t.appends():
		err = fmt.Errorf("an update in topic %s has no key, so the sink cannot find its row in table %s; give the source table "+
			"a primary key, or append each change with insert.mode=insert", c.record.Topic, c.table)
	}
	if err != nil {
		return nil, err
	}

	return t.variant(m), nil
}

func (t *sinkTask) variant(m mode) *sinkOptions {
	if t.variants[m] == nil {
		variant := *t.sinkOptions
		variant.insertMode = m.insert
		variant.keyMode = m.key
		t.variants[m] = &variant
	}

	return t.variants[m]
}

// appends reports whether the user has asked for a new row for each record.
func (o *sinkOptions) appends() bool {
	return o.insertMode == opInsert || o.keyMode == keyFromNothing || o.keyMode == keyFromPosition && o.insertMode == modeAuto
}

func (t *sinkTask) modeOf(ctx context.Context, c change) (m mode, err error) {
	m = mode{insert: t.insertMode, key: t.keyMode}
	if m.insert == modeAuto {
		if m.insert, err = t.chooseInsertMode(ctx, c); err != nil {
			return m, err
		}
	}

	m = t.withKey(m.insert)

	// The user has not asked for this key, so the record is not to blame.
	isUsable := hasStructKey(c.record) || c.record.KeySchema != nil && len(t.keyFields) == 1
	if t.keyMode == modeAuto && m.key == keyFromKey && c.record.Key != nil && !isUsable {
		return m, fmt.Errorf("the records of topic %s replace each other by their keys, which name no columns; set %s to the "+
			"key's column and use a key.converter with schemas, or append each record with insert.mode=insert",
			c.record.Topic, t.names.keyFields)
	}

	return m, nil
}

// withKey returns an insert mode with the source of the key that goes with it.
func (o *sinkOptions) withKey(insert string) mode {
	switch {
	case o.keyMode != modeAuto:
		return mode{insert: insert, key: o.keyMode}
	case insert == opInsert && o.deletes != enabled:
		return mode{insert: insert, key: keyFromNothing}
	}

	return mode{insert: insert, key: keyFromKey}
}

// chooseInsertMode returns opUpsert if a record replaces the earlier ones with its key, and otherwise opInsert.
func (t *sinkTask) chooseInsertMode(ctx context.Context, c change) (string, error) {
	r := c.record
	switch {
	case t.appends(), t.keyMode == modeAuto && r.Key == nil:
		return opInsert, nil
	case t.deletes == enabled, c.event != nil, hasCapturedKey(r):
		return opUpsert, nil
	}

	policy, known := t.policies[r.Origin.Topic]
	if !known {
		topic, err := t.env.Topic(ctx, r.Origin.Topic)
		if err != nil {
			return "", err
		}

		policy = topic.CleanupPolicy
		t.policies[r.Origin.Topic] = policy
	}

	switch {
	case strings.Contains(policy, "compact"):
		return opUpsert, nil
	case policy == "" && t.keyMode == modeAuto && hasStructKey(r):
		return "", fmt.Errorf("the sink may not read the settings of topic %s, so it cannot tell whether records replace each "+
			"other by their keys; set insert.mode to upsert or insert, or grant DescribeConfigs on the topic", r.Origin.Topic)
	}

	return opInsert, nil
}

func hasStructKey(r *connect.Record) bool {
	return r.KeySchema != nil && r.KeySchema.Type == connect.TypeStruct
}

// hasCapturedKey recognizes the key of a change event, which stays when a transform extracts the row. Its name is the table's
// topic and ".Key".
func hasCapturedKey(r *connect.Record) bool {
	if !hasStructKey(r) || !strings.HasSuffix(r.KeySchema.Name, ".Key") {
		return false
	}

	return r.ValueSchema == nil || r.ValueSchema.Name == strings.TrimSuffix(r.KeySchema.Name, "Key")+"Value" || r.Value == nil
}

// checkDelete returns an error unless a delete identifies its row in a table that is meant to follow the topic.
func (t *sinkTask) checkDelete(c change, m mode) error {
	keyHasColumns := m.key == keyFromValue && hasStructKey(c.record) && len(t.keyFields) > 0
	if !t.appends() && (m.key == keyFromKey || m.key == keyFromHeaders || keyHasColumns) {
		return nil
	}

	remedy := fmt.Sprintf("to delete rows, give the records keys and set %s=record_key and delete.enabled=true", t.names.keyMode)
	if !t.readsEvents {
		return badRecordf("it is a tombstone; %s, or drop tombstones with the transform Filter", remedy)
	}

	return fmt.Errorf("topic %s has a delete, and the sink does not know which row of table %s it may remove; %s, "+
		"or keep all rows with delete.enabled=false", c.record.Topic, c.table, remedy)
}

// checkTruncation returns an error unless emptying the table removes just the rows that the source has removed.
func (t *sinkTask) checkTruncation(ctx context.Context, c change) error {
	topic, err := t.env.Topic(ctx, c.record.Origin.Topic)
	if err != nil {
		return err
	}

	var reason string
	switch {
	case t.appends():
		reason = "the sink appends to it"
	case len(topic.Ends) > 1:
		reason = "the topic has several partitions, so the sink cannot tell earlier rows from later ones"
	case !t.hasOneSource(c):
		reason = "it may have the rows of other tables too"
	default:
		return nil
	}

	return fmt.Errorf("topic %s has a truncation, but emptying table %s may be wrong, because %s; "+
		"set truncate.enabled to true to empty it all the same, or to false to keep its rows", c.record.Origin.Topic, c.table, reason)
}

// hasOneSource reports whether the sink's table gets its rows only from the source table of an event.
func (t *sinkTask) hasOneSource(c change) bool {
	source, _ := c.event.Get("source").(*connect.Struct)
	if source == nil {
		return false
	}

	// A topic may be named after another table if a router merges several, and a topic's name cannot have all characters.
	table, _ := source.Get("table").(string)
	isNamedAfter := func(name string) bool { return strings.HasSuffix(simplified("_"+name), simplified("_"+table)) }

	topics := t.env.Config.List("topics")
	return isNamedAfter(c.record.Origin.Topic) && (len(topics) == 1 || isNamedAfter(c.table))
}

// simplified returns a name in lower case, with underscores for all characters except letters and digits.
func simplified(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(name))
}
