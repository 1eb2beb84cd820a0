package convert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/registryconfig"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/values"
)

// format is what differs between the converters that use a schema registry.
type format interface {
	// derive returns the text of the schema to register for a Connect schema.
	derive(s *connect.Schema) (string, error)
	// compile prepares a schema from the registry for use.
	compile(s schema.Schema) (codec, error)
}

// codec converts the payloads of one schema from the registry.
type codec interface {
	Append(dst []byte, s *connect.Schema, v any) ([]byte, error)
	Read(payload []byte) (*connect.Schema, any, error)
}

// registryConverter writes Confluent's wire format: the id of a schema in the registry, and then the payload.
type registryConverter struct {
	format   format
	typ      schema.Type
	part     schema.Part
	config   connect.Config
	strategy schema.Strategy
	client   *registryclient.Client
	resolver *registryclient.Resolver[codec]
	writers  mapping.Cache[writerKey, writer]
	ids      mapping.Cache[[2]string, int] // by subject and text, for sources that build a schema for each record
	buffer   []byte
}

type writerKey struct {
	topic  string
	schema *connect.Schema
}

type writer struct {
	header schema.Header
	codec  codec
}

// registryPlugin describes a converter with the keys that all formats have, and with its own.
func registryPlugin(class string, t schema.Type, newFormat func(settings) format, own ...connect.Key) Plugin {
	flag := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Doc: doc}
	}
	strategy := func(part schema.Part) connect.Key {
		return connect.Key{
			Name: string(part) + ".subject.name.strategy", Type: connect.KeyClass, Default: string(schema.TopicNameStrategy),
			Doc:      "How to name the subject of a " + string(part) + ".",
			Validate: func(name string) error { _, err := schema.ParseStrategy(name); return err },
		}
	}
	keys := append([]connect.Key{
		{
			Name: registryclient.KeyURL, Type: connect.KeyList, Required: true, Importance: connect.High,
			Doc: "The URLs of the schema registry. By default the worker's, with the worker's login.",
		},
		{Name: registryclient.KeyLogin, Type: connect.KeyPassword, Doc: "NAME:PASSWORD for the registry."},
		{Name: registryclient.KeyToken, Type: connect.KeyPassword, Doc: "A bearer token for the registry."},
		{Name: "basic.auth.credentials.source", Values: []string{"URL", "USER_INFO"}, Doc: "Has no effect: both sources are read."},
		{Name: "bearer.auth.credentials.source", Values: []string{"STATIC_TOKEN"}, Doc: "Where the bearer token comes from."},
		{Name: registryPrefix + "*", Type: connect.KeyPassword, Doc: "Kafka's ssl keys and the login, for the registry."},
		flag("auto.register.schemas", "true", "Whether to register schemas that the subject lacks."),
		flag("use.latest.version", "false", "Whether to write with the subject's latest version. Needs auto.register.schemas=false."),
		flag("normalize.schemas", "false", "Whether the registry ignores differences in a schema that have no meaning."),
		{Name: "use.schema.id", Type: connect.KeyInt, Default: "-1", Doc: "The schema to write with. Needs auto.register.schemas=false."},
		{Name: "rule.executors", Unsupported: "data contract rules and encryption are not available"},
		strategy(schema.Key), strategy(schema.Value),
	}, own...)
	open := func(config settings, part schema.Part) (Converter, error) {
		return newRegistryConverter(config.Config, config.home, part, t, newFormat(config))
	}
	definition := connect.Definition{Class: class, Keys: keys, Validate: checkRegistrySecurity}
	return Plugin{Definition: definition, ForRecords: true, open: open}
}

// unsupportedFlag defines a boolean key of Confluent's converters that works with only one value.
func unsupportedFlag(name, value string) connect.Key {
	return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Unsupported: "only " + value + " is available"}
}

func newRegistryConverter(
	config connect.Config, home HomeRegistry, part schema.Part, t schema.Type, f format,
) (Converter, error) {
	get := func(key string) string { return registryKey(config, key) }
	options, err := registryconfig.Options(get, slog.New(slog.DiscardHandler))
	if err == nil {
		err = home.lend(config, &options)
	}
	if err != nil {
		return nil, err
	}
	c := &registryConverter{
		format:  f,
		typ:     t,
		part:    part,
		config:  config,
		writers: mapping.Cache[writerKey, writer]{},
		ids:     mapping.Cache[[2]string, int]{},
	}
	if c.client, err = registryclient.New(options); err != nil {
		return nil, &connect.KeyError{Key: registryclient.KeyURL, Reason: err.Error()}
	}
	c.strategy, _ = schema.ParseStrategy(config.String(string(part) + ".subject.name.strategy")) // the key has checked it
	c.resolver = registryclient.NewResolver(c.client, func(found schema.Type, text string, imports []schema.Import) (codec, error) {
		if found != t {
			return nil, fmt.Errorf("its type is %s, and this converter is for %s", found, t)
		}
		parsed, err := formats.Parse(t, text, imports)
		if err != nil {
			return nil, err
		}
		return c.format.compile(parsed)
	})
	return c, nil
}

// Encode implements Converter.
func (c *registryConverter) Encode(ctx context.Context, topic string, s *connect.Schema, v any) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	if s == nil {
		if s = primitiveSchema(v); s == nil {
			return nil, fmt.Errorf("a %s without a schema cannot be registered; use JsonConverter", values.Describe(v))
		}
	}
	w, err := c.writers.Get(writerKey{topic, s}, func() (writer, error) { return c.newWriter(ctx, topic, s) })
	if err != nil {
		return nil, err
	}
	out, err := w.codec.Append(w.header.Append(c.buffer[:0]), s, v)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", w.header, err)
	}
	c.buffer = out
	return slices.Clone(out), nil
}

// Decode implements Converter.
func (c *registryConverter) Decode(ctx context.Context, _ string, data []byte) (*connect.Schema, any, error) {
	if data == nil {
		return nil, nil, nil
	}
	header, payload, err := schema.ParseHeader(data)
	if err != nil {
		return nil, nil, fmt.Errorf("%w; choose the converter that matches the topic's format", err)
	}
	codec, err := c.resolver.Resolve(ctx, header, "")
	if err != nil {
		return nil, nil, classify(err)
	}
	s, v, err := codec.Read(payload)
	if err != nil {
		return nil, nil, fmt.Errorf("schema %s: %w", header, err)
	}
	return s, v, nil
}

// EncodeWithHeaders implements HeaderUser. It adds none.
func (c *registryConverter) EncodeWithHeaders(
	ctx context.Context, topic string, s *connect.Schema, v any,
) ([]byte, []Header, error) {
	data, err := c.Encode(ctx, topic, s, v)
	return data, nil, err
}

// DecodeWithHeaders implements HeaderUser. Newer clients identify the schema in a header.
func (c *registryConverter) DecodeWithHeaders(
	ctx context.Context, topic string, data []byte, headers []Header,
) (*connect.Schema, any, error) {
	name := schema.ValueHeader
	if c.part == schema.Key {
		name = schema.KeyHeader
	}

	for _, h := range slices.Backward(headers) {
		if h.Key == name && data != nil {
			return c.Decode(ctx, topic, slices.Concat(h.Value, data))
		}
	}
	return c.Decode(ctx, topic, data)
}

func (c *registryConverter) newWriter(ctx context.Context, topic string, s *connect.Schema) (w writer, err error) {
	text, err := c.format.derive(s)
	if err != nil {
		return w, err
	}
	parsed, err := formats.Parse(c.typ, text, nil)
	if err != nil {
		return w, fmt.Errorf("the record's schema is not valid in %s: %w", c.typ, err)
	}
	subject, err := c.strategy.Subject(topic, c.part, cmp.Or(parsed.Name(), s.Name))
	if err != nil {
		return w, err
	}
	id, err := c.ids.Get([2]string{subject, text}, func() (int, error) { return c.findID(ctx, subject, text) })
	if err == nil {
		w.header.ID = int32(id)
		w.codec, err = c.resolver.Resolve(ctx, w.header, "")
	}
	if err != nil {
		return w, fmt.Errorf("subject %q: %w", subject, classify(err))
	}
	return w, nil
}

func (c *registryConverter) findID(ctx context.Context, subject, text string) (int, error) {
	if c.config.Bool("normalize.schemas") {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	s := sr.Schema{Schema: text}
	if err := s.Type.UnmarshalText([]byte(c.typ)); err != nil {
		return 0, err
	}
	switch id := int(c.config.Int("use.schema.id")); {
	case c.config.Bool("auto.register.schemas"):
		return c.client.RegisterSchema(ctx, subject, s, -1, -1)
	case id >= 0:
		return id, nil
	case c.config.Bool("use.latest.version"):
		found, err := c.client.SchemaByVersion(ctx, subject, -1)
		return found.ID, err
	}
	found, err := c.client.LookupSchema(ctx, subject, s)
	if registryclient.IsNotFound(err) {
		err = errors.Join(err, errors.New("register the schema, or set auto.register.schemas=true"))
	}
	return found.ID, err
}

func (c *registryConverter) checkRegistry(ctx context.Context) error {
	_, err := c.client.SupportedTypes(ctx)
	// The user may have rights only on subjects.
	if refusal, ok := errors.AsType[*sr.ResponseError](err); err == nil || ok && refusal.StatusCode == http.StatusForbidden {
		return nil
	}
	return classify(err)
}

// classify makes an error of the registry's client retriable, unless it is a verdict on the schema.
func classify(err error) error {
	if registryclient.IsVerdict(err) {
		return err
	}
	return connect.Retriable(fmt.Errorf("%w: %w", schema.ErrUnavailable, registryclient.Brief(err)))
}

// primitiveSchema returns a schema for a value that has none, or nil if the value is not primitive.
func primitiveSchema(v any) *connect.Schema {
	switch t := values.TypeOf(v); t {
	case "", connect.TypeArray, connect.TypeMap:
		return nil
	case connect.TypeStruct:
		return v.(*connect.Struct).Schema
	default:
		return &connect.Schema{Type: t}
	}
}

// scrubKey defines the key that turns the scrubbing of names on.
func scrubKey() connect.Key {
	return connect.Key{
		Name: "scrub.invalid.names", Type: connect.KeyBoolean, Default: "false",
		Doc: "Whether to replace the characters that the format does not allow in names.",
	}
}

const keyIgnoreDefault = "ignore.default.for.nullables"

func ignoreDefaultKey() connect.Key {
	return connect.Key{
		Name: keyIgnoreDefault, Type: connect.KeyBoolean, Default: "true",
		Doc: "Whether null stays null in an optional field with a default.",
	}
}

// nullableDefaults returns the defaults of a converter that has ignoreDefaultKey.
func nullableDefaults(s settings) *connect.Defaults {
	return s.defaultsIf(!s.Bool(keyIgnoreDefault), keyIgnoreDefault+"=true")
}
