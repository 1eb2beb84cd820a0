package catalog

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// Request is the body of a request that registers, looks up or checks a schema.
type Request struct {
	Definition
	// ID is the id to import the schema with. It is nil or negative otherwise.
	ID *int32 `json:"id"`
	// Version is the number that the new version must get. Zero and less mean the next one.
	Version int32 `json:"version"`
	// Normalize says to store and compare the normalized text. The config of the subject can say so too.
	Normalize bool `json:"-"`
	// Incarnation identifies the restore that the cluster comes from, or is "". New ids jump once for each.
	Incarnation string `json:"-"`
}

// CheckSize refuses a request that is too large, before anything is looked up for it.
func (q Request) CheckSize() error {
	if len(q.References) > schema.MaxImports {
		return Errorf(SchemaTooLarge, "The schema has %d references, and the limit is %d.", len(q.References), schema.MaxImports)
	}
	return nil
}

// candidate is a schema from a request, ready to be compared and stored.
type candidate struct {
	Definition
	parsed      *Parsed
	hashes      textHashes
	normalize   bool
	anyMetadata bool // neither the request nor the config has metadata
}

// checkDefaults refuses invalid defaults in a schema that is to be normalized. Like Confluent's registry, it tolerates them otherwise.
func (c *candidate) checkDefaults() error {
	if !c.normalize {
		return nil
	}
	if err := formats.CheckDefaults(c.parsed.Schema); err != nil {
		return Errorf(InvalidSchema, "The schema is invalid: %s", err)
	}
	return nil
}

// Lookup returns the newest version of a subject that has the schema of a request.
func (c *Catalog) Lookup(ctx context.Context, subject string, q Request, f Filter) (*Version, error) {
	if err := c.checkExists(subject, f); err != nil {
		return nil, err
	}
	candidate, err := c.prepare(ctx, subject, q)
	if err != nil {
		return nil, err
	}
	defer candidate.parsed.Release()

	if v, err := c.match(ctx, subject, candidate, f); err != nil || v != nil {
		return v, err
	}
	return nil, Errorf(SchemaNotFound, "Subject %q does not have this schema.", subject)
}

// Register decides on a new version of a subject. If the subject has the schema already, it returns that version and no records.
func (c *Catalog) Register(ctx context.Context, subject string, q Request) (*Version, []statelog.Record, error) {
	if err := checkSubject(subject); err != nil {
		return nil, nil, err
	}
	candidate, err := c.prepare(ctx, subject, q)
	if err != nil {
		return nil, nil, err
	}
	defer candidate.parsed.Release()

	known, err := c.match(ctx, subject, candidate, Live)
	if err != nil {
		return nil, nil, err
	}

	imported := q.ID != nil && *q.ID >= 0
	if known != nil && (!imported || *q.ID == known.Schema.ID) && (q.Version <= 0 || q.Version == known.Number) {
		return known, nil, nil
	}

	v := &Version{Subject: subject}
	if imported {
		err = c.importVersion(ctx, v, candidate, q)
	} else {
		err = c.nextVersion(ctx, v, candidate, q)
	}
	if err != nil {
		return nil, nil, err
	}
	if old, _ := c.find(subject, v.Number); old != nil && !old.Deleted {
		return old, nil, nil // an import that is repeated
	}
	records := c.floorRecords(q.Incarnation)
	if context := v.Schema.Context; context != DefaultContext && !c.contexts[context] {
		records = append(records, newRecord(contextKey(context), contextValue{tenant, context}))
	}
	return v, append(records, versionRecord(*v)), nil
}

// nextVersion gives v the next number, and the id of an equal schema or a new one.
func (c *Catalog) nextVersion(ctx context.Context, v *Version, candidate *candidate, q Request) (err error) {
	if mode := c.EffectiveMode(v.Subject); mode != ReadWrite {
		return Errorf(NotPermitted, "Subject %q is in mode %s. It accepts a schema without an id only in mode %s.", v.Subject, mode, ReadWrite)
	}
	if v.Number, err = c.nextNumber(v.Subject); err != nil {
		return err
	}
	if q.Version > 0 && q.Version != v.Number {
		return Errorf(InvalidSchema, "The request asks for version %d, but the next version of subject %q is %d.", q.Version, v.Subject, v.Number)
	}
	if err := candidate.checkDefaults(); err != nil {
		return err
	}
	if err := c.checkInheritance(v.Subject, q); err != nil {
		return err
	}
	problems, err := c.incompatibilities(ctx, v.Subject, candidate, c.subjects[v.Subject])
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return Errorf(Incompatible, "The schema is incompatible with subject %q at level %s. %s",
			v.Subject, c.EffectiveConfig(v.Subject).Level, strings.Join(problems, " "))
	}
	if _, ok := candidate.Metadata.properties()[versionProperty]; ok {
		candidate.Metadata.Properties[versionProperty] = strconv.Itoa(int(v.Number))
	}
	context, _ := Split(v.Subject)
	for _, s := range c.byGUID[candidate.digest()] {
		if s.Context == context && s.equal(candidate.Definition) {
			v.Schema = s
			return nil
		}
	}
	highest := max(c.maxIDs[context], c.floorIn(q.Incarnation).MaxID)
	if highest == math.MaxInt32 {
		return Errorf(NotPermitted, "Context %q has used the highest id. Register the schema in another context.", context)
	}
	v.Schema = newSchema(context, &schemaValue{ID: highest + 1, Definition: candidate.Definition})
	return nil
}

// importVersion gives v the id and the number of the request. It never replaces another schema.
func (c *Catalog) importVersion(ctx context.Context, v *Version, candidate *candidate, q Request) (err error) {
	if mode := c.EffectiveMode(v.Subject); mode != Import {
		return Errorf(NotPermitted, "Subject %q is in mode %s. It accepts a schema with an id only in mode %s.", v.Subject, mode, Import)
	}
	if v.Number = q.Version; v.Number <= 0 {
		if v.Number, err = c.nextNumber(v.Subject); err != nil {
			return err
		}
	}
	context, _ := Split(v.Subject)
	if v.Schema = c.schemas[schemaID{context, *q.ID}]; v.Schema == nil {
		v.Schema = newSchema(context, &schemaValue{ID: *q.ID, Definition: candidate.Definition})
	} else if same, err := c.matches(ctx, v.Schema, candidate); err != nil {
		return err
	} else if !same {
		return Errorf(NotPermitted, "Id %d belongs to another schema. Import into an empty context instead.", *q.ID)
	}
	if old, _ := c.find(v.Subject, v.Number); old != nil && old.Schema != v.Schema {
		return Errorf(NotPermitted, "Version %d of subject %q has id %d. Delete it permanently first, or import into an empty context.",
			v.Number, v.Subject, old.Schema.ID)
	}
	return nil
}

func (c *Catalog) nextNumber(subject string) (int32, error) {
	switch last := c.newest(subject, IncludeDeleted.Matches); {
	case last == nil:
		return 1, nil
	case last.Number == math.MaxInt32:
		return 0, Errorf(NotPermitted, "Subject %q has used the highest version number.", subject)
	default:
		return last.Number + 1, nil
	}
}

// checkInheritance refuses a version that would inherit rules or secrets in Confluent's registry. Without them, clients would
// stop encrypting fields, and nobody would notice.
func (c *Catalog) checkInheritance(subject string, q Request) error {
	config := c.EffectiveConfig(subject)
	if hasRules(config.DefaultRuleSet) || hasRules(config.OverrideRuleSet) {
		return Errorf(InvalidRuleSet, "The config of subject %q has data contract rules, which this registry cannot add to a new version. "+
			"To go on without them, set defaultRuleSet and overrideRuleSet to {}.", subject)
	}
	previous := c.newest(subject, Live.Matches)
	if previous == nil {
		return nil
	}
	if previous.Schema.RuleSet != nil && isAbsent(q.RuleSet) {
		return Errorf(InvalidRuleSet, "Version %d of subject %q has data contract rules, which this registry cannot pass on. "+
			`To go on without them, send "ruleSet": {}.`, previous.Number, subject)
	}
	if q.Metadata == nil {
		return previous.Schema.Metadata.check("The previous version's metadata")
	}
	return nil
}

// prepare checks and parses the schema of a request, and completes it from the previous version and the config.
// The caller must release its parsed schema.
func (c *Catalog) prepare(ctx context.Context, subject string, q Request) (*candidate, error) {
	if hasRules(q.RuleSet) {
		return nil, refuseRules("ruleSet")
	}
	if err := q.Metadata.check("metadata"); err != nil {
		return nil, err
	}
	context, _ := Split(subject)
	config := c.EffectiveConfig(subject)
	d := Definition{Type: cmp.Or(q.Type, schema.Avro), Text: q.Text, References: slices.Clone(q.References), Metadata: q.Metadata}
	importing := c.EffectiveMode(subject) == Import
	if previous := c.newest(subject, Live.Matches); previous != nil && !importing {
		if strings.TrimSpace(d.Text) == "" && d.Metadata != nil {
			d.Type, d.Text, d.References = previous.Schema.Type, previous.Schema.Text, slices.Clone(previous.Schema.References)
		}
		d.Metadata = cmp.Or(d.Metadata, previous.Schema.Metadata)
	}
	if strings.TrimSpace(d.Text) == "" {
		return nil, Errorf(InvalidSchema, `The request has no schema. Send its text as a string in the field "schema".`)
	}
	if importing {
		config = Config{}
	}
	d.Metadata = mergeMetadata(config.DefaultMetadata, d.Metadata, config.OverrideMetadata)
	if err := c.resolveReferences(context, d.References, importing); err != nil {
		return nil, err
	}
	parsed, err := c.Parse(ctx, context, d)
	if err != nil {
		return nil, err
	}

	prepared := &candidate{
		Definition:  d,
		parsed:      parsed,
		hashes:      hashTexts(parsed),
		normalize:   q.Normalize || config.Normalize != nil && *config.Normalize,
		anyMetadata: q.Metadata == nil && config.DefaultMetadata == nil && config.OverrideMetadata == nil,
	}
	if !prepared.normalize {
		prepared.Text = parsed.Canonical()
		return prepared, nil
	}

	prepared.Text = parsed.Normalized()
	if err := c.normalizeReferences(ctx, context, prepared); err != nil {
		parsed.Release()
		return nil, err
	}

	return prepared, nil
}

// resolveReferences checks that references exist, and replaces Latest with a number. An import may reference deleted versions.
func (c *Catalog) resolveReferences(context string, references []Reference, importing bool) error {
	filter := Live
	if importing {
		filter = IncludeDeleted
	}
	for i, r := range references {
		if r.Name == "" || r.Subject == "" {
			return Errorf(InvalidSchema, "references[%d] needs a name, a subject and a version.", i)
		}
		v, err := c.Version(Qualify(context, r.Subject), r.Version, filter)
		if err != nil {
			return missingReference(r)
		}
		references[i].Version = v.Number
	}
	return nil
}
