package oracle

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
)

const (
	registryHost = "registry"
	registryURL  = "http://" + registryHost + ":8081"
	// frameBytes are the magic byte and the id of the schema.
	frameBytes = 5
)

// inAvro gives all topics of a shape values in Avro.
func inAvro(shape func(*generator)) func(*generator) {
	return func(g *generator) {
		shape(g)
		g.step("avro")

		g.usesAvro = true
		for i, statement := range g.statements {
			g.statements[i] = strings.Replace(statement, "value_format='JSON'", "value_format='AVRO'", 1)
		}
	}
}

// schemas is a schema registry in the simulated network, and the user's client of it.
type schemas struct {
	client *sr.Client
	stop   func()
	// versions are the schemas of the input. Its records take them in turn.
	versions []version
	// known has the schemas that the reader has met, by their ids. Only its goroutine uses it.
	known map[int]*avro.Schema
}

type version struct {
	id     int
	schema *avro.Schema
	fields []string
}

// startRegistry starts a registry, and makes the run write and read Avro.
func (r *run) startRegistry() error {
	options, err := registry.ParseOptions(map[string]string{"listeners": registryURL}, "")
	if err != nil {
		return err
	}
	options.HTTP.Insecure = true // only the simulated network reaches it

	host := r.cluster.Net.Spawn(registryHost)
	server, err := registry.New(options, service.Env{
		Client:  map[string]string{"bootstrap.servers": strings.Join(r.cluster.Servers(), ",")},
		Listen:  host.Listen,
		Dial:    host.Dial,
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	})
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(context.Background())
	r.processes.Go(func() { server.Run(ctx) })
	r.schemas = &schemas{stop: cancel, known: map[int]*avro.Schema{}}
	r.topics.encode = r.schemas.encode
	if r.schemas.client, err = sr.NewClient(sr.URLs(registryURL), sr.HTTPClient(r.web())); err != nil {
		return err
	}

	first := []string{"n", "total", "ref", "t"}
	second := []string{"unused", "t", "ref", "total", "n"}
	if r.hasDoubles {
		first, second = append(first, "price"), append(second, "price")
	}
	return errors.Join(r.schemas.register(r.inputs, first), r.schemas.register(r.inputs, second))
}

// register adds a version with some fields to the subjects of the inputs.
func (s *schemas) register(inputs []*input, fields []string) (err error) {
	kinds := map[string]string{
		"n": `"long"`, "total": `"long"`, "t": `"long"`, "price": `"double"`,
		"ref": `["null", "string"]`, "unused": `"string", "default": ""`,
	}

	var declared []string
	for _, name := range fields {
		declared = append(declared, fmt.Sprintf(`{"name": %q, "type": %s}`, name, kinds[name]))
	}
	text := `{"type": "record", "name": "Row", "fields": [` + strings.Join(declared, ", ") + `]}`

	v := version{fields: fields}
	v.schema, err = avro.Parse(text)
	for _, in := range inputs {
		err = errors.Join(err, retry(func(ctx context.Context) error {
			created, err := s.client.CreateSchema(ctx, in.topic+"-value", sr.Schema{Schema: text})
			v.id = created.ID
			return err
		}))
	}

	s.versions = append(s.versions, v)
	return err
}

// encode returns the value of an input record.
func (s *schemas) encode(r record) ([]byte, error) {
	if r.deleted {
		return nil, nil
	}

	all := map[string]any{
		"n": r.N, "total": r.Total, "t": r.time, "price": r.Price, "ref": regroup(referenceKeys)(r.key, r.row), "unused": "x",
	}
	v, values := s.versions[int(r.Total)%len(s.versions)], map[string]any{}
	for _, name := range v.fields {
		values[name] = all[name]
	}
	return v.schema.AppendEncode(binary.BigEndian.AppendUint32([]byte{0}, uint32(v.id)), values)
}

// decode reads the value of an output record.
func (s *schemas) decode(value []byte, to *row) error {
	if len(value) < frameBytes {
		return errors.New("the value names no schema")
	}

	id := int(binary.BigEndian.Uint32(value[1:]))
	if s.known[id] == nil {
		err := retry(func(ctx context.Context) error {
			found, err := s.client.SchemaByID(ctx, id)
			if err == nil {
				s.known[id], err = avro.Parse(found.Schema)
			}
			return err
		})
		if err != nil {
			return err
		}
	}

	var named map[string]any
	if _, err := s.known[id].Decode(value[frameBytes:], &named); err != nil {
		return err
	}
	return convert(named, to)
}
