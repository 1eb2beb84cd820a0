package rest

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/connect/group"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

func (a *API) routes() map[string]endpoint {
	const c = " /connectors/{name}"
	return map[string]endpoint{
		"GET /{$}":         a.root,
		"GET /health":      a.health,
		"GET /connectors":  a.list,
		"POST /connectors": a.create,

		"GET" + c:               a.show(configBytes, func(c store.Connector) any { return a.herder.Describe(c) }),
		"GET" + c + "/config":   a.show(configBytes, func(c store.Connector) any { return a.herder.Describe(c).Config }),
		"GET" + c + "/tasks":    a.show(tasksBytes, func(c store.Connector) any { return a.herder.DescribeTasks(c) }),
		"PUT" + c + "/config":   a.putConfig,
		"PATCH" + c + "/config": a.patchConfig,
		"DELETE" + c:            a.delete,

		"GET" + c + "/status":                a.status,
		"GET" + c + "/tasks/{task}/status":   a.taskStatus,
		"POST" + c + "/restart":              a.restart,
		"POST" + c + "/tasks/{task}/restart": a.restartTask,
		"PUT" + c + "/pause":                 a.setTarget(store.Paused, http.StatusAccepted),
		"PUT" + c + "/resume":                a.setTarget(store.Started, http.StatusAccepted),
		"PUT" + c + "/stop":                  a.setTarget(store.Stopped, http.StatusNoContent),

		"GET" + c + "/topics":       a.topics,
		"PUT" + c + "/topics/reset": a.resetTopics,
		"GET" + c + "/offsets":      a.offsets,
		"PATCH" + c + "/offsets":    a.alterOffsets,
		"DELETE" + c + "/offsets":   a.resetOffsets,
		"POST" + c + "/signals":     a.signal,

		"GET /tables":                    a.listTables,
		"GET /tables/defaults":           a.tableDefaults,
		"GET" + c + "/tables/{table}":    a.describeTable,
		"DELETE" + c + "/tables/{table}": a.dropTable,

		"GET /connector-plugins":                 a.listPlugins,
		"GET /connector-plugins/{plugin}/config": a.pluginKeys,
		validationRoute:                          a.validate,

		"GET /admin/loggers":          a.loggers,
		"GET /admin/loggers/{logger}": a.logger,
		"PUT /admin/loggers/{logger}": a.setLogger,
	}
}

func (a *API) root(r *http.Request) (int, any, error) {
	id, err := a.herder.ClusterID(r.Context())
	return http.StatusOK, map[string]string{"version": version.Current, "commit": "klamm", "kafka_cluster_id": id}, err
}

func (a *API) health(*http.Request) (int, any, error) {
	if err := a.herder.Health(); err != nil {
		status, message := "starting", "Worker cannot run connectors yet"
		if statelog.IsTopicError(err) || errors.Is(err, group.ErrRival) {
			status, message = "unhealthy", "Worker has stopped its connectors"
		}

		reason := "; its log says why."
		if a.logins == nil {
			reason = ": " + err.Error()
		}

		return http.StatusServiceUnavailable, map[string]string{"status": status, "message": message + reason}, nil
	}
	const message = "Worker has completed startup and is ready to handle requests."
	return http.StatusOK, map[string]string{"status": "healthy", "message": message}, nil
}

func (a *API) list(r *http.Request) (int, any, error) {
	connectors, err := a.herder.Connectors(r.Context())
	expand := r.URL.Query()["expand"]
	if err != nil || len(expand) == 0 {
		return http.StatusOK, append([]string{}, slices.Sorted(maps.Keys(connectors))...), err
	}
	var statuses map[string]herder.Status
	if slices.Contains(expand, "status") {
		statuses, err = a.herder.Statuses(r.Context(), connectors)
	}
	expanded := map[string]map[string]any{}
	for name, c := range connectors {
		expanded[name] = map[string]any{}
		if status, ok := statuses[name]; ok {
			if err := chargeStatuses(r, status); err != nil {
				return 0, nil, err
			}
			expanded[name]["status"] = status
		}
		if slices.Contains(expand, "info") {
			c = a.herder.WithJavaTasks(c)
			if err := chargeResponse(r, configBytes(c)); err != nil {
				return 0, nil, err
			}
			expanded[name]["info"] = a.herder.Describe(c)
		}
	}
	return http.StatusOK, expanded, err
}

func (a *API) create(r *http.Request) (int, any, error) {
	var body spec.Creation
	if err := readBody(r, &body); err != nil {
		return 0, nil, err
	}
	auditConfig(r, strings.TrimSpace(body.Name), body.Config)
	target, err := body.Target()
	if err != nil {
		return 0, nil, errorf(http.StatusBadRequest, "%v", err)
	}
	info, err := a.herder.Create(r.Context(), strings.TrimSpace(body.Name), body.Config.Set(), target)
	return http.StatusCreated, info, err
}

// show returns the endpoint for a view of a connector. size returns the memory that it takes.
func (a *API) show(size func(store.Connector) int64, view func(store.Connector) any) endpoint {
	return func(r *http.Request) (int, any, error) {
		c, err := a.herder.Connector(r.Context(), r.PathValue("name"))
		if err != nil {
			return 0, nil, err
		}

		c = a.herder.WithJavaTasks(c)
		if err := chargeResponse(r, size(c)); err != nil {
			return 0, nil, err
		}

		return http.StatusOK, view(c), nil
	}
}

func (a *API) putConfig(r *http.Request) (int, any, error) {
	var config spec.Values
	if err := readBody(r, &config); err != nil {
		return 0, nil, err
	}
	auditConfig(r, r.PathValue("name"), config)
	info, created, err := a.herder.Put(r.Context(), r.PathValue("name"), config.Set())
	if created {
		return http.StatusCreated, info, err
	}
	return http.StatusOK, info, err
}

func (a *API) patchConfig(r *http.Request) (int, any, error) {
	var changes spec.Values
	if err := readBody(r, &changes); err != nil {
		return 0, nil, err
	}
	auditConfig(r, r.PathValue("name"), changes)
	info, err := a.herder.Patch(r.Context(), r.PathValue("name"), changes)
	return http.StatusOK, info, err
}

func (a *API) delete(r *http.Request) (int, any, error) {
	return http.StatusNoContent, nil, a.herder.Delete(r.Context(), r.PathValue("name"))
}

func (a *API) status(r *http.Request) (int, any, error) {
	status, err := a.herder.Status(r.Context(), r.PathValue("name"))
	if err != nil {
		return 0, nil, err
	}

	return http.StatusOK, status, chargeStatuses(r, status)
}

func (a *API) taskStatus(r *http.Request) (int, any, error) {
	job, err := taskOf(r)
	if err != nil {
		return 0, nil, err
	}
	status, err := a.herder.Status(r.Context(), job.Connector)
	if err != nil {
		return 0, nil, err
	}
	if job.Task >= len(status.Tasks) {
		return 0, nil, errorf(http.StatusNotFound, "No status found for task %s", job)
	}
	return http.StatusOK, status.Tasks[job.Task], nil
}

func (a *API) restart(r *http.Request) (int, any, error) {
	request := store.Restart{IncludeTasks: isTrue(r, "includeTasks"), OnlyFailed: isTrue(r, "onlyFailed")}
	status, err := a.herder.Restart(r.Context(), r.PathValue("name"), request)
	if request == (store.Restart{}) {
		return http.StatusNoContent, nil, err
	}
	return http.StatusAccepted, status, err
}

func (a *API) restartTask(r *http.Request) (int, any, error) {
	job, err := taskOf(r)
	if err != nil {
		return 0, nil, err
	}
	return http.StatusNoContent, nil, a.herder.RestartTask(r.Context(), job)
}

func (a *API) setTarget(target store.Target, status int) endpoint {
	return func(r *http.Request) (int, any, error) {
		return status, nil, a.herder.SetTarget(r.Context(), r.PathValue("name"), target)
	}
}

func (a *API) topics(r *http.Request) (int, any, error) {
	topics, err := a.herder.Topics(r.Context(), r.PathValue("name"))
	return http.StatusOK, map[string]any{r.PathValue("name"): map[string]any{"topics": topics}}, err
}

func (a *API) resetTopics(r *http.Request) (int, any, error) {
	return http.StatusAccepted, nil, a.herder.ResetTopics(r.Context(), r.PathValue("name"))
}

type offsetsBody struct {
	Offsets []store.Offset `json:"offsets"`
}

func (a *API) offsets(r *http.Request) (int, any, error) {
	offsets, err := a.herder.Offsets(r.Context(), r.PathValue("name"))
	return http.StatusOK, offsetsBody{offsets}, err
}

func (a *API) alterOffsets(r *http.Request) (int, any, error) {
	var body offsetsBody
	if err := readBody(r, &body); err != nil {
		return 0, nil, err
	}
	if len(body.Offsets) == 0 {
		return 0, nil, errorf(http.StatusBadRequest, "Partitions / offsets need to be provided for an alter offsets request")
	}
	for _, o := range body.Offsets {
		store.WithNumbers(o.Partition)
		store.WithNumbers(o.Offset)
	}
	err := a.herder.AlterOffsets(r.Context(), r.PathValue("name"), body.Offsets)
	return http.StatusOK, map[string]string{"message": "The offsets for this connector have been altered successfully"}, err
}

func (a *API) resetOffsets(r *http.Request) (int, any, error) {
	err := a.herder.AlterOffsets(r.Context(), r.PathValue("name"), nil)
	return http.StatusOK, map[string]string{"message": "The offsets for this connector have been reset successfully"}, err
}

// signal is not in Java's API.
func (a *API) signal(r *http.Request) (int, any, error) {
	var signal json.RawMessage
	if err := readBody(r, &signal); err != nil {
		return 0, nil, err
	}
	return http.StatusAccepted, nil, a.herder.Signal(r.Context(), r.PathValue("name"), signal)
}

func (a *API) loggers(*http.Request) (int, any, error) {
	return http.StatusOK, a.herder.Loggers.All(), nil
}

func (a *API) logger(r *http.Request) (int, any, error) {
	level, ok := a.herder.Loggers.All()[r.PathValue("logger")]
	if !ok {
		return 0, nil, errorf(http.StatusNotFound, "Logger %s not found.", r.PathValue("logger"))
	}
	return http.StatusOK, level, nil
}

func (a *API) setLogger(r *http.Request) (int, any, error) {
	var body struct{ Level string }
	if err := readBody(r, &body); err != nil {
		return 0, nil, err
	}
	if body.Level == "" {
		return 0, nil, errorf(http.StatusBadRequest, "Desired 'level' parameter was not specified in request.")
	}
	if strings.EqualFold(r.URL.Query().Get("scope"), "cluster") {
		return http.StatusNoContent, nil, a.herder.SetClusterLevel(r.Context(), store.Level{Logger: r.PathValue("logger"), Level: body.Level})
	}
	changed, err := a.herder.Loggers.Set(r.PathValue("logger"), body.Level)
	return http.StatusOK, changed, err
}

func taskOf(r *http.Request) (store.Job, error) {
	task, err := strconv.Atoi(r.PathValue("task"))
	if err != nil || task < 0 {
		return store.Job{}, errorf(http.StatusNotFound, "Unknown task: %s-%s", r.PathValue("name"), r.PathValue("task"))
	}
	return store.Job{Connector: r.PathValue("name"), Task: task}, nil
}

func isTrue(r *http.Request, parameter string) bool {
	return strings.EqualFold(r.URL.Query().Get(parameter), "true")
}

func location(r *http.Request, name string) string {
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	return scheme + r.Host + "/connectors/" + url.PathEscape(name)
}
