package subjects

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/security/auth"
)

// Draft is a schema that is about to be registered, checked or compared.
type Draft struct {
	// File is where the text is from, for messages and for its extension.
	File string
	Text string
	// Type is the format. If it is empty, File or Text decides.
	Type schema.Type
	// References may have the version Latest.
	References []Reference
	// Normalize asks the registry to sort everything whose order has no meaning.
	Normalize bool
}

// Resolve returns the draft as a version of subject, with its format and all its references. An import of a .proto file or a
// $ref that no reference covers gets the latest version of the subject with its name, if there is one.
func (r *Registry) Resolve(ctx context.Context, subject string, d Draft) (v Version, err error) {
	v = Version{Subject: subject, Type: d.Type, Schema: d.Text, References: []Reference{}}
	if strings.TrimSpace(d.Text) == "" {
		return v, &failure.Error{Code: failure.CodeInput, What: d.File + " is empty"}
	}
	if v.Type == "" {
		if v.Type, err = InferType(d.File, d.Text); err != nil {
			f := failure.Input(err, "could not tell the format of %s", d.File)
			f.Try = "--type avro, --type protobuf or --type json"
			return v, f
		}
	}
	for _, ref := range d.References {
		found, err := r.Get(ctx, ref.Subject, ref.Version, false)
		if err != nil {
			return v, err
		}
		v.References = append(v.References, Reference{Name: ref.Name, Subject: ref.Subject, Version: found.Version})
	}
	names := importNames(v.Type, d.Text)
	if len(names) > schema.MaxImports {
		return v, failure.Input(schema.ErrTooLarge, "%s has more than %d imports", d.File, schema.MaxImports)
	}
	for _, name := range names {
		if slices.ContainsFunc(v.References, func(ref Reference) bool { return ref.Name == name }) {
			continue
		}
		imported := strings.TrimPrefix(name, "./")
		found, err := r.api.SchemaByVersion(ctx, imported, Latest)
		if err == nil {
			v.References = append(v.References, Reference{Name: name, Subject: imported, Version: found.Version})
		} else if errorCode(err) == 0 { // otherwise the parser says whether the schema needs it
			return v, r.failed(err, "could not look up the import %s", name)
		}
	}
	return v, nil
}

// InferType returns the format of a schema by the extension of its file, or else by its content.
func InferType(file, source string) (schema.Type, error) {
	extension := strings.ToLower(filepath.Ext(file))
	switch start := strings.TrimSpace(source); {
	case extension == ".avsc":
		return schema.Avro, nil
	case extension == ".proto":
		return schema.Protobuf, nil
	case extension != ".json" && strings.IndexAny(start, `{["`) != 0:
		return schema.Protobuf, nil
	}
	var document any
	if err := text.UnmarshalJSON([]byte(source), &document); err != nil {
		return "", err
	}
	object, isObject := document.(map[string]any)
	if _, isBool := document.(bool); !isObject && !isBool {
		return schema.Avro, nil
	}
	kind, _ := object["type"].(string)
	_, namesItems := object["items"].(string)
	switch {
	case object["$schema"] != nil:
		return schema.JSON, nil
	case namesItems, object["logicalType"] != nil:
		return schema.Avro, nil
	case slices.Contains([]string{"record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"}, kind):
		return schema.Avro, nil
	case slices.Contains([]string{"string", "boolean", "null", "array"}, kind):
		return "", errors.New("it can be Avro or JSON Schema")
	case object["fields"] != nil && kind != "object":
		return schema.Avro, nil
	}
	return schema.JSON, nil
}

// protoToken matches the comments, imports and other strings of a .proto file, so that an import inside one of the others is skipped.
var protoToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`//.*|(?s:/\*.*?\*/)|\bimport\s*(?:public|weak)?\s*["']([^"'\n]+)["']|"(?:[^"\\\n]|\\.)*"`)
})

// importNames returns the names of the other files that a schema uses.
func importNames(t schema.Type, source string) []string {
	names := map[string]bool{}
	switch t {
	case schema.Protobuf:
		for _, match := range protoToken().FindAllStringSubmatch(source, -1) {
			names[match[1]] = !protobuf.IsBuiltIn(match[1])
		}
	case schema.JSON:
		var document any
		_ = text.UnmarshalJSON([]byte(source), &document) // the parser reports it
		collectRefs(document, names)
	}
	maps.DeleteFunc(names, func(name string, needed bool) bool { return !needed || strings.Trim(path.Clean(name), "./") == "" })
	return slices.Sorted(maps.Keys(names))
}

func collectRefs(value any, names map[string]bool) {
	switch value := value.(type) {
	case map[string]any:
		if ref, ok := value["$ref"].(string); ok {
			name, _, _ := strings.Cut(ref, "#")
			names[name] = true
		}
		for _, member := range value {
			collectRefs(member, names)
		}
	case []any:
		for _, item := range value {
			collectRefs(item, names)
		}
	}
}

// Verdict says whether a subject accepts a schema.
type Verdict struct {
	Subject    string      `json:"subject"`
	Type       schema.Type `json:"type"`
	Compatible bool        `json:"compatible"`
	// Exists reports whether the subject had the schema already.
	Exists bool `json:"exists"`
	// Version and ID are null unless the schema is registered.
	Version    *int        `json:"version"`
	ID         *int        `json:"id"`
	References []Reference `json:"references"`
	Problems   []string    `json:"problems"`
}

// Failure returns the failure for a schema that is not compatible, or nil.
func (v Verdict) Failure(file string) error {
	if v.Compatible {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: file + " is not compatible with subject " + v.Subject,
		Why:  strings.Join(v.Problems, "\n"),
		Try:  "change the schema; klamm schema compat " + humanize.Quote(v.Subject) + " shows the level that it must meet",
	}
}

// Check returns whether the registry would accept a draft as the next version of a subject. It changes nothing.
func (r *Registry) Check(ctx context.Context, subject string, d Draft) (Verdict, error) {
	return r.submit(ctx, subject, d, false)
}

// Create registers a draft as the next version of a subject, unless the subject has it already or it is not compatible.
func (r *Registry) Create(ctx context.Context, subject string, d Draft) (Verdict, error) {
	return r.submit(ctx, subject, d, true)
}

func (r *Registry) submit(ctx context.Context, subject string, d Draft, register bool) (Verdict, error) {
	if err := r.checkName(ctx, subject); err != nil {
		return Verdict{}, err
	}

	v, err := r.Resolve(ctx, subject, d)
	if err != nil {
		return Verdict{}, err
	}
	if d.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	request := sr.Schema{Schema: v.Schema, References: v.References}
	if err := request.Type.UnmarshalText([]byte(v.Type)); err != nil {
		return Verdict{}, failure.Invalid("%s", err)
	}
	verdict := Verdict{Subject: subject, Type: v.Type, Compatible: true, References: v.References, Problems: []string{}}
	found, err := r.api.LookupSchema(ctx, subject, request)
	switch {
	case err == nil:
		verdict.Exists, verdict.Version, verdict.ID = true, &found.Version, &found.ID
		return verdict, nil
	case !registryclient.IsNotFound(err):
		return verdict, r.failed(err, "could not use %s for subject %s", d.File, subject)
	case !register:
		return verdict, r.judge(ctx, &verdict, v, request, d.File)
	}
	id, err := r.api.RegisterSchema(ctx, subject, request, -1, -1)
	refusal, _ := errors.AsType[*sr.ResponseError](err)
	conflict := refusal != nil && refusal.StatusCode == http.StatusConflict
	if conflict && r.judge(ctx, &verdict, v, request, d.File) == nil && !verdict.Compatible {
		return verdict, nil // it has the same problems as the refusal, one by one
	}
	if err != nil {
		return verdict, r.failed(err, "could not register %s under subject %s", d.File, subject)
	}
	verdict.ID = &id
	if found, err = r.api.LookupSchema(ctx, subject, request); err == nil { // older registries answer only with the id
		verdict.Version = &found.Version
	}
	return verdict, nil
}

// checkName refuses a name with a stray space, unless a subject has it already.
func (r *Registry) checkName(ctx context.Context, subject string) error {
	if subject == auth.TrimName(subject) {
		return nil
	}

	_, err := r.api.SubjectVersions(ctx, subject)
	switch {
	case registryclient.IsNotFound(err):
		return failure.Invalid("%v", auth.CheckName("subject", subject))
	case err != nil:
		return r.failed(err, "could not read subject %s", subject)
	}
	return nil
}

// judge asks the registry whether a schema that the subject lacks is compatible with it.
func (r *Registry) judge(ctx context.Context, verdict *Verdict, v Version, request sr.Schema, file string) error {
	const byLevel = -2 // the subject's level decides which versions count
	result, err := r.api.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), v.Subject, byLevel, request)
	if err != nil && errorCode(err) != codeSubjectNotFound {
		return r.failed(err, "could not check %s against subject %s", file, v.Subject)
	}
	if err != nil || !result.Is {
		// A registry may call an invalid schema incompatible, and may not parse one for a new subject.
		if _, err := r.parse(ctx, v, file); err != nil {
			return err
		}
	}
	verdict.Compatible = result.Is || err != nil
	for _, message := range result.Messages {
		if problem := readableProblem(message); problem != "" {
			verdict.Problems = append(verdict.Problems, problem)
		}
	}
	return nil
}

// readableProblem removes the notation of Confluent's messages. It returns "" for those that only repeat the old schema or a setting.
func readableProblem(message string) string {
	if strings.HasPrefix(message, "{oldSchema:") || strings.HasPrefix(message, "{validateFields:") {
		return ""
	}
	if version, ok := strings.CutPrefix(message, "{oldSchemaVersion: "); ok {
		return "compared with version " + strings.TrimSuffix(version, "}")
	}
	if match := problemNotation().FindStringSubmatch(message); match != nil {
		return match[2] + " (" + match[1] + ")"
	}
	return message
}

var problemNotation = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)^\{errorType:["'](\w+)["'], description:["'](.*?)["'](?:, additionalInfo:.*)?\}$`)
})
