package console

import (
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
)

func schemaRoutes() []route {
	return []route{
		{"GET /subjects", reads, listSubjects},
		{"GET /subject", reads, describeSubject},
		{"GET /subject/version", reads, showSchema},
		{"GET /subject/diff", reads, diffSchemas},
		{"GET /subject/level", reads, showLevel},
		{"POST /subject/level", changes, setLevel},
		{"POST /subject/check", reads, checkSchema},
		{"POST /subject/register", changes, registerSchema},
		{"POST /subject/delete", changes, deleteSubject},
	}
}

// checkSegment refuses a name that would vanish from the path of a service's URL, which would then mean something else.
func checkSegment(kind, name string) error {
	if strings.Trim(name, ".") == "" {
		return failure.Invalid("%q is not the name of a %s", name, kind)
	}
	return nil
}

// registryFor returns the registry for a request about one subject.
func (q *request) registryFor(subject string) (*subjects.Registry, error) {
	if err := checkSegment("subject", subject); err != nil {
		return nil, err
	}
	return q.registry()
}

type subjectRow struct {
	Name    string      `json:"name"`
	Version int         `json:"version"`
	ID      int         `json:"id"`
	Type    schema.Type `json:"type"`
	Deleted bool        `json:"deleted"`
}

func listSubjects(q *request) (any, error) {
	r, err := q.registry()
	if err != nil {
		return nil, err
	}
	names, err := r.Names(q.ctx, q.query.Has("deleted"))
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !q.matches(name) })
	page, err := paginate(q, names)
	if err != nil {
		return nil, err
	}
	latest := make([]subjects.Version, len(page))
	if !q.query.Has("brief") {
		if latest, err = r.LatestOf(q.ctx, page); err != nil {
			return nil, err
		}
	}
	rows := make([]subjectRow, len(page))
	for i, v := range latest {
		rows[i] = subjectRow{page[i], v.Version, v.ID, v.Type, v.Deleted}
	}
	return list{rows, len(names)}, nil
}

// subjectHistory has the numbers of a subject's versions. Those that are not live are soft-deleted.
type subjectHistory struct {
	Versions []int `json:"versions"`
	Live     []int `json:"live"`
	// Version is what actions on the subject bring back as seen.
	Version string `json:"version"`
}

func describeSubject(q *request) (any, error) {
	name := q.query.Get("name")
	r, err := q.registryFor(name)
	if err != nil {
		return nil, err
	}
	return readHistory(q, r, name)
}

func readHistory(q *request, r *subjects.Registry, subject string) (h subjectHistory, err error) {
	if h.Versions, err = r.Numbers(q.ctx, subject, true); err != nil {
		return h, err
	}
	live, err := r.Numbers(q.ctx, subject, false)
	if err != nil && failure.From(err).Code != failure.CodeNotFound {
		return h, err
	}
	h.Live = append([]int{}, live...)

	// A subject that was deleted for good and registered again has the same numbers.
	newest, err := r.Get(q.ctx, subject, slices.Max(h.Versions), true)
	h.Version = versionOf(h.Versions, h.Live, newest.ID)
	return h, err
}

func checkSubjectSeen(q *request, r *subjects.Registry, subject, seen string) error {
	current, err := readHistory(q, r, subject)
	if err != nil {
		return err
	}
	return checkSeen("subject "+subject, seen, current.Version)
}

// schemaVersion returns the version of a subject that a parameter of the query names. A number also finds a soft-deleted one.
func schemaVersion(q *request, r *subjects.Registry, parameter string) (subjects.Version, error) {
	number, err := subjects.ParseVersion(q.query.Get(parameter))
	if err != nil {
		return subjects.Version{}, err
	}
	return r.Get(q.ctx, q.query.Get("name"), number, number != subjects.Latest)
}

func showSchema(q *request) (any, error) {
	r, err := q.registryFor(q.query.Get("name"))
	if err != nil {
		return nil, err
	}
	v, err := schemaVersion(q, r, "version")
	v.Schema = v.Text()
	return v, err
}

func diffSchemas(q *request) (any, error) {
	r, err := q.registryFor(q.query.Get("name"))
	if err != nil {
		return nil, err
	}
	from, err := schemaVersion(q, r, "from")
	if err != nil {
		return nil, err
	}
	to, err := schemaVersion(q, r, "to")
	if err != nil {
		return nil, err
	}
	found, same, err := r.Diff(q.ctx, from, to)
	_, hunks, _ := strings.Cut(string(diff.Diff("a", []byte(from.Text()), "b", []byte(to.Text()))), "+++ b\n")
	return map[string]any{"changes": append([]subjects.Change{}, found...), "same": same, "unified": hunks}, err
}

// registryForLevel is like registryFor, and takes "" for the default level.
func (q *request) registryForLevel(subject string) (*subjects.Registry, error) {
	if subject == "" {
		return q.registry()
	}
	return q.registryFor(subject)
}

func showLevel(q *request) (any, error) {
	r, err := q.registryForLevel(q.query.Get("name"))
	if err != nil {
		return nil, err
	}

	type shown struct {
		subjects.Compatibility
		Version string `json:"version"`
	}
	level, err := r.Level(q.ctx, q.query.Get("name"))
	return shown{level, versionOf(level)}, err
}

func setLevel(q *request) (any, error) {
	var body struct {
		Name, Seen string
		Level      string // "" resets it
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	r, err := q.registryForLevel(body.Name)
	if err != nil {
		return nil, err
	}

	current, err := r.Level(q.ctx, body.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("the compatibility level", body.Seen, versionOf(current)); err != nil {
		return nil, err
	}

	if body.Level == "" {
		return nil, r.ResetLevel(q.ctx, body.Name)
	}
	level, err := subjects.ParseLevel(body.Level)
	if err != nil {
		return nil, err
	}
	return nil, r.SetLevel(q.ctx, body.Name, level)
}

// draftName is what messages call a schema that the user has typed.
const draftName = "the schema"

func readDraft(q *request) (r *subjects.Registry, subject string, d subjects.Draft, err error) {
	var body struct {
		Name, Schema string
		Type         schema.Type
		References   []string // as NAME=SUBJECT[:VERSION]
		// Seen is set if the text began as a copy of the latest version, because it would undo what a later one has changed.
		Seen string
	}
	if err := q.decode(&body); err != nil {
		return nil, "", d, err
	}
	d = subjects.Draft{File: draftName, Text: body.Schema, Type: body.Type}
	for _, written := range body.References {
		reference, ok := subjects.ParseReference(written)
		if !ok {
			return nil, "", d, failure.Invalid("reference %s: expected NAME=SUBJECT or NAME=SUBJECT:VERSION", written)
		}
		d.References = append(d.References, reference)
	}
	r, err = q.registryFor(body.Name)
	if err == nil && body.Seen != "" {
		err = checkSubjectSeen(q, r, body.Name, body.Seen)
	}
	return r, body.Name, d, err
}

func checkSchema(q *request) (any, error) {
	r, subject, d, err := readDraft(q)
	if err != nil {
		return nil, err
	}
	return r.Check(q.ctx, subject, d)
}

func registerSchema(q *request) (any, error) {
	r, subject, d, err := readDraft(q)
	if err != nil {
		return nil, err
	}
	verdict, err := r.Create(q.ctx, subject, d)
	if err != nil {
		return nil, err
	}
	return verdict, verdict.Failure(draftName)
}

func deleteSubject(q *request) (any, error) {
	var body struct {
		Name, Seen string
		Version    uint32
		// All deletes the whole subject. A missing version does not, because that may be a mistake.
		All       bool
		Permanent bool
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	r, err := q.registryFor(body.Name)
	if err != nil {
		return nil, err
	}

	if body.All == (body.Version > 0) {
		return nil, failure.Invalid("nothing was deleted from subject %s; name either one version or all", body.Name)
	}
	if err := checkSubjectSeen(q, r, body.Name, body.Seen); err != nil {
		return nil, err
	}
	return nil, r.Delete(q.ctx, body.Name, int(body.Version), body.Permanent)
}
