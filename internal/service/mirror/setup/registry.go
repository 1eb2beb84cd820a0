package setup

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
)

const (
	// schemasAtOnce is the size of a page of schemas. Confluent's registry sends no more.
	schemasAtOnce = 1000
	// allContexts is the prefix of subjects that selects those of every context.
	allContexts = ":*:"
)

// versionKey names a version of a subject.
type versionKey struct {
	subject string
	number  int
}

func (k versionKey) String() string { return k.subject + " version " + strconv.Itoa(k.number) }

// version is a version of a subject. Records may still carry the id of a deleted one.
type version struct {
	sr.SubjectSchema
	deleted bool
}

func (v version) key() versionKey { return versionKey{v.Subject, v.Version} }

// contextOf returns the prefix of a subject that names its context, or "". Each context counts its ids by itself.
func contextOf(subject string) string {
	if rest, qualified := strings.CutPrefix(subject, ":."); qualified {
		name, _, _ := strings.Cut(rest, ":")
		return ":." + name + ":"
	}
	return ""
}

// readVersions returns all versions of a registry.
func readVersions(ctx context.Context, registry *registryclient.Client) (map[versionKey]version, error) {
	// The live ones come second, so that one which is registered in between is not taken for a deleted one.
	all, err := listSchemas(ctx, registry, sr.ShowDeleted)
	if err != nil {
		return nil, err
	}
	live, err := listSchemas(ctx, registry)
	if err != nil {
		return nil, err
	}

	versions := make(map[versionKey]version, len(all))
	for _, s := range all {
		versions[versionKey{s.Subject, s.Version}] = version{SubjectSchema: s, deleted: true}
	}
	for _, s := range live {
		versions[versionKey{s.Subject, s.Version}] = version{SubjectSchema: s}
	}
	return versions, nil
}

func listSchemas(ctx context.Context, registry *registryclient.Client, params ...sr.Param) (all []sr.SubjectSchema, _ error) {
	list := func(prefix string, offset int) ([]sr.SubjectSchema, error) {
		paging := []sr.Param{sr.SubjectPrefix(prefix), sr.Offset(offset), sr.Limit(schemasAtOnce)}
		return registry.AllSchemas(sr.WithParams(ctx, append(paging, params...)...))
	}

	// A registry without contexts takes their prefix literally.
	for _, prefix := range []string{allContexts, ""} {
		for {
			page, err := list(prefix, len(all))
			switch {
			case isUnsupported(err):
				return listBySubject(sr.WithParams(ctx, params...), registry)
			case err != nil:
				return nil, err
			case len(all) > 0 && len(page) > 0 && page[0].Subject == all[0].Subject && page[0].Version == all[0].Version:
				return all, nil // it knows no pages
			}

			all = append(all, page...)
			if len(page) < schemasAtOnce {
				break
			}
		}
		if len(all) > 0 {
			break
		}
	}
	return all, nil
}

// listBySubject lists the schemas of a registry that has no request for all of them.
func listBySubject(ctx context.Context, registry *registryclient.Client) (all []sr.SubjectSchema, _ error) {
	subjects, err := registry.Subjects(ctx)
	if err != nil {
		return nil, err
	}

	for _, subject := range subjects {
		versions, err := registry.Schemas(ctx, subject)
		if err != nil {
			return nil, err
		}
		all = append(all, versions...)
	}
	return all, nil
}

// isUnsupported reports whether a registry lacks what was asked for, be it a route or a setting.
func isUnsupported(err error) bool {
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return false
	}
	status := refusal.StatusCode
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented
}

// pathOf returns the path of a subject's config or mode, or of the registry's for an empty subject.
func pathOf(route, subject string) string {
	if subject == "" {
		return "/" + route
	}
	return "/" + route + "/" + url.PathEscape(subject)
}

// ownSetting returns a field of the config or the mode that a subject itself has, or "".
func ownSetting(ctx context.Context, registry *registryclient.Client, route, field, subject string) (string, error) {
	var fields map[string]any
	err := registry.Do(ctx, http.MethodGet, pathOf(route, subject), nil, &fields)
	if isUnsupported(err) {
		return "", nil
	}

	value, _ := fields[field].(string)
	return value, err
}

func levelOf(ctx context.Context, registry *registryclient.Client, subject string) (string, error) {
	return ownSetting(ctx, registry, "config", "compatibilityLevel", subject)
}

func modeOf(ctx context.Context, registry *registryclient.Client, subject string) (string, error) {
	return ownSetting(ctx, registry, "mode", "mode", subject)
}
