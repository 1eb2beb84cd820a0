package rest

import (
	"net/http"

	"github.com/klamm/klamm/internal/service/connect/herder"
)

// The routes in this file are not in Java's API.

// listTables describes all tables. With names=true, it reads no store and asks for no status.
func (a *API) listTables(r *http.Request) (int, any, error) {
	tables, err := a.herder.Tables(r.Context())
	if err != nil {
		return 0, nil, err
	}

	writers := map[string]int{}
	refs := []herder.TableRef{}
	for _, t := range tables {
		writers[t.Name.String()]++
		refs = append(refs, t.Ref())
	}
	if isTrue(r, "names") {
		return http.StatusOK, refs, chargeResponse(r, int64(len(refs))*statusBytes)
	}

	infos, err := a.herder.DescribeTables(r.Context(), tables, herder.ForList)
	for i := range infos {
		infos[i].Shared = writers[infos[i].Name] > 1
		infos[i].Partitions = nil
		if infos[i].Stored != nil {
			infos[i].Stored.Columns = nil
		}
	}
	return http.StatusOK, infos, err
}

func (a *API) describeTable(r *http.Request) (int, any, error) {
	table, namesakes, err := a.herder.Table(r.Context(), r.PathValue("name"), r.PathValue("table"))
	if err != nil {
		return 0, nil, err
	}

	infos, err := a.herder.DescribeTables(r.Context(), []*herder.Table{table}, herder.ForDetail)
	if err != nil {
		return 0, nil, err
	}

	infos[0].Shared = len(namesakes) > 1
	infos[0].Login = a.logins != nil
	return http.StatusOK, infos[0], nil
}

func (a *API) dropTable(r *http.Request) (int, any, error) {
	return http.StatusNoContent, nil, a.herder.DropTable(r.Context(), r.PathValue("name"), r.PathValue("table"))
}

func (a *API) tableDefaults(*http.Request) (int, any, error) {
	return http.StatusOK, a.worker.TableDefaults(), nil
}
