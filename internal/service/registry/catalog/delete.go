package catalog

import (
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
)

// Deletion says how to delete.
type Deletion int

// The kinds of deletion.
const (
	// Soft hides versions. Their schemas can still be found by id, so their records stay readable. The subject keeps its
	// config and its mode.
	Soft Deletion = iota
	// Permanent removes versions that were soft-deleted before.
	Permanent
)

// DeleteVersion decides on the deletion of a version, and returns its number.
func (c *Catalog) DeleteVersion(subject string, number int32, how Deletion) (int32, []statelog.Record, error) {
	v, err := c.Version(subject, number, IncludeDeleted)
	switch {
	case err != nil:
		return 0, nil, err
	case how == Soft && v.Deleted:
		return 0, nil, Errorf(VersionSoftDeleted, "Version %d of subject %q is soft-deleted already. Add permanent=true to remove it.",
			v.Number, subject)
	case how == Permanent && !v.Deleted:
		return 0, nil, Errorf(VersionNotSoftDeleted, "Version %d of subject %q must be soft-deleted before it can be deleted permanently.",
			v.Number, subject)
	}
	if err := c.checkDeletable([]*Version{v}, how); err != nil {
		return 0, nil, err
	}
	if how == Permanent {
		return v.Number, c.removalRecords([]*Version{v}), nil
	}
	deleted := *v
	deleted.Deleted = true
	return v.Number, []statelog.Record{versionRecord(deleted)}, nil
}

// DeleteSubject decides on the deletion of all versions of a subject, and returns their numbers.
func (c *Catalog) DeleteSubject(subject string, how Deletion) ([]int32, []statelog.Record, error) {
	all, err := c.Versions(subject, IncludeDeleted)
	if err != nil {
		return nil, nil, err
	}
	versions := Live.Select(all)
	switch {
	case how == Soft && len(versions) == 0:
		return nil, nil, Errorf(SubjectSoftDeleted, "Subject %q is soft-deleted already. Add permanent=true to remove it.", subject)
	case how == Permanent && len(versions) > 0:
		return nil, nil, Errorf(SubjectNotSoftDeleted, "Subject %q must be soft-deleted before it can be deleted permanently.", subject)
	case how == Permanent:
		versions = all
	}
	if err := c.checkDeletable(versions, how); err != nil {
		return nil, nil, err
	}
	var numbers []int32
	for _, v := range versions {
		numbers = append(numbers, v.Number)
	}
	if how == Permanent {
		return numbers, c.removalRecords(versions), nil
	}
	// Compaction replaces an earlier record of this kind, so this one has to cover its versions too.
	deletion := newRecord(subjectKey(keyDeleteSubject, subject), deleteSubjectValue{subject, all[len(all)-1].Number})
	return numbers, []statelog.Record{deletion}, nil
}

// DeleteContext decides on the deletion of a context without subjects.
func (c *Catalog) DeleteContext(scope string) ([]statelog.Record, error) {
	context, _ := Split(scope)
	if context == DefaultContext || len(c.subjectsIn(scope)) > 0 {
		return nil, Errorf(ContextNotEmpty, "Context %q is the default context or has subjects. Only an empty context can be deleted.", context)
	}
	if !c.contexts[context] {
		return nil, nil
	}
	return append(c.settingTombstones(scope), tombstone(contextKey(context))), nil
}

// checkDeletable refuses versions of a subject that is read-only, and versions that others need. A soft-deleted schema still
// needs its references to decode records.
func (c *Catalog) checkDeletable(versions []*Version, how Deletion) error {
	if err := c.checkWritable(versions[0].Subject); err != nil {
		return err
	}
	for _, v := range versions {
		for _, referrer := range c.referrers[versionID{v.Subject, v.Number}] {
			if (how == Permanent || !referrer.Deleted) && !slices.Contains(versions, referrer) {
				return Errorf(ReferenceExists, "The schema with id %d references version %d of subject %q. Delete that schema first.",
					referrer.Schema.ID, v.Number, v.Subject)
			}
		}
	}
	return nil
}

// removalRecords returns the records that remove versions of one subject. Its config and its mode go with its last version.
func (c *Catalog) removalRecords(versions []*Version) []statelog.Record {
	records := []statelog.Record{c.maxIDRecord(versions[0].Schema.Context)}
	for _, v := range versions {
		records = append(records, tombstone(schemaKey(v.Subject, v.Number)))
	}

	if subject := versions[0].Subject; len(versions) == len(c.subjects[subject]) {
		records = append(records, c.settingTombstones(subject)...)
	}

	return records
}

// settingTombstones returns the records that delete the config and the mode of a scope.
func (c *Catalog) settingTombstones(scope string) (records []statelog.Record) {
	if _, ok := c.configs[scope]; ok {
		records = append(records, tombstone(subjectKey(keyConfig, scope)))
	}
	if _, ok := c.modes[scope]; ok {
		records = append(records, tombstone(subjectKey(keyMode, scope)))
	}
	return records
}
