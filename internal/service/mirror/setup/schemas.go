package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

const (
	// No request lists the subjects' settings. Each call looks at those of subjectsAtOnce, and the clock says whose turn it is.
	subjectsAtOnce = 100
	turn           = 30 * time.Second

	// schemasTopic is where Klamm's and Confluent's registries keep their schemas by default.
	schemasTopic = "_schemas"

	modeImport = "IMPORT"
	// cleanupTimeout limits the request that ends the mode IMPORT, which is sent even if the caller has given up.
	cleanupTimeout = 10 * time.Second

	tryRegistry = "check the registry's URL, and that the mirror may read and write all subjects"
)

// Registries are the schema registries of both clusters. Both are nil unless the definition names the source's.
type Registries struct{ From, To *registryclient.Client }

// copiesSchemasTopic reports whether a mirror that names a registry also copies the topic of one. It must then import nothing:
// that would give the destination's topic records of its own, or be refused once the topic is a copy.
func (l Link) copiesSchemasTopic(ctx context.Context, d *mirrors.Definition, r Registries) (bool, error) {
	if r.From == nil || !d.CopiesTopic(schemasTopic) {
		return false, nil
	}

	// A list leaves out what the mirror may not see, and so does not copy.
	all, err := layout.All(ctx, l.From)
	if err != nil {
		return false, err
	}

	_, exists := all.Topics[schemasTopic]
	return exists, nil
}

// schemaCopy is one comparison of two registries.
type schemaCopy struct {
	Registries
	notes
	from, to map[versionKey]version
	// lacking are the versions to import, each after its references. withdrawn are those that only the source has deleted.
	lacking, withdrawn []version
	// failed has the subjects with a problem. They get one note, and no further versions.
	failed map[string]bool
}

// compare finds out what To lacks. It returns false if there is nothing to compare.
func (s *schemaCopy) compare(ctx context.Context) bool {
	if s.From == nil {
		return false
	}
	if s.To == nil {
		s.problem(kindSchema, "", "set "+registryclient.KeyURL+" for the service",
			"the service knows no registry to copy the schemas to")
		return false
	}

	var err error
	if s.from, err = readVersions(ctx, s.From); err != nil {
		s.problem(kindSchema, "", tryRegistry, "could not list the schemas of %s: %v", source, registryclient.Brief(err))
		return false
	}
	if s.to, err = readVersions(ctx, s.To); err != nil {
		s.problem(kindSchema, "", tryRegistry, "could not list the schemas of %s: %v", destination, registryclient.Brief(err))
		return false
	}

	s.failed = map[string]bool{}
	strangers := s.strangers()
	for _, v := range s.ordered() {
		switch copied, exists := s.to[v.key()]; {
		case s.failed[v.Subject]:
		case exists && !s.isSame(ctx, v, copied):
		case exists && v.deleted && !copied.deleted:
			s.withdrawn = append(s.withdrawn, v)
		case exists && (v.deleted || !copied.deleted):
		case isTaken(v, strangers):
			s.conflict(v, fmt.Sprintf("its id %d belongs to %s there", v.ID, strangers[idOfVersion(v)].key()))
		default:
			s.lacking = append(s.lacking, v)
		}
	}
	return true
}

// ordered returns the source's versions, each after those that it references and after the earlier ones of its subject.
func (s *schemaCopy) ordered() (list []version) {
	seen := map[versionKey]bool{}
	var visit func(versionKey)
	visit = func(key versionKey) {
		v, exists := s.from[key]
		if !exists || seen[key] {
			return
		}
		seen[key] = true

		visit(versionKey{key.subject, key.number - 1})
		for _, r := range v.References {
			if contextOf(r.Subject) == "" {
				r.Subject = contextOf(v.Subject) + r.Subject
			}
			visit(versionKey{r.Subject, r.Version})
		}
		list = append(list, v)
	}

	for _, key := range slices.SortedFunc(maps.Keys(s.from), compareKeys) {
		visit(key)
	}
	return list
}

func compareKeys(x, y versionKey) int {
	return cmp.Or(strings.Compare(x.subject, y.subject), cmp.Compare(x.number, y.number))
}

// schemaID is an id in its context.
type schemaID struct {
	context string
	id      int
}

func idOfVersion(v version) schemaID { return schemaID{contextOf(v.Subject), v.ID} }

// strangers returns the destination's versions that do not come from the source, by their ids.
func (s *schemaCopy) strangers() map[schemaID]version {
	found := map[schemaID]version{}
	for _, key := range slices.SortedFunc(maps.Keys(s.to), compareKeys) {
		if v := s.to[key]; s.from[key].ID != v.ID {
			found[idOfVersion(v)] = v
		}
	}
	return found
}

// isTaken reports whether the id of a version means another schema in the destination.
func isTaken(v version, strangers map[schemaID]version) bool {
	other, used := strangers[idOfVersion(v)]
	return used && !sameText(v, other)
}

func sameText(x, y version) bool {
	sameWords := slices.Equal(strings.Fields(x.Schema.Schema), strings.Fields(y.Schema.Schema))
	return sameWords && x.Type == y.Type && slices.Equal(x.References, y.References)
}

// isSame reports whether a version is the same in both registries, and adds a note if not. Both count from 1, so an equal id
// proves nothing. Neither does another text, because each registry formats schemas in its own way.
func (s *schemaCopy) isSame(ctx context.Context, v, copied version) bool {
	if v.ID != copied.ID {
		s.conflict(v, fmt.Sprintf("it has the id %d there instead of %d", copied.ID, v.ID))
		return false
	}
	if sameText(v, copied) {
		return true
	}

	found, err := s.To.LookupSchema(sr.WithParams(ctx, sr.ShowDeleted), v.Subject, v.Schema)
	switch {
	case err == nil && found.ID == v.ID:
		return true
	case err == nil || registryclient.IsNotFound(err):
		s.conflict(v, fmt.Sprintf("its id %d belongs to another schema there", v.ID))
	default:
		s.refused(v.Subject, err, "could not compare %s", v.key())
	}
	return false
}

func (s *schemaCopy) conflict(v version, why string) {
	s.failed[v.Subject] = true
	s.problem(kindSchema, v.Subject,
		"use an empty registry in the destination, or delete the other schema permanently if no record uses it",
		"%s cannot be copied, so consumers in %s would misread its records: %s", v.key(), destination, why)
}

func (s *schemaCopy) refused(subject string, err error, format string, args ...any) {
	s.failed[subject] = true
	s.problem(kindSchema, subject, tryRegistry, "%s: %v", fmt.Sprintf(format, args...), registryclient.Brief(err))
}

// check returns the subjects that copy would import, and those that it cannot.
func (r Registries) check(ctx context.Context) (items []mirrors.Item, _ notes) {
	s := &schemaCopy{Registries: r}
	if !s.compare(ctx) {
		return nil, s.notes
	}

	counts := map[string]int{}
	for _, v := range s.lacking {
		counts[v.Subject]++
	}
	for _, subject := range slices.Sorted(maps.Keys(counts)) {
		detail := humanize.Count(counts[subject], "version")
		items = append(items, mirrors.Item{Kind: string(kindSchema), Name: subject, Detail: detail})
	}
	return items, s.notes
}

// copy imports the versions that To lacks with their ids and numbers, deletes those that From has deleted, but not
// permanently, and copies compatibility levels.
func (r Registries) copy(ctx context.Context, now time.Time) notes {
	s := &schemaCopy{Registries: r}
	if !s.compare(ctx) {
		return s.notes
	}

	subjects := s.subjectsInTurn(now)
	for rest := s.lacking; len(rest) > 0 && ctx.Err() == nil; {
		subject := rest[0].Subject
		count := slices.IndexFunc(rest, func(v version) bool { return v.Subject != subject })
		if count < 0 {
			count = len(rest)
		}

		if !s.failed[subject] {
			s.importVersions(ctx, subject, rest[:count])
		}
		subjects = append(subjects, subject)
		rest = rest[count:]
	}

	s.deleteWithdrawn(ctx)

	slices.Sort(subjects)
	for _, subject := range slices.Compact(subjects) {
		if err := s.copySettings(ctx, subject); err != nil && ctx.Err() == nil {
			s.refused(subject, err, "could not copy the compatibility level")
		}
	}
	return s.notes
}

// subjectsInTurn returns the subjects whose settings are compared now, and "" for the whole registry.
func (s *schemaCopy) subjectsInTurn(now time.Time) []string {
	var all []string
	for key := range s.from {
		all = append(all, key.subject)
	}
	slices.Sort(all)

	turns := slices.Collect(slices.Chunk(slices.Compact(all), subjectsAtOnce))
	if len(turns) == 0 {
		return []string{""}
	}
	return append(turns[now.Unix()/int64(turn.Seconds())%int64(len(turns))], "")
}

// importVersions imports versions of one subject. Only that subject is in the mode IMPORT, and only meanwhile.
func (s *schemaCopy) importVersions(ctx context.Context, subject string, versions []version) {
	before, err := modeOf(ctx, s.To, subject)
	if err == nil && strings.HasPrefix(before, "READONLY") {
		err = errors.New("the subject is in the mode " + before + " in " + destination)
	}
	if err != nil {
		s.refused(subject, err, "could not import %s", versions[0].key())
		return
	}

	defer func() {
		if err := s.endImport(ctx, subject); err != nil {
			s.refused(subject, err, "could not make the subject writable again")
		}
	}()
	if err := s.To.SetMode(sr.WithParams(ctx, sr.Force), sr.ModeImport, subject)[0].Err; err != nil {
		s.refused(subject, err, "could not set the mode %s", modeImport)
		return
	}

	for _, v := range versions {
		id, err := s.To.RegisterSchema(ctx, subject, v.Schema, v.ID, v.Version)
		switch {
		case err != nil:
			s.refused(subject, err, "could not import %s", v.key())
			return
		case id != v.ID:
			s.conflict(v, fmt.Sprintf("it has got the id %d there instead of %d", id, v.ID))
			return
		case v.deleted:
			s.withdrawn = append(s.withdrawn, v)
		}
	}
}

func (s *schemaCopy) endImport(ctx context.Context, subject string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	if err := s.To.ResetMode(ctx, subject)[0].Err; !registryclient.IsNotFound(err) {
		return err
	}
	return nil
}

// deleteWithdrawn goes backwards, because a version cannot be deleted while another one references it.
func (s *schemaCopy) deleteWithdrawn(ctx context.Context) {
	for _, v := range slices.Backward(s.withdrawn) {
		if err := s.To.DeleteSchema(ctx, v.Subject, v.Version, sr.SoftDelete); err != nil && ctx.Err() == nil {
			s.refused(v.Subject, err, "could not delete %s", v.key())
		}
	}
}

// copySettings copies the compatibility level of a subject, and ends the mode IMPORT if a killed instance has left it behind.
func (s *schemaCopy) copySettings(ctx context.Context, subject string) error {
	if subject != "" {
		if mode, _ := modeOf(ctx, s.To, subject); mode == modeImport {
			if err := s.endImport(ctx, subject); err != nil {
				return err
			}
		}
	}

	wanted, err := levelOf(ctx, s.From, subject)
	if err != nil {
		return err
	}

	level, err := levelOf(ctx, s.To, subject)
	switch {
	case err != nil || level == wanted || wanted == "" && subject == "":
		return err
	case wanted == "":
		return s.To.ResetCompatibility(ctx, subject)[0].Err
	}
	return s.To.Do(ctx, http.MethodPut, pathOf("config", subject), map[string]string{"compatibility": wanted}, new(any))
}
