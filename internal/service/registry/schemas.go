package registry

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// schemaResponse is a schema, or a version of a subject.
type schemaResponse struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	ID      int32  `json:"id"`
	GUID    string `json:"guid"`
	catalog.Definition
	Deleted bool `json:"deleted,omitempty"`
}

// subjectVersion names a version.
type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

func (v subjectVersion) subject() string { return v.Subject }

func describeSchema(s *catalog.Schema) schemaResponse {
	return schemaResponse{ID: s.ID, GUID: s.GUID.String(), Definition: s.Definition}
}

func describeVersion(v *catalog.Version) schemaResponse {
	response := describeSchema(v.Schema)
	response.Subject, response.Version, response.Deleted = v.Subject, v.Number, v.Deleted
	return response
}

// format converts the text of a schema as the parameter format asks. The caller holds the view of the catalog.
func (c *call) format(cat *catalog.Catalog, s *catalog.Schema, response schemaResponse) (schemaResponse, error) {
	switch format := strings.ToLower(c.query.Get("format")); {
	case format == "serialized" && s.Type == schema.Protobuf:
		parsed, err := cat.Parse(c.request.Context(), s.Context, s.Definition)
		if err != nil {
			return response, err
		}
		defer parsed.Release()

		response.Text = parsed.Schema.(interface{ Serialized() string }).Serialized()
		return response, c.charge("the response", int64(len(response.Text)))
	case format == "resolved" && s.Type == schema.Avro && len(s.References) > 0:
		return response, catalog.Errorf(catalog.NotPermitted, "format=resolved is not supported. Fetch the references of the schema instead.")
	}
	return response, nil
}

func (c *call) getSchema() (any, error) { return c.findSchema() }

func (c *call) getSchemaText() (any, error) {
	response, err := c.findSchema()
	return plainText(response.Text), err
}

// findSchema returns the schema of the path if the caller may read one of its subjects.
func (c *call) findSchema() (schemaResponse, error) {
	var subjects []string
	response, err := viewSchemas(c, func(cat *catalog.Catalog, schemas []*catalog.Schema) (schemaResponse, error) {
		if c.caller != nil {
			if err := c.chargeList(countVersions(schemas)); err != nil {
				return schemaResponse{}, err
			}

			subjects = client.Map(versionsOf(schemas, catalog.IncludeDeleted), subjectVersion.subject)
		}
		return c.format(cat, schemas[0], describeSchema(schemas[0]))
	})
	if err != nil || c.caller == nil {
		return response, err
	}
	if allowed, err := readable(c, subjects, strings.Clone); err != nil || len(allowed) > 0 {
		return response, err
	}
	return schemaResponse{}, catalog.Errorf(catalog.Forbidden,
		"This request needs the right to describe the topic of a subject that has schema %d.", response.ID)
}

func (c *call) listVersionsOfSchema() (any, error) {
	versions, err := c.findVersionsOfSchema()
	return page(c, versions), err
}

func (c *call) listSubjectsOfSchema() (any, error) {
	versions, err := c.findVersionsOfSchema()
	return page(c, slices.Compact(client.Map(versions, subjectVersion.subject))), err
}

func (c *call) findVersionsOfSchema() ([]subjectVersion, error) {
	if err := c.refresh(); err != nil {
		return nil, err
	}
	versions, err := viewSchemas(c, func(_ *catalog.Catalog, schemas []*catalog.Schema) ([]subjectVersion, error) {
		if err := c.chargeList(countVersions(schemas)); err != nil {
			return nil, err
		}

		return versionsOf(schemas, c.filter()), nil
	})
	if err != nil {
		return nil, err
	}
	if c.stale != nil { // a validating broker would take a missing subject as final
		return nil, c.stale
	}
	return readable(c, versions, subjectVersion.subject)
}

func (c *call) listIDsOfGUID() (any, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	if _, err := c.findSchema(); err != nil {
		return nil, err
	}
	return viewSchemas(c, func(_ *catalog.Catalog, schemas []*catalog.Schema) ([]contextID, error) {
		return client.Map(schemas, func(s *catalog.Schema) contextID { return contextID{s.Context, s.ID} }), nil
	})
}

func (c *call) listSchemas() (any, error) {
	if err := c.refresh(); err != nil {
		return nil, err
	}
	all, err := view(c, func(cat *catalog.Catalog) (all []schemaResponse, _ error) {
		if err := c.chargeList(cat.VersionCount()); err != nil {
			return nil, err
		}

		for _, subject := range cat.Subjects(c.subjectPrefix(), catalog.IncludeDeleted) {
			versions, _ := cat.Versions(subject, c.filter()) // a subject may have none that match
			if c.flag("latestOnly") {
				versions = versions[max(len(versions)-1, 0):]
			}
			all = append(all, client.Map(versions, describeVersion)...)
		}
		return all, nil
	})
	if err != nil {
		return nil, err
	}

	all, err = readable(c, all, func(s schemaResponse) string { return s.Subject })
	return page(c, all), err
}

// viewSchemas calls f with the schemas that the id or the GUID in the path stands for, at least one. An id does not change its
// meaning, so only a miss has to wait for the writes of other instances.
func viewSchemas[T any](c *call, f func(*catalog.Catalog, []*catalog.Schema) (T, error)) (T, error) {
	var found bool
	find := func(cat *catalog.Catalog) (result T, err error) {
		schemas, err := c.schemasOfPath(cat)
		if found = err == nil; !found {
			return result, err
		}
		return f(cat, schemas)
	}
	if c.registry.log.Loaded() {
		if result, err := view(c, find); found {
			return result, err
		}
	}
	if err := c.refresh(); err != nil {
		return *new(T), err
	}
	return view(c, find)
}

func (c *call) schemasOfPath(cat *catalog.Catalog) ([]*catalog.Schema, error) {
	if text := c.request.PathValue("guid"); text != "" {
		guid, err := catalog.ParseGUID(text)
		if err != nil {
			return nil, err
		}
		return cat.SchemasByGUID(guid)
	}
	id, err := strconv.ParseInt(c.request.PathValue("id"), 10, 32)
	if err != nil {
		return nil, catalog.Errorf(catalog.SchemaNotFound, "%q is not a schema id.", c.request.PathValue("id"))
	}
	s, err := cat.Schema(int32(id), c.qualify(c.query.Get("subject")))
	return []*catalog.Schema{s}, err
}

func countVersions(schemas []*catalog.Schema) (n int) {
	for _, s := range schemas {
		n += len(s.Versions)
	}

	return n
}

// versionsOf returns the versions that have one of the schemas, sorted.
func versionsOf(schemas []*catalog.Schema, f catalog.Filter) (versions []subjectVersion) {
	for _, s := range schemas {
		for _, v := range f.Select(s.Versions) {
			versions = append(versions, subjectVersion{v.Subject, v.Number})
		}
	}
	slices.SortStableFunc(versions, func(a, b subjectVersion) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return versions
}
