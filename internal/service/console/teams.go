package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client/teams"
)

func teamRoutes() []route { return []route{{"GET /teams", reads, listTeams}} }

func listTeams(q *request) (any, error) {
	status, err := teams.Ask(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	all := slices.DeleteFunc(status.Summaries(), func(t teams.Summary) bool { return !q.matches(t.Team, t.Prefix) })
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}
