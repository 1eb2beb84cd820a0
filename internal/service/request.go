package service

import (
	"net/http"

	"github.com/klamm/klamm/internal/process/budget"
)

// withAccount gives each request an account, which budget.FromContext returns.
func withAccount(memory *budget.Pool, api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		account := memory.Open()
		defer account.Close()

		api.ServeHTTP(w, r.WithContext(budget.NewContext(r.Context(), account)))
	})
}
