package catalog

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// rest is a catalog that speaks Iceberg's REST protocol.
type rest struct {
	client *restClient
	files  *warehouse.Files
	// latest keeps each table's files, with their credentials, from one load to the next.
	latest latest
}

// tableResult is the answer to a load, a creation or a commit. The last has no credentials.
type tableResult struct {
	MetadataLocation string            `json:"metadata-location"`
	Metadata         jsontext.Value    `json:"metadata"`
	Config           map[string]string `json:"config"`
	Credentials      []struct {
		Prefix string            `json:"prefix"`
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

func openREST(env connect.Env, files *warehouse.Files, properties map[string]string) (Catalog, error) {
	client, err := newRESTClient(env, properties)
	if err != nil {
		return nil, err
	}

	return &rest{client: client, files: files}, nil
}

func (c *rest) Check(ctx context.Context, name connect.TableName) error {
	return failure("check", name, c.check(ctx, name))
}

func (c *rest) Load(ctx context.Context, name connect.TableName) (*Table, error) {
	t, err := c.load(ctx, name)
	return t, failure("load", name, err)
}

func (c *rest) Create(
	ctx context.Context, name connect.TableName, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string,
) (*Table, error) {
	t, err := c.create(ctx, name, schema, spec, properties)
	return t, failure("create", name, err)
}

func (c *rest) Commit(ctx context.Context, base *Table, change metadata.Change) (*Table, error) {
	t, err := c.commit(ctx, base, change)
	return t, failure("commit to", base.Name, err)
}

func (c *rest) Drop(ctx context.Context, name connect.TableName) error {
	return failure("drop", name, c.drop(ctx, name))
}

func (c *rest) Close() {
	c.client.close()
	c.files.Close()
}

// check cannot test the right to commit, because the protocol has no request for that.
func (c *rest) check(ctx context.Context, name connect.TableName) error {
	t, err := c.load(ctx, name)
	if errors.Is(err, ErrNoTable) {
		return nil
	}
	if err != nil {
		return err
	}

	current := t.Metadata.Current()
	if current == nil || current.ManifestList == "" {
		return nil
	}
	return t.Files.GetRange(ctx, current.ManifestList, 0, make([]byte, 1))
}

func (c *rest) load(ctx context.Context, name connect.TableName) (*Table, error) {
	server, result, err := c.fetch(ctx, name)
	if err != nil {
		return nil, err
	}

	return c.open(name, server, result)
}

func (c *rest) fetch(ctx context.Context, name connect.TableName) (*restServer, *tableResult, error) {
	server, err := c.serverFor(ctx, name)
	if err != nil {
		return nil, nil, err
	}

	result := new(tableResult)
	err = c.client.call(ctx, http.MethodGet, server.table(name), nil, result)
	if isMissing(err) {
		return nil, nil, ErrNoTable
	}
	return server, result, err
}

func (c *rest) create(
	ctx context.Context, name connect.TableName, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string,
) (*Table, error) {
	if err := metadata.CheckProperties(properties); err != nil {
		return nil, err
	}

	server, err := c.serverFor(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := c.createNamespace(ctx, server, name.Namespace); err != nil {
		return nil, err
	}

	versioned := map[string]string{metadata.KeyFormatVersion: strconv.Itoa(metadata.FormatVersion)}
	maps.Copy(versioned, properties)
	request := object{"name": name.Name, "schema": schema, "partition-spec": spec, "properties": versioned, "stage-create": false}

	result := new(tableResult)
	err = c.client.call(ctx, http.MethodPost, server.namespace(name.Namespace)+"/tables", request, result)
	if statusOf(err) == http.StatusConflict {
		return nil, fmt.Errorf("%w (%w)", ErrConflict, err)
	}
	if err != nil {
		return nil, err
	}

	return c.open(name, server, result)
}

// createNamespace asks first, because a writer may lack the right to create a namespace that exists. If it also lacks
// the right to ask, the creation of the table will tell.
func (c *rest) createNamespace(ctx context.Context, server *restServer, levels []string) error {
	err := c.client.call(ctx, http.MethodGet, server.namespace(levels), nil, nil)
	if connect.IsRetriable(err) {
		return err
	}
	if statusOf(err) != http.StatusNotFound {
		return nil
	}

	if len(levels) > 1 {
		if err := c.createNamespace(ctx, server, levels[:len(levels)-1]); err != nil {
			return err
		}
	}

	err = c.client.call(ctx, http.MethodPost, server.namespaces(), object{"namespace": levels, "properties": object{}}, nil)
	if err != nil && statusOf(err) != http.StatusConflict {
		return fmt.Errorf("create its namespace: %w", err)
	}
	return nil
}

func (c *rest) commit(ctx context.Context, base *Table, change metadata.Change) (*Table, error) {
	request, err := commitRequest(base, change)
	if err != nil {
		return nil, err
	}

	server, err := c.serverFor(ctx, base.Name)
	if err != nil {
		return nil, err
	}

	var result tableResult
	if err := c.client.call(ctx, http.MethodPost, server.table(base.Name), request, &result); err != nil {
		return nil, c.explainCommit(ctx, base.Name, change, err)
	}

	next, err := metadata.Parse(result.Metadata)
	if err != nil {
		return nil, connect.Retriable(fmt.Errorf("the catalog's answer: %w", err)) // the commit has probably landed
	}
	return &Table{Name: base.Name, MetadataLocation: result.MetadataLocation, Metadata: next, Files: base.Files}, nil
}

func (c *rest) explainCommit(ctx context.Context, name connect.TableName, change metadata.Change, err error) error {
	switch status := statusOf(err); {
	case status == http.StatusConflict:
		return fmt.Errorf("%w (%w)", ErrConflict, err)
	case isMissing(err):
		return ErrNoTable
	case status != http.StatusBadRequest || change.Snapshot == nil:
		return err
	}

	// A commit to another branch takes the next sequence number without moving main. No requirement covers that, and most
	// catalogs call the request invalid.
	current, failed := c.load(ctx, name)
	if failed != nil {
		return failed
	}
	if current.Metadata.LastSequenceNumber >= change.Snapshot.SequenceNumber {
		return fmt.Errorf("%w (%w)", ErrConflict, err)
	}
	return err
}

// drop leaves the files to the catalog. Only that knows which other tables are in the same place.
func (c *rest) drop(ctx context.Context, name connect.TableName) error {
	t, err := c.load(ctx, name)
	if errors.Is(err, ErrNoTable) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := checkPurge(t.Metadata); err != nil {
		return err
	}

	server, err := c.serverFor(ctx, name)
	if err != nil {
		return err
	}

	err = c.client.call(ctx, http.MethodDelete, server.table(name)+"?purgeRequested=true", nil, nil)
	switch {
	case err == nil, isMissing(err):
		c.latest.set(name, nil)
		return nil
	case connect.IsRetriable(err):
		return err
	}
	return fmt.Errorf("%w; if the catalog does not purge files, drop the table with its own tools", err)
}

func (c *rest) serverFor(ctx context.Context, name connect.TableName) (*restServer, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}

	return c.client.configure(ctx)
}

// open returns the table in the answer to a load or a creation.
func (c *rest) open(name connect.TableName, server *restServer, result *tableResult) (*Table, error) {
	found, err := metadata.Parse(result.Metadata)
	if err != nil {
		return nil, err
	}

	t := &Table{Name: name, MetadataLocation: result.MetadataLocation, Metadata: found}
	if known := c.latest.get(name); known != nil && known.Metadata.Location == found.Location {
		t.Files = known.Files
	} else {
		t.Files = c.files.ForTable(found.Location, func(ctx context.Context) (warehouse.Grant, error) {
			return c.renew(ctx, name)
		})
	}

	t.Files.Accept(result.grant(server))
	c.latest.set(name, t)
	return t, nil
}

func (c *rest) renew(ctx context.Context, name connect.TableName) (warehouse.Grant, error) {
	server, result, err := c.fetch(ctx, name)
	if errors.Is(err, ErrNoTable) { // which would pass for a missing file
		err = errors.New("the table was dropped")
	}
	if err != nil {
		return warehouse.Grant{}, fmt.Errorf("renew the credentials for the files of %s: %w", name, err)
	}

	return result.grant(server), nil
}

func (r *tableResult) grant(server *restServer) warehouse.Grant {
	grant := warehouse.Grant{Properties: maps.Clone(server.properties), ByPrefix: map[string]map[string]string{}}
	maps.Copy(grant.Properties, r.Config)

	for _, credential := range r.Credentials {
		grant.ByPrefix[credential.Prefix] = credential.Config
	}
	return grant
}
