package registry

import (
	"cmp"
	"net/url"
	"strconv"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

const (
	apicurioRoot = "/apis/registry/"
	apicurioPath = apicurioRoot + "v2"
)

// apicurioRoutes returns the part of Apicurio Registry's API with which Apicurio's converter reads records. Java connectors
// need it because that converter is on Maven Central and Confluent's is not. With as-confluent, it reads Confluent's wire
// format. Both of its kinds of ids are schema ids here. An artifact is a subject, and its group is always "default".
func apicurioRoutes() map[string]endpoint {
	const (
		get     = "GET " + apicurioPath
		version = get + "/groups/default/artifacts/{subject}/versions/{version}"
	)

	return map[string]endpoint{
		get + "/ids/globalIds/{id}":             (*call).getSchemaText,
		get + "/ids/globalIds/{id}/references":  referencesOf((*call).findSchema),
		get + "/ids/contentIds/{id}":            (*call).getSchemaText,
		get + "/ids/contentIds/{id}/references": referencesOf((*call).findSchema),
		get + "/search/artifacts":               (*call).listArtifacts,

		version:                 withDeleted((*call).getVersionText),
		version + "/references": withDeleted(referencesOf((*call).findVersion)),

		apicurioRoot: (*call).refuseApicurio,
	}
}

// artifactReference is a reference in Apicurio's API.
type artifactReference struct {
	Group    string `json:"groupId"`
	Artifact string `json:"artifactId"`
	Version  string `json:"version"`
	Name     string `json:"name"`
}

// apicurioProblem is an error in Apicurio's API.
type apicurioProblem struct {
	Status  int    `json:"error_code"`
	Message string `json:"message"`
	// Name is the exception by which clients tell a missing schema from a wrong URL.
	Name string `json:"name,omitempty"`
}

func asApicurioProblem(refusal *catalog.Error) apicurioProblem {
	problem := apicurioProblem{Status: refusal.Code.Status(), Message: refusal.Message}
	switch refusal.Code {
	case catalog.SchemaNotFound:
		problem.Name = "ArtifactNotFoundException"
	case catalog.SubjectNotFound, catalog.VersionNotFound:
		problem.Name = "VersionNotFoundException"
	case catalog.NotPermitted:
		problem.Name = "NotAllowedException"
	}

	return problem
}

// withDeleted lets an endpoint find soft-deleted versions. Records may still have a schema that references one.
func withDeleted(e endpoint) endpoint {
	return func(c *call) (any, error) {
		c.query = url.Values{"deleted": {"true"}}
		return e(c)
	}
}

func referencesOf(find func(*call) (schemaResponse, error)) endpoint {
	return func(c *call) (any, error) {
		found, err := find(c)
		if err != nil {
			return nil, err
		}

		// A reference is in the context of its own schema, even if the client's URL names another.
		context, _ := catalog.Split(cmp.Or(found.Subject, c.scope()))
		references := []artifactReference{}
		for _, r := range found.References {
			referenced, name := catalog.Split(catalog.Qualify(context, r.Subject))
			if own, _ := catalog.Split(c.qualify("")); referenced != own {
				name = ":" + referenced + ":" + name
			}

			version := strconv.Itoa(int(r.Version))
			references = append(references, artifactReference{Group: "default", Artifact: name, Version: version, Name: r.Name})
		}

		return references, nil
	}
}

// listArtifacts lists the subjects. Clients try their connection with it.
func (c *call) listArtifacts() (any, error) {
	type artifact struct {
		ID string `json:"id"`
	}

	subjects, err := c.findSubjects()
	artifacts := client.Map(subjects, func(subject string) artifact { return artifact{subject} })
	return map[string]any{"count": len(artifacts), "artifacts": page(c, artifacts)}, err
}

func (c *call) refuseApicurio() (any, error) {
	return nil, catalog.Errorf(catalog.NotPermitted,
		"This registry serves only the part of Apicurio's API that reads schemas by id, below %s. "+
			"To write records or register schemas, use Confluent's converter.", apicurioPath)
}
