package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/sql"
)

// processingLog is the topic in which queries report records.
const processingLog = "processing-log"

// openServer returns a SQL server.
func (in *instance) openServer(p *process) (serve func(context.Context) error, err error) {
	r := in.r
	properties := map[string]string{
		"listeners":                          in.url(),
		"klamm.postgres.listener":            "",
		"klamm.persistent.memory.bytes":      fmt.Sprint(memoryBytes),
		"ksql.logging.processing.topic.name": processingLog,
		"commit.interval.ms":                 fmt.Sprint(r.commitInterval.Milliseconds()),
		"num.stream.threads":                 fmt.Sprint(r.threads),
		"num.standby.replicas":               fmt.Sprint(r.standbys),
		sql.KeyStateDir:                      in.dir,
	}
	if r.isStandard() {
		properties["klamm.dialect"] = "standard"
	} else {
		properties["auto.offset.reset"] = "earliest"
	}
	if r.hazard.atLeastOnce {
		properties["processing.guarantee"] = "at_least_once"
	}
	if r.usesAvro {
		properties[sql.KeyRegistryURL] = registryURL
	}
	if r.fromEnd {
		properties["auto.offset.reset"] = "latest"
	}

	options, err := sql.ParseOptions(properties, "")
	if err != nil {
		return nil, err
	}
	options.HTTP.Insecure = true // only the simulated network reaches it

	server, err := sql.New(options, service.Env{
		Client:  map[string]string{"bootstrap.servers": strings.Join(r.cluster.Servers(), ",")},
		Listen:  p.Listen,
		Dial:    p.Dial,
		Logger:  p.logger,
		Metrics: prometheus.NewRegistry(),
	})
	return func(ctx context.Context) error {
		server.Run(ctx)
		return nil
	}, err
}

// isStandard reports whether the queries are in the standard dialect, and get no setting that changes their results. That is so
// for two of three seeds without a hazard. The hazards expect the warnings of ksqlDB's dialect, a push query starts at the end,
// and the reader of Avro knows only ksqlDB's type for a sum.
func (s *scenario) isStandard() bool {
	return s.hazard.name == "none" && s.push == "" && !s.usesAvro && s.seed%3 != 0
}

func (in *instance) url() string { return "http://" + in.name + ":8088" }

// refusedError is the answer of a server that does not accept a statement.
type refusedError struct{ error }

// entity has the parts of a server's answer that tell a user about problems.
type entity struct {
	Warnings          []struct{ Message string }
	QueryDescriptions []struct{ State, Statistics string }
}

// execute sends a statement to the first server.
func (r *run) execute(statement string) error {
	r.journal.say("%s", statement)
	_, err := r.fleet[0].ask(statement)
	return err
}

// ask sends a statement, and notes its warnings.
func (in *instance) ask(statement string) (entities []entity, err error) {
	request, err := json.Marshal(map[string]string{"ksql": statement})
	if err != nil {
		return nil, err
	}

	client := in.r.web()
	client.Timeout = time.Minute
	response, err := client.Post(in.url()+"/ksql", "application/json", bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusBadRequest:
		return nil, refusedError{errors.New(string(body))}
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s: %s", response.Status, body)
	}
	if err := json.Unmarshal(body, &entities); err != nil {
		return nil, err
	}

	for _, e := range entities {
		for _, warning := range e.Warnings {
			in.r.journal.note(in.name, notice{warned, "the statement warns: " + warning.Message})
		}
	}
	return entities, nil
}

// noteQueryStates adds what a server says about its queries to the notices. A count of 0 warns of nothing.
func (in *instance) noteQueryStates() {
	if !in.running() || !in.r.isSQL() {
		return
	}

	entities, _ := in.ask("SHOW QUERIES EXTENDED;") // a server that does not answer has said nothing
	harmless := regexp.MustCompile(`^[a-z ]+ 0$|^lag \d+$|RUNNING$`)
	for _, e := range entities {
		for _, query := range e.QueryDescriptions {
			parts := slices.DeleteFunc(strings.Split(query.Statistics, ", "), harmless.MatchString)
			n := notice{warned, "status: " + strings.Join(parts, ", ")}
			if query.State != "RUNNING" {
				n.kind = failed
			}
			if len(parts) > 0 {
				in.r.journal.note(in.name, n)
			}
		}
	}
}
