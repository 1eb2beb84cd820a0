package registry

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

func (c *call) listSubjects() (any, error) {
	subjects, err := c.findSubjects()
	return page(c, subjects), err
}

func (c *call) findSubjects() ([]string, error) {
	if err := c.refresh(); err != nil {
		return nil, err
	}
	subjects, err := view(c, func(cat *catalog.Catalog) ([]string, error) {
		count, _ := cat.Size()
		if err := c.chargeList(count); err != nil {
			return nil, err
		}

		return cat.Subjects(c.subjectPrefix(), c.filter()), nil
	})
	if err != nil {
		return nil, err
	}

	return readable(c, subjects, strings.Clone)
}

// subjectPrefix returns the prefix of the subjects to list. By default, those are the subjects of all contexts.
func (c *call) subjectPrefix() string {
	prefix, inContext := c.query.Get("subjectPrefix"), c.request.PathValue("context") != ""
	switch {
	case inContext:
		return c.qualify(strings.TrimPrefix(prefix, catalog.AllContexts))
	case !c.query.Has("subjectPrefix"):
		return catalog.AllContexts
	}
	return c.qualify(prefix)
}

func (c *call) listVersions() (any, error) {
	subject, err := c.subject(mayRead)
	if err != nil {
		return nil, err
	}
	return view(c, func(cat *catalog.Catalog) ([]int32, error) {
		versions, err := cat.Versions(subject, c.filter())
		return page(c, client.Map(versions, func(v *catalog.Version) int32 {
			if v.Deleted && c.flag("deletedAsNegative") {
				return -v.Number
			}
			return v.Number
		})), err
	})
}

func (c *call) getVersion() (any, error) { return c.findVersion() }

func (c *call) getVersionText() (any, error) {
	response, err := c.findVersion()
	return plainText(response.Text), err
}

func (c *call) findVersion() (schemaResponse, error) {
	return viewVersion(c, func(cat *catalog.Catalog, v *catalog.Version) (schemaResponse, error) {
		return c.format(cat, v.Schema, describeVersion(v))
	})
}

func (c *call) listReferrers() (any, error) {
	referrers, err := viewVersion(c, func(cat *catalog.Catalog, v *catalog.Version) ([]int32, error) {
		return client.Map(cat.Referrers(v), func(referrer *catalog.Version) int32 { return referrer.Schema.ID }), nil
	})
	slices.Sort(referrers)
	return page(c, slices.Compact(referrers)), err
}

// viewVersion calls f with the version of the path.
func viewVersion[T any](c *call, f func(*catalog.Catalog, *catalog.Version) (T, error)) (result T, err error) {
	number, err := c.version()
	if err != nil {
		return result, err
	}
	subject, err := c.subject(mayRead)
	if err != nil {
		return result, err
	}
	return view(c, func(cat *catalog.Catalog) (T, error) {
		v, err := cat.Version(subject, number, c.filter())
		if err != nil {
			return result, err
		}
		return f(cat, v)
	})
}

func (c *call) getVersionByMetadata() (any, error) {
	subject, err := c.subject(mayRead)
	if err != nil {
		return nil, err
	}
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, catalog.Errorf(catalog.BadRequest, "Each parameter key needs a parameter value.")
	}
	properties := map[string]string{}
	for i, key := range keys {
		properties[key] = values[i]
	}
	return c.viewFound(func(_ context.Context, cat *catalog.Catalog) (*catalog.Version, error) {
		return cat.VersionWith(subject, properties, c.filter())
	})
}

// viewFound returns the response for the version that find returns.
func (c *call) viewFound(find func(context.Context, *catalog.Catalog) (*catalog.Version, error)) (schemaResponse, error) {
	return view(c, func(cat *catalog.Catalog) (schemaResponse, error) {
		ctx, cancel := c.work()
		defer cancel()

		v, err := find(ctx, cat)
		if err != nil {
			return schemaResponse{}, err
		}
		return c.format(cat, v.Schema, describeVersion(v))
	})
}

func (c *call) lookup() (any, error) {
	subject, q, err := c.schemaRequest(mayRead)
	if err != nil {
		return nil, err
	}
	return c.find(subject, q, c.filter())
}

// find returns the response for the version of a subject that has the schema of a request.
func (c *call) find(subject string, q catalog.Request, f catalog.Filter) (schemaResponse, error) {
	return c.viewFound(func(ctx context.Context, cat *catalog.Catalog) (*catalog.Version, error) {
		return cat.Lookup(ctx, subject, q, f)
	})
}

func (c *call) register() (any, error) {
	subject, q, err := c.schemaRequest(mayRegister)
	if err != nil {
		return nil, err
	}
	if q.ID != nil && *q.ID >= 0 {
		// The ids of a context are shared, so choosing one affects all of its subjects.
		if err := c.authorizeOperator(); err != nil {
			return nil, err
		}
	} else if q.Version <= 0 {
		// Producers register their schemas at every start. That must work while the topic cannot be written.
		known, err := c.find(subject, q, catalog.Live)
		if !catalog.IsRefusal(err) {
			return known, err
		}
	}
	return update(c, func(cat *catalog.Catalog) (schemaResponse, []statelog.Record, error) {
		ctx, cancel := c.work()
		defer cancel()

		q.Incarnation = c.registry.log.Incarnation()
		v, records, err := cat.Register(ctx, subject, q)
		if len(records) > 0 {
			err = c.registry.checkRoom(cat)
		}
		if err != nil {
			return schemaResponse{}, nil, err
		}
		response, err := c.format(cat, v.Schema, describeVersion(v))
		if err != nil {
			return response, nil, err
		}

		// A schema that is too large for a response must not be stored.
		return response, records, c.tryCharge("the response", responseBytes(response))
	})
}

func (c *call) checkCompatibility() (any, error) {
	subject, q, err := c.schemaRequest(mayRead)
	if err != nil {
		return nil, err
	}
	number := int32(0)
	if c.request.PathValue("version") != "" {
		if number, err = c.version(); err != nil {
			return nil, err
		}
	}
	problems, err := view(c, func(cat *catalog.Catalog) ([]string, error) {
		// Any schema may be the first of a subject.
		against, err := cat.Version(subject, number, catalog.Live)
		if err != nil && number > 0 {
			return nil, catalog.Errorf(catalog.VersionNotFound, "Version %d of subject %q not found.", number, subject)
		}

		ctx, cancel := c.work()
		defer cancel()

		return cat.Check(ctx, subject, q, against)
	})
	if err != nil && c.flag("verbose") && asRefusal(err).Code == catalog.InvalidSchema {
		problems, err = []string{err.Error()}, nil
	}
	response := map[string]any{"is_compatible": len(problems) == 0}
	if c.flag("verbose") {
		response["messages"] = append([]string{}, problems...)
	}
	return response, err
}

// schemaRequest returns the subject and the body of a request with a schema. The caller must be able to read its references.
func (c *call) schemaRequest(needed right) (subject string, q catalog.Request, err error) {
	if subject, err = c.subject(needed); err != nil {
		return "", q, err
	}
	if err := c.decode(&q, catalog.InvalidSchema); err != nil {
		return "", q, err
	}
	q.Normalize = c.flag("normalize")
	if err := q.CheckSize(); err != nil {
		return "", q, err
	}
	context, _ := catalog.Split(subject)
	for _, r := range q.References {
		if err := c.authorize(mayRead, catalog.Qualify(context, r.Subject)); err != nil {
			return "", q, err
		}
	}
	return subject, q, nil
}

func (c *call) deleteVersion() (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	subject, err := c.subject(mayDelete)
	if err != nil {
		return nil, err
	}
	return update(c, func(cat *catalog.Catalog) (int32, []statelog.Record, error) {
		return cat.DeleteVersion(subject, number, c.deletion())
	})
}

func (c *call) deleteSubject() (any, error) {
	subject, err := c.subject(mayDelete)
	if err != nil {
		return nil, err
	}
	return update(c, func(cat *catalog.Catalog) ([]int32, []statelog.Record, error) {
		return cat.DeleteSubject(subject, c.deletion())
	})
}

func (c *call) deletion() catalog.Deletion {
	if c.flag("permanent") {
		return catalog.Permanent
	}
	return catalog.Soft
}
